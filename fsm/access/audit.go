package access

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/schema"
	"tandem/fsm/table"
)

// Limits on the newest part of the audit trail, which is kept in the replicated state. Every node also writes all
// changes to its disk, where no limit applies.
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
	At     core.Time
	Index  uint64
	By     Author
	About  core.Subject
	Action core.Kind // the kind of command
	// Before and After hold the encoded settings that changed; fsm.AuditedRecords decodes them. An empty value means
	// that the record did not exist. For a command that changes no settings, After holds the encoded command.
	Before []byte
	After  []byte
	// Withheld lists, by field number, the changed settings that are omitted from Before and After because they are
	// secret or too long. A URL that can hold a secret is listed too, but keeps its scheme and host.
	Withheld []uint16
	Previous [32]byte // the [Audited.Hash] of the previous change
	Erased   [32]byte // the hash of the whole entry before [Audited.Erase]; zero if nothing is erased
}

// Fields implements [core.Encodable].
func (a *Audited) Fields(c *wire.Codec) {
	c.Uint(&a.Seq)
	wire.Int(c, &a.At)
	c.Uint(&a.Index)
	a.By.Fields(c)
	a.About.Fields(c)
	wire.Enum(c, &a.Action, core.LastKind)
	c.Bytes(&a.Before, maxTrailBytes)
	c.Bytes(&a.After, maxTrailBytes)
	wire.Slice(c, &a.Withheld, core.MaxSettings, (*wire.Codec).U16)
	x := c.Extra()
	wire.Add(&x, 1, &a.Previous, func(c *wire.Codec, hash *[32]byte) { c.Fixed(hash[:]) })
	wire.Add(&x, 2, &a.Erased, func(c *wire.Codec, hash *[32]byte) { c.Fixed(hash[:]) })
	x.End()
}

// Hash returns the SHA-256 hash of a change. The hashed data includes the hash of the previous change. A single hash
// that is stored outside the cluster can therefore verify the whole audit trail up to that change.
// An erasure does not change the hash.
func (a *Audited) Hash() [32]byte {
	erased := *a
	erased.Erase()
	return sha256.Sum256(core.Encode(nil, &erased))
}

// Erase replaces the personal data in an entry by a hash. The entry still shows which member of the staff made which
// kind of change, and when.
func (a *Audited) Erase() {
	if a.IsErased() {
		return
	}
	a.Erased = sha256.Sum256(core.Encode(nil, a))
	a.Before, a.After, a.Withheld, a.By.Reason = nil, nil, nil, ""
	if a.About.Kind != core.SubjectAccount {
		a.About.ID = erasedName
	}
	if a.By.Account != "" {
		a.By.Token, a.By.Name, a.By.From = erasedName, erasedName, ""
	}
}

// IsErased reports whether the entry has lost its values.
func (a *Audited) IsErased() bool { return a.Erased != [32]byte{} }

// erasedName replaces the names in an erased entry.
const erasedName = "erased"

// EraseChanges erases those of the given entries that are still in the replicated state.
func (s *State) EraseChanges(_ *core.Tx, changes []uint64) {
	for _, seq := range changes {
		if a := s.trail.Edit(seq); a != nil {
			s.ix.trail -= a.Size()
			a.Erase()
		}
	}
}

// Author identifies the origin of a change in the audit trail.
type Author struct {
	Token    string // ID of the API token; empty if a node made the change automatically
	Name     string // name of the token or node
	From     string // IP address
	Reason   string // the purpose, if one was given
	Reseller string // the reseller to whose accounts the token is restricted; empty: unrestricted
	// NoSpending is true if the user who makes the change is not allowed to change what customers pay. See
	// [State.CheckSpending].
	NoSpending bool
	Role       string // the author's custom role, if any; see [State.CheckGrant]
	Account    string // the account of a tenant's user or token; empty for the staff
	Portal     Rights // set with Role: the rights that the operations of the portal need
}

// Tenant returns the account whose budget the change counts against, or "" for the operator.
func (a *Author) Tenant() string { return cmp.Or(a.Account, a.Reseller) }

// Fields implements [core.Encodable].
func (a *Author) Fields(c *wire.Codec) {
	core.WireName(c, &a.Token)
	core.WireName(c, &a.Name)
	core.WireName(c, &a.From)
	core.WireMemo(c, &a.Reason)
	x := c.Extra()
	wire.Add(&x, 1, &a.Reseller, core.WireName)
	wire.Add(&x, 2, &a.NoSpending, (*wire.Codec).Bool)
	wire.Add(&x, 3, &a.Role, core.WireName)
	wire.Add(&x, 4, &a.Account, core.WireName)
	wire.Add(&x, 5, &a.Portal, core.WireEach)
	x.End()
}

// Size returns the number of bytes in the values that the change records.
func (a *Audited) Size() int { return len(a.Before) + len(a.After) }

