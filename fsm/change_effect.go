package fsm

import (
	"bytes"
	"fmt"
	"slices"

	"tandem/fsm/access"
	"tandem/fsm/alarms"
	"tandem/fsm/calls"
	"tandem/fsm/cards"
	"tandem/fsm/core"
	"tandem/fsm/dids"
	"tandem/fsm/directory"
	"tandem/fsm/fraud"
	"tandem/fsm/ledger"
	"tandem/fsm/lists"
	"tandem/fsm/members"
	"tandem/fsm/rating"
)

// observation holds the parts of the state that show whether an operator's command has had an effect.
type observation struct {
	changes, transfers uint64 // the numbers of audit entries and of transfers
	object             []byte // the encoded object that the command acts on
	observable         bool   // object, together with transfers, shows every effect of the command
}

// leftUnchanged reports whether a successful command has found everything as it asks. A command that it does not know either
// changes something or is rejected.
func (s *State) leftUnchanged(do core.Body, about core.Subject, before observation, count uint64) bool {
	after := s.observe(do, about)
	if after.transfers != before.transfers {
		return false
	}
	switch do.(type) {
	case *Put, *core.SetParameter:
		return after.changes == before.changes
	case *cards.SetStatus, *alarms.Redeliver, *directory.DropBinding:
		return count == 0
	}
	return before.observable && bytes.Equal(before.object, after.object)
}

func (s *State) observe(do core.Body, about core.Subject) observation {
	o := observation{changes: s.env.Head.Changes, transfers: s.env.Head.Transfers, observable: true}
	var object core.Encodable
	switch b := do.(type) {
	case *ledger.TopUp: // a payment always books a transfer, unless it repeats an earlier payment
	case *access.UnlockUser, *directory.GatewayHealth, *directory.SetCredential, *lists.ActivateNumbers, *dids.Order:
		object, _ = s.env.FindRecord(about).(core.Encodable)
	case *fraud.PutBlacklistEntry:
		object = new(s.Fraud.EntryLike(&b.BlacklistEntry))
	case *members.SetDrain:
		m, _ := s.Members.Member(b.Node)
		object = &m
	case *members.SetHome:
		a, _ := s.Members.Address(b.IP)
		object = &a
	case *rating.Steer:
		r, _ := s.Rating.Run(b.Run)
		object = &r
	case *alarms.SetAlarm:
		all := s.Alarms.List()
		if i := slices.IndexFunc(all, func(a alarms.Alarm) bool { return a.ID == b.ID }); i >= 0 {
			object = &all[i]
		}
	case *calls.Play:
		c := s.Calls.Find(b.Call)
		o.observable = b.Playback.Sound == "" && c != nil && s.env.Now >= new(c.Controlled().Playback).Ends(c.Answered)
	case *RaiseFeatureLevel, *ResumeDuties:
		h := &s.env.Head
		o.object = fmt.Append(nil, h.Level, uint64(h.Standing.Off), uint64(h.Standing.Successor), len(h.Standing.Overruled))
	default:
		o.observable = false
	}
	if object != nil {
		o.object = core.Encode(nil, object)
	}
	return o
}
