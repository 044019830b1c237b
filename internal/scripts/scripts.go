// Package scripts holds the Lua that runs on the nodes, one file per script,
// and the typed calls and replies around it. (call.lua is a part of others.)
//
// Each script is atomic on its node. Those that set or renew keys do so for all or for none. The files
// below lua/ document their arguments and replies. Only this package encodes and parses them.
package scripts

import (
	"embed"
	"regexp"
)

// A Script is one of the Lua files; [All] returns them.
type Script struct {
	Name   string // the base name of its file
	Source string // the Lua text
	Index  int    // its position in All
}

//go:embed lua
var files embed.FS

// Count is the number of scripts.
const Count = 10

var (
	all []*Script

	acquire   = load("acquire")
	renew     = load("renew")
	release   = load("call", "release")
	queue     = load("call", "queue")
	confirm   = load("confirm")
	inspect   = load("inspect")
	guardable = load("guardable")
	guarded   = load("guard", "acquire").named("guard")
	survey    = load("survey")
	permits   = load("permits")
)

// comments stay here: each connection loads the scripts.
var comments = regexp.MustCompile(`(?m)^ *--.*\n`)

// load makes a script of one or more files. The last one has its name.
func load(names ...string) *Script {
	s := &Script{Index: len(all)}
	for _, name := range names {
		source, err := files.ReadFile("lua/" + name + ".lua")
		if err != nil {
			panic(err)
		}
		s.Name, s.Source = name, s.Source+comments.ReplaceAllString(string(source), "")
	}
	all = append(all, s)
	return s
}

func (s *Script) named(name string) *Script {
	s.Name = name
	return s
}

// All returns every script, in the order of their indexes.
func All() []*Script { return all }
