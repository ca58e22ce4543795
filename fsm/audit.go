package fsm

import (
	"bytes"
	"cmp"
	"strconv"

	"tandem/cluster/wire"
	"tandem/fsm/schema"
)

// Limits on the audit trail. The oldest changes are dropped, so export them to keep them longer.
const (
	maxTrail      = 20_000
	maxTrailBytes = 32 << 20
	// maxKeptValue is the size in bytes of the largest value stored with a change. For a larger value, such as a list
	// of thousands of numbers, the audit trail records only that it changed.
	maxKeptValue = 16 << 10
)

// Audited is one entry in the audit trail.
type Audited struct {
	Seq    uint64 // sequential, without gaps; also the revision of the changed record
	At     Time
	Index  uint64
	By     Author
	About  Subject
	Action Kind // the kind of command
	// Before and After hold the encoded settings that changed; [Audited.Records] decodes them. An empty value means
	// that the record did not exist. For a command that changes no settings, After holds the encoded command.
	Before []byte
	After  []byte
	// Withheld lists the numbers of the settings that changed but are omitted from Before and After because they are
	// secret or too long.
	Withheld []uint16
	Previous [32]byte // the [Audited.Hash] of the previous change
}

func (a *Audited) size() int { return len(a.Before) + len(a.After) }

// subjectOf returns the subject of an administrative command, or the zero Subject for any other command.
func subjectOf(b Body) Subject {
	switch b := b.(type) {
	case *Put:
		return b.Record.Subject()
	case *Delete:
		return Subject{b.Entity, b.ID}
	case callOrder:
		return b.subject()
	case *TopUp:
		return Subject{SubjectAccount, b.Account}
	case *ClearIncidents:
		return Subject{SubjectAccount, b.Account}
	case *SetAlarm:
		return Subject{SubjectAlarm, strconv.FormatUint(b.ID, 10)}
	case *RaiseAlarm:
		return Subject{SubjectAlarm, b.Subject}
	case *Redeliver:
		return Subject{SubjectChannel, b.Channel}
	case *GatewayHealth:
		return Subject{SubjectRouting, b.Gateway}
	case *ChargeExternal:
		return Subject{SubjectAccount, b.Account}
	case *BuyPackage:
		return Subject{SubjectAccount, b.Account}
	case *ActivateNumbers:
		return Subject{SubjectNumberTable, b.Table}
	case *ActivateRates:
		return Subject{SubjectRateTable, b.Table}
	case *SetRate:
		return Subject{SubjectRateTable, b.Table}
	case *RollbackRates:
		return Subject{SubjectRateTable, b.Table}
	case *SetParameter:
		return b.Subject()
	case *PutBlacklistEntry:
		return Subject{SubjectBlacklistEntry, b.BlacklistEntry.Number}
	case *DeleteBlacklistEntry:
		return Subject{SubjectBlacklistEntry, b.Number}
	case *SeekSink:
		return Subject{SubjectSink, b.Sink}
	case *SetDrain:
		return Subject{SubjectNode, string(b.Node)}
	case *RemoveMember:
		return Subject{SubjectNode, string(b.Node)}
	case *AdmitMember:
		return Subject{SubjectNode, string(b.Node)}
	case *RaiseFeatureLevel, *Compare:
		return Subject{SubjectCluster, "cluster"}
	}
	return Subject{}
}

// recording applies an administrative command and, if it succeeds, records it and its author in the audit trail.
func (s *State) recording(cmd *Command, by Author, about Subject) Result {
	before := s.Record(about)
	r := s.administer(cmd)
	if r.Code != OK {
		return r
	}
	a := Audited{At: s.now, Index: s.index, By: by, About: about, Action: cmd.Body.Kind()}
	if !a.Action.changesSettings() {
		a.After = encode(nil, cmd.Body.(content))
	} else if !a.compare(before, s.Record(about)) {
		return r
	}
	s.audit(a)
	return r
}

// changesSettings reports whether commands of this kind change a record's settings, and therefore its revision.
func (k Kind) changesSettings() bool { return k == KindPut || k == KindDelete || k == KindSetParameter }

