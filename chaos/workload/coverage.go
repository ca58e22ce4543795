package workload

import (
	"math"

	"tandem/fsm"
	"tandem/fsm/core"
)

// Coverage records which kinds of commands the state machine accepted during a test, and for which entity types. The
// zero value is ready to use.
type Coverage struct {
	kinds    [math.MaxUint8 + 1]bool
	entities [math.MaxUint8 + 1]bool
}

// Add records the accepted commands of an applied entry.
func (c *Coverage) Add(e fsm.Entry, results []fsm.Result) {
	for i := range e.Commands {
		if results[i].Code != core.OK {
			continue
		}
		inner, _, _ := fsm.Asked(&e.Commands[i])
		c.kinds[e.Commands[i].Body.Kind()], c.kinds[inner.Kind()] = true, true
		if put, ok := inner.(*fsm.Put); ok {
			c.entities[put.Record.Subject().Kind] = true
		}
	}
}

// Missing lists the command kinds and entity types for which no command was ever accepted. The full set comes from
// package fsm, so a newly added kind or type is listed until the tests generate it.
func (c *Coverage) Missing() (names []string) {
	for n := range math.MaxUint8 + 1 {
		if n >= 1 && n <= int(core.LastKind) && !c.kinds[n] {
			names = append(names, "command "+core.Kind(n).String())
		}
		if e := fsm.EntityOf(core.SubjectKind(n)); e != nil && !c.entities[n] {
			names = append(names, "entity "+e.Name())
		}
	}
	return names
}
