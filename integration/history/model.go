package history

import (
	"fmt"
	"slices"

	"github.com/anishathalye/porcupine"
)

type verb string

const (
	acquire verb = "acquire" // a claim was told that it has the lock
	share   verb = "share"   // or that it has it as a reader
	observe verb = "observe" // it was told that it still has it
	end     verb = "end"     // it released the lock, or its validity was over
)

// operation is the input of a step of the model. There is no output: what is recorded is what succeeded.
type operation struct {
	do     verb
	name   string
	claim  int    // counted from 1
	number uint64 // the fencing number of an acquire
}

func (o operation) String() string {
	if o.do == acquire {
		return fmt.Sprintf("%s %q: claim %d, number %d", o.do, o.name, o.claim, o.number)
	}
	return fmt.Sprintf("%s %q: claim %d", o.do, o.name, o.claim)
}

// state is one lock.
type state struct {
	holder  int    // 0: nobody
	number  uint64 // of the last holder
	readers []int  // sorted; states share it, so it is never changed in place
}

// step returns whether the lock allows the operation, and what becomes of it.
func (s state) step(o operation) (bool, state) {
	at, reads := slices.BinarySearch(s.readers, o.claim)
	switch o.do {
	case acquire:
		return s.holder == 0 && len(s.readers) == 0 && o.number > s.number, state{holder: o.claim, number: o.number}
	case share:
		s.readers = slices.Insert(slices.Clone(s.readers), at, o.claim)
		return s.holder == 0, s
	case observe:
		return reads || s.holder == o.claim, s
	case end:
		if reads {
			s.readers = slices.Delete(slices.Clone(s.readers), at, at+1)
			return true, s
		}
		return s.holder == o.claim, state{number: s.number}
	}
	panic("history: no verb " + string(o.do))
}

var model = porcupine.Model{
	Partition: func(all []porcupine.Operation) [][]porcupine.Operation {
		lanes := map[string]int{}
		var parts [][]porcupine.Operation
		for _, op := range all {
			name := op.Input.(operation).name
			lane, ok := lanes[name]
			if !ok {
				lane = len(parts)
				lanes[name], parts = lane, append(parts, nil)
			}
			parts[lane] = append(parts[lane], op)
		}
		return parts
	},
	Init: func() any { return state{} },
	Step: func(s, input, _ any) (bool, any) {
		return s.(state).step(input.(operation))
	},
	Equal: func(first, second any) bool {
		a, b := first.(state), second.(state)
		return a.holder == b.holder && a.number == b.number && slices.Equal(a.readers, b.readers)
	},
	DescribeOperation: func(input, _ any) string { return input.(operation).String() },
	DescribeState: func(s any) string {
		return fmt.Sprintf("claim %d, number %d, readers %v", s.(state).holder, s.(state).number, s.(state).readers)
	},
}