// AuditCommand adds a command that has just been applied to the audit trail. The argument before is a copy of the
// affected record as it was before the command, or nil. A command that left all settings as they were is not recorded.
func (s *State) AuditCommand(tx *core.Tx, by Author, about core.Subject, do core.Body, before core.Record) {
	a := Audited{At: s.env.Now, Index: s.env.Index, By: by, About: about, Action: do.Kind()}
	if !a.Action.ChangesSettings() {
		a.After = core.Encode(nil, do)
	} else if !a.compare(before, s.env.Record(about), s.env.Blank(about), s.env.Since(core.LevelSecretURLs)) {
		return
	}
	s.audit(a)
	s.CountChange(tx, by.Tenant(), a.Size())
}

// compare finds the settings that differ between two copies of a record, stores them in the audit entry, and reports
// whether there are any. One of the copies may be nil. All unchanged settings are reset to zero in both copies.
func (a *Audited) compare(before, after, blank core.Record, hideURLs bool) (differs bool) {
	was, is := schema.InUse(cmp.Or(before, blank), cmp.Or(after, blank))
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
	if hideURLs {
		a.hideURLs(before, was)
		a.hideURLs(after, is)
	}
	if before != nil {
		a.Before = core.Encode(nil, core.SettingsOf{Record: before})
	}
	if after != nil {
		a.After = core.Encode(nil, core.SettingsOf{Record: after})
	}
	return differs || before == nil || after == nil
}

// hideURLs removes the secrets from the URLs of a record, which may be nil, and notes the affected settings as withheld.
func (a *Audited) hideURLs(r core.Record, settings schema.Fields) {
	if _, has := r.(core.URLRecord); !has {
		return
	}
	whole := make([][]byte, len(settings))
	for i, f := range settings {
		whole[i] = f.Bytes()
	}
	core.HideURLs(r)
	for i, f := range settings {
		if !bytes.Equal(whole[i], f.Bytes()) && !slices.Contains(a.Withheld, f.Number) {
			a.Withheld = append(a.Withheld, f.Number)
		}
	}
}

// audit appends a change to the audit trail, updates the revision of the changed record, and drops the oldest changes
// if the trail is full.
func (s *State) audit(a Audited) {
	if last := s.trail.Get(s.env.Head.Changes); last != nil {
		a.Previous = last.Hash()
	}
	s.env.Head.Changes++
	a.Seq = s.env.Head.Changes
	s.trail.Put(a.Seq, a)
	s.written = append(s.written, a)
	s.ix.trail += a.Size()
	switch {
	case a.Action == core.KindDelete:
		s.revisions.Remove(a.About)
	case a.Action.ChangesSettings(), a.Action == core.KindOrderDID:
		s.revisions.Put(a.About, revision{a.Seq})
	}
	for s.trail.Len() > maxTrail || s.ix.trail > maxTrailBytes {
		oldest := s.OldestChange()
		s.ix.trail -= s.trail.Get(oldest).Size()
		s.trail.Remove(oldest)
	}
}

// TakeChanges returns the changes that were recorded since the previous invocation of TakeChanges.
func (s *State) TakeChanges(_ *core.Tx) (written []Audited) {
	written, s.written = s.written, nil
	return written
}

// revision holds the audit sequence number of the last change to a record's settings.
type revision struct{ Seq uint64 }

// Fields implements [core.Encodable].
func (r *revision) Fields(c *wire.Codec) {
	c.Uint(&r.Seq)
	c.Extra().End()
}

// Revision returns the revision of a record's settings, which increases with every change. It returns 0 if no revision
// is recorded.
func (s *State) Revision(about core.Subject) uint64 {
	if r := s.revisions.Get(about); r != nil {
		return r.Seq
	}
	return 0
}

// Trail returns up to limit audit trail entries from the replicated state, newest first. If the argument before is not
// 0, only entries with a lower sequence number are returned. If match is not nil, only entries that it accepts are
// returned.
func (s *State) Trail(before uint64, limit int, match func(*Audited) bool) (out []Audited) {
	if before == 0 || before > s.env.Head.Changes {
		before = s.env.Head.Changes + 1
	}
	for seq := before - 1; seq > 0 && len(out) < table.PageSize(limit); seq-- {
		a := s.trail.Get(seq)
		if a == nil {
			break
		}
		if match == nil || match(a) {
			out = append(out, *a)
		}
	}
	return out
}

// ChangeAt returns the audit entry that a log entry has written about an object on behalf of a token, or nil if the
// replicated state holds none. The caller must not change or keep the entry.
func (s *State) ChangeAt(index uint64, about core.Subject, token string) *Audited {
	for seq := s.env.Head.Changes; ; seq-- {
		switch a := s.trail.Get(seq); {
		case a == nil || a.Index < index:
			return nil
		case a.Index == index && a.About == about && a.By.Token == token:
			return a
		}
	}
}

// OldestChange returns the sequence number of the oldest change that is still in the replicated state.
func (s *State) OldestChange() uint64 { return s.env.Head.Changes - uint64(s.trail.Len()) + 1 }

// VerifyTrail verifies the hash chain of consecutive changes, given newest first. The error wraps [core.ErrChain] and
// names the change that was altered or removed.
func VerifyTrail(changes []Audited) error {
	for i := 1; i < len(changes); i++ {
		newer, older := &changes[i-1], &changes[i]
		if newer.Previous != older.Hash() {
			return fmt.Errorf("change %d: %w", newer.Seq-1, core.ErrChain)
		}
	}
	return nil
}
