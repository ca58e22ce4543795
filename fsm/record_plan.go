package fsm

import (
	"cmp"
	"fmt"

	"tandem/fsm/access"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/lists"
	"tandem/fsm/rates"
)

// Plan checks a series of [Put] commands for phones, areas or exchange rates without changing the state. If it accepts
// all of them, Apply accepts them in any order, unless the state changes in the meantime. The zero value is an empty plan.
type Plan struct {
	New int // how many of the records do not exist yet

	claimed map[string]struct{} // the IDs, numbers and names that only one record can have
	grown   int                 // the aliases or prefixes that the records add
}

// Add checks one more command.
func (p *Plan) Add(s *State, by access.Author, b *Put) core.Outcome {
	about := b.Record.Subject()
	store := s.env.Store(about.Kind)
	next, o := store.Try((*core.Update)(b))
	if o = cmp.Or(s.permit(&Change{By: by}, b, about), o, s.Access.CheckRestrictionsApply(EntityOf(about.Kind), (*core.Update)(b))); o.Code != core.OK {
		return o
	}
	if o = s.Directory.CheckReceiver(b.Record); o.Code != core.OK {
		return o
	}
	old := store.Get(about.ID)
	if old == nil {
		p.New++
	}
	if used, most := store.Usage(); used+p.New > most {
		return core.Reject(core.Full, fmt.Sprintf("there can be at most %d %s", most, core.Plural(about.Kind.String())))
	}
	switch next := next.(type) {
	case *directory.Phone:
		before, _ := old.(*directory.Phone)
		o = cmp.Or(s.Directory.CheckPhone(next), p.claim("number", next.Number), p.claim("number", next.Aliases...), p.claim("user name", next.Login()),
			p.grow("aliases", len(next.Aliases)-len(cmp.Or(before, &directory.Phone{}).Aliases), s.Directory.AliasRoom()))
		if next.Extension != "" {
			o = cmp.Or(o, p.claim("extension", next.Extension+" of "+next.Domain))
		}
		return o
	case *lists.Area:
		before, _ := old.(*lists.Area)
		return cmp.Or(s.Lists.CheckArea(next), p.claim("area", next.ID), p.claim("prefix", next.Prefixes...),
			p.grow("prefixes", len(next.Prefixes)-len(cmp.Or(before, &lists.Area{}).Prefixes), s.Lists.AreaRoom()))
	case *rates.ExchangeRate:
		return p.claim("currency", next.ID)
	}
	return core.Reject(core.Unsupported, fmt.Sprintf("%s cannot be checked in advance", about))
}

func (p *Plan) claim(what string, names ...string) core.Outcome {
	if p.claimed == nil {
		p.claimed = map[string]struct{}{}
	}
	for _, name := range names {
		key := what + " " + name
		if _, taken := p.claimed[key]; taken {
			return core.Reject(core.Conflict, fmt.Sprintf("the %s is used twice", key))
		}
		p.claimed[key] = struct{}{}
	}
	return core.Outcome{}
}

// grow counts added items against the room that is left. Removed items make no room, because they may be removed last.
func (p *Plan) grow(what string, added, room int) core.Outcome {
	if p.grown += max(added, 0); p.grown > room {
		return core.Reject(core.Full, fmt.Sprintf("there is room for only %d more %s", room, what))
	}
	return core.Outcome{}
}
