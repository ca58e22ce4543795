package fsm

import (
	"cmp"
	"fmt"
	"strings"

	"tandem/cluster/wire"
)

// Bounds of the audit trail: the oldest changes go. Who has to keep them for longer
// exports them.
const (
	maxTrail      = 20_000
	maxTrailBytes = 32 << 20
	// maxKeptRecord is the longest record that is kept with a change; of a longer one,
	// such as a list of thousands of numbers, the trail says only that it changed.
	maxKeptRecord = 16 << 10
)

// SubjectKind is the kind of record that a change is about.
type SubjectKind uint8

// The kinds of subjects.
const (
	SubjectAccount SubjectKind = 1 + iota
	SubjectMapping
	SubjectRouting
	SubjectPhone
	SubjectRateTable
	SubjectNumberList
	SubjectPackage
	SubjectToken
	SubjectParameter
	SubjectBlacklistEntry
	SubjectNode
	SubjectCluster
	SubjectCall
	SubjectCalendar
)

// String returns the kind's name.
func (k SubjectKind) String() string {
	names := [...]string{"", "account", "mapping gateway", "routing gateway", "phone", "rate table", "number list", "package",
		"token", "parameter", "blocked number", "node", "cluster", "call", "calendar"}
	if k == 0 || int(k) >= len(names) {
		return "unknown"
	}
	return names[k]
}

// Subject names what a change is about.
type Subject struct {
	Kind SubjectKind
	ID   string
}

// String returns kind and name, such as: account "acme".
func (s Subject) String() string { return fmt.Sprintf("%s %q", s.Kind, s.ID) }

func (s Subject) compare(o Subject) int {
	return cmp.Or(cmp.Compare(s.Kind, o.Kind), strings.Compare(s.ID, o.ID))
}

func (s *Subject) fields(c *wire.Codec) {
	wire.Enum(c, &s.Kind, SubjectCalendar)
	raw(c, &s.ID)
}

// Audited is one change of the audit trail.
type Audited struct {
	Seq    uint64 // dense; of a record that was changed, its revision
	At     Time
	Index  uint64
	By     Author
	About  Subject
	Action Kind // the command
	// Before and After are the record, as [Audited.Records] reads them; empty: it was not
	// there, or is too long to be kept. Of a command that changes no record, After is the
	// command.
	Before []byte
	After  []byte
	Secret bool // a password changed, which is in neither
}

func (a *Audited) size() int { return len(a.Before) + len(a.After) }

// subjectOf says what an administrative command is about; the zero Subject: it is none.
func subjectOf(b Body) Subject {
	switch b := b.(type) {
	case *PutAccount:
		return Subject{SubjectAccount, b.Account.ID}
	case *DeleteAccount:
		return Subject{SubjectAccount, b.ID}
	case *TopUp:
		return Subject{SubjectAccount, b.Account}
	case *BuyPackage:
		return Subject{SubjectAccount, b.Account}
	case *PutMappingGateway:
		return Subject{SubjectMapping, b.Gateway.ID}
	case *PutRoutingGateway:
		return Subject{SubjectRouting, b.Gateway.ID}
	case *DeleteGateway:
		if b.Mapping {
			return Subject{SubjectMapping, b.ID}
		}
		return Subject{SubjectRouting, b.ID}
	case *PutPhone:
		return Subject{SubjectPhone, b.Phone.Number}
	case *DeletePhone:
		return Subject{SubjectPhone, b.Number}
	case *PutNumberList:
		return Subject{SubjectNumberList, b.List.Name}
	case *DeleteNumberList:
		return Subject{SubjectNumberList, b.Name}
	}
	return otherSubject(b)
}