// compare stores in a the settings that differ between two copies of a record, and reports whether there are any. One
// of the copies may be nil. It resets all other settings in both copies.
func (a *Audited) compare(before, after Record) (differs bool) {
	was, is := schema.Of(cmp.Or(before, a.About.blank())), schema.Of(cmp.Or(after, a.About.blank()))
	for i := range is {
		old, next := was[i].Bytes(), is[i].Bytes()
		if !bytes.Equal(old, next) {
			differs = true
			if !is[i].Secret && max(len(old), len(next)) <= maxKeptValue {
				continue
			}
			a.Withheld = append(a.Withheld, is[i].Number)
		}
		was[i].Reset()
		is[i].Reset()
	}
	if before != nil {
		a.Before = encode(nil, settingsOf{before})
	}
	if after != nil {
		a.After = encode(nil, settingsOf{after})
	}
	return differs || before == nil || after == nil
}

// settingsOf encodes only a record's settings, without its ID and counters.
type settingsOf struct{ Record }

func (r settingsOf) fields(c *wire.Codec) { schema.Wire(c, r.Record) }

// audit appends a change to the audit trail, updates the record's revision and drops the oldest changes if the trail is
// full.
func (s *State) audit(a Audited) {
	if last := s.trail.get(s.head.Changes); last != nil {
		a.Previous = last.Hash()
	}
	s.head.Changes++
	a.Seq = s.head.Changes
	s.trail.put(a.Seq, a)
	s.ix.trail += a.size()
	switch {
	case a.Action == KindDelete:
		s.revisions.remove(a.About)
	case a.Action.changesSettings():
		s.revisions.put(a.About, revision{a.Seq})
	}
	for s.trail.len() > maxTrail || s.ix.trail > maxTrailBytes {
		oldest := a.Seq - uint64(s.trail.len()) + 1
		s.ix.trail -= s.trail.get(oldest).size()
		s.trail.remove(oldest)
	}
}

// revision holds the audit sequence number of the last change to a record's settings.
type revision struct{ Seq uint64 }

func (r *revision) fields(c *wire.Codec) {
	c.Uint(&r.Seq)
	c.Extra().End()
}

// Revision returns the revision of a record's settings, which increases with every change. It returns 0 if no revision
// is recorded.
func (s *State) Revision(about Subject) uint64 {
	if r := s.revisions.get(about); r != nil {
		return r.Seq
	}
	return 0
}

// Trail returns up to limit changes with sequence numbers below before, newest first. If before is 0, it starts at the
// latest change. If match is not nil, it returns only the changes that match.
func (s *State) Trail(before uint64, limit int, match func(*Audited) bool) (out []Audited) {
	if before == 0 || before > s.head.Changes {
		before = s.head.Changes + 1
	}
	for seq := before - 1; seq > 0 && len(out) < limited(limit); seq-- {
		a := s.trail.get(seq)
		if a == nil {
			break
		}
		if match == nil || match(a) {
			out = append(out, *a)
		}
	}
	return out
}

// Records returns the record as it was before and after a change of settings. Only the settings that changed are filled
// in, and a record that did not exist is blank. Both results are nil for other commands.
func (a *Audited) Records() (before, after Record) {
	read := func(b []byte) Record {
		r := a.About.blank()
		if !a.Action.changesSettings() || r == nil || len(b) > 0 && decode(b, settingsOf{r}) != nil {
			return nil
		}
		return r
	}
	return read(a.Before), read(a.After)
}

// Command returns the command that made the change, or nil if it was a change of settings.
func (a *Audited) Command() Body {
	body := newBody(a.Action)
	if a.Action.changesSettings() || body == nil || decode(a.After, body) != nil {
		return nil
	}
	return body
}

func (a *Audited) fields(c *wire.Codec) {
	c.Uint(&a.Seq)
	wire.Int(c, &a.At)
	c.Uint(&a.Index)
	a.By.fields(c)
	a.About.fields(c)
	wire.Enum(c, &a.Action, lastKind)
	c.Bytes(&a.Before, maxTrailBytes)
	c.Bytes(&a.After, maxTrailBytes)
	wire.Slice(c, &a.Withheld, maxSettings, (*wire.Codec).U16)
	x := c.Extra()
	wire.Add(&x, 1, &a.Previous, func(c *wire.Codec, hash *[32]byte) { c.Fixed(hash[:]) })
	x.End()
}
