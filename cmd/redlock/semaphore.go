package main

import (
	"fmt"

	"github.com/redquorum/go-redlock/redlock/admin"
)

// semaphoreText describes the permits that a name has or belongs to, if there are any.
func semaphoreText(s *admin.Status) string {
	sem := s.Semaphore
	if sem == nil {
		return ""
	}
	lead := "this is a permit:"
	if sem.Name == s.Name {
		lead = "the plain lock is free, but"
	}
	state := plural(sem.Held, "permit") + " held"
	if sem.Waiters > 0 {
		state += ", and " + plural(sem.Waiters, "waiter") + " for any of them"
	} else {
		state = "at least " + state // Free permits can hide the holders of later ones.
	}
	return fmt.Sprintf("%s %s has %s; see redlock list %s\n", lead, plain(sem.Name), state, shellWord(sem.Pattern()))
}

// semaphoreReport is admin.Semaphore in JSON.
type semaphoreReport struct {
	nameReport
	Held    int `json:"held"`
	Waiters int `json:"waiters"`
}

func describeSemaphore(s *admin.Semaphore) *semaphoreReport {
	if s == nil {
		return nil
	}
	return &semaphoreReport{describeName(s.Name), s.Held, s.Waiters}
}