func otherSubject(b Body) Subject {
	switch b := b.(type) {
	case *PutRateTable:
		return Subject{SubjectRateTable, b.Table.ID}
	case *DeleteRateTable:
		return Subject{SubjectRateTable, b.ID}
	case *ActivateRates:
		return Subject{SubjectRateTable, b.Table}
	case *SetRate:
		return Subject{SubjectRateTable, b.Table}
	case *RollbackRates:
		return Subject{SubjectRateTable, b.Table}
	case *PutCalendar:
		return Subject{SubjectCalendar, b.Calendar.ID}
	case *DeleteCalendar:
		return Subject{SubjectCalendar, b.ID}
	case *PutPackage:
		return Subject{SubjectPackage, b.Package.ID}
	case *DeletePackage:
		return Subject{SubjectPackage, b.ID}
	case *PutToken:
		return Subject{SubjectToken, b.Token.ID}
	case *DeleteToken:
		return Subject{SubjectToken, b.ID}
	case *SetParameter:
		if p, err := LookupParameter(b.Name); err == nil {
			return Subject{SubjectParameter, p.Name}
		}
		return Subject{SubjectParameter, b.Name}
	case *PutBlacklistEntry:
		return Subject{SubjectBlacklistEntry, b.BlacklistEntry.Number}
	case *DeleteBlacklistEntry:
		return Subject{SubjectBlacklistEntry, b.Number}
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

// recorded returns the record that a subject names, without what is secret, as it is
// encoded; nil: it is not there, or none that settings make.
func (s *State) recorded(about Subject) fielder {
	switch about.Kind {
	case SubjectAccount:
		return copied(s.accounts.get(about.ID))
	case SubjectMapping:
		return copied(s.mappings.get(about.ID))
	case SubjectRouting:
		return copied(s.routings.get(about.ID))
	case SubjectPhone:
		return copied(s.phones.get(about.ID))
	case SubjectRateTable:
		return copied(s.prices.get(about.ID))
	case SubjectNumberList:
		return copied(s.lists.get(about.ID))
	case SubjectPackage:
		return copied(s.packages.get(about.ID))
	case SubjectToken:
		return copied(s.tokens.get(about.ID))
	case SubjectCalendar:
		return copied(s.calendars.get(about.ID))
	case SubjectParameter:
		if p := s.params.get(about.ID); p != nil {
			return &SetParameter{Name: about.ID, Value: p.Value}
		}
	}
	return nil
}

// copied returns a copy of a record, or nil.
func copied[V any, P interface {
	*V
	fielder
}](v P) fielder {
	if v == nil {
		return nil
	}
	c := *v
	return P(&c)
}

// conceal takes what is secret out of a record and returns it.
func conceal(r fielder) (secret []byte) {
	switch r := r.(type) {
	case *MappingGateway:
		secret = encode(nil, &r.Access)
		r.Access.SHA256, r.Access.MD5 = "", ""
	case *RoutingGateway:
		secret = []byte(r.Login.Password)
		r.Login.Password = ""
	case *Phone:
		for _, k := range r.Secrets {
			secret = append(secret, k.HA1...)
		}
		r.Secrets = nil
	case *Token:
		secret = r.Hash[:]
		secret = append([]byte(nil), secret...)
		r.Hash = [32]byte{}
	}
	return secret
}

// kept returns a record as the trail keeps it, and its secret.
func kept(r fielder) (record, secret []byte) {
	if r == nil {
		return nil, nil
	}
	secret = conceal(r)
	return encode(nil, r), secret
}

// recording applies an administrative command and writes down who asked for it.
func (s *State) recording(cmd *Command, by Author, about Subject) Result {
	if about == (Subject{}) {
		return s.administer(cmd)
	}
	before, was := kept(s.recorded(about))
	r := s.administer(cmd)
	if r.Code != OK {
		return r
	}
	after, is := kept(s.recorded(about))
	secret := before != nil && after != nil && string(was) != string(is)
	a := Audited{At: s.now, Index: s.index, By: by, About: about, Action: cmd.Body.Kind(), Secret: secret}
	if isRecord(cmd.Body) {
		if unaltered(before, after) && !secret {
			return r
		}
		a.Before, a.After = short(before), short(after)
	} else {
		a.After = short(encode(nil, cmd.Body.(content)))
	}
	s.audit(a, isRecord(cmd.Body), after != nil)
	return r
}

// isRecord says whether a command changes the settings of a record.
func isRecord(b Body) bool {
	switch b.(type) {
	case *TopUp, *BuyPackage, *PutBlacklistEntry, *DeleteBlacklistEntry, *SetDrain, *RemoveMember, *AdmitMember, *RaiseFeatureLevel, *Compare, *EndCall, *DropBinding,
		*SetRate:
		return false
	}
	return true
}

func short(record []byte) []byte {
	if len(record) > maxKeptRecord {
		return nil
	}
	return record
}

// audit adds a change to the trail and gives the record its revision.
func (s *State) audit(a Audited, record, there bool) {
	s.head.Changes++
	a.Seq = s.head.Changes
	s.trail.put(a.Seq, a)
	s.ix.trail += a.size()
	switch {
	case record && there:
		s.revisions.put(a.About, revision{a.Seq})
	case record:
		s.revisions.remove(a.About)
	}
	for s.trail.count > maxTrail || s.ix.trail > maxTrailBytes {
		oldest := a.Seq - uint64(s.trail.count) + 1
		s.ix.trail -= s.trail.get(oldest).size()
		s.trail.remove(oldest)
	}
}

// revision is the change that made a record what it is.
type revision struct{ Seq uint64 }

func (r *revision) fields(c *wire.Codec) { c.Uint(&r.Seq) }

// Revision returns the revision of a record's settings: another one after each change.
func (s *State) Revision(about Subject) uint64 {
	if r := s.revisions.get(about); r != nil {
		return r.Seq
	}
	return 0
}

// Trail returns at most limit changes before a sequence, newest first; 0: from the last
// one. Match chooses; nil: all.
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

// Records returns the record before and after a change, as pointers to its type, or
// nil where it is not there. Of a command that changes no record, after is the command.
func (a *Audited) Records() (before, after any) {
	read := func(b []byte) any {
		r := a.empty()
		if len(b) == 0 || r == nil || decode(b, r) != nil {
			return nil
		}
		return r
	}
	return read(a.Before), read(a.After)
}

// empty returns what Before and After are decoded into.
func (a *Audited) empty() fielder {
	body := newBody(a.Action)
	if body == nil || !isRecord(body) {
		return body
	}
	switch a.About.Kind {
	case SubjectAccount:
		return new(Account)
	case SubjectMapping:
		return new(MappingGateway)
	case SubjectRouting:
		return new(RoutingGateway)
	case SubjectPhone:
		return new(Phone)
	case SubjectRateTable:
		return new(RateTable)
	case SubjectNumberList:
		return new(NumberList)
	case SubjectPackage:
		return new(Package)
	case SubjectToken:
		return new(Token)
	case SubjectCalendar:
		return new(Calendar)
	case SubjectParameter:
		return new(SetParameter)
	}
	return nil
}

func (a *Author) fields(c *wire.Codec) {
	name(c, &a.Token)
	name(c, &a.Name)
	name(c, &a.From)
	memo(c, &a.Reason)
	c.Extra().End()
}

func (a *Audited) fields(c *wire.Codec) {
	c.Uint(&a.Seq)
	wire.Int(c, &a.At)
	c.Uint(&a.Index)
	a.By.fields(c)
	a.About.fields(c)
	wire.Enum(c, &a.Action, lastKind)
	c.Bytes(&a.Before, maxKeptRecord)
	c.Bytes(&a.After, maxKeptRecord)
	c.Bool(&a.Secret)
	c.Extra().End()
}

func (b *Change) fields(c *wire.Codec) {
	b.By.fields(c)
	wire.Enum(c, &b.If, IfCurrent)
	c.Uint(&b.Revision)
	c.Bytes(&b.Do, MaxCommand)
	c.Bytes(&b.Base, MaxCommand)
	c.Fixed(b.Request[:])
	c.Extra().End()
}
