package fsm

import (
	"fmt"
	"strconv"

	"tandem/cluster/wire"
	"tandem/fsm/access"
	"tandem/fsm/alarms"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/exports"
	"tandem/fsm/fraud"
	"tandem/fsm/ledger"
	"tandem/fsm/lists"
	"tandem/fsm/members"
	"tandem/fsm/rates"
)

// Precondition is a condition that a record must meet for a change to be applied.
type Precondition uint8

// The preconditions.
const (
	Anyway    Precondition = iota
	IfNew                  // the record must not exist
	IfThere                // the record must exist
	IfCurrent              // the record must still have the revision that the author saw
)

// Change wraps an administrative command with its author and a precondition, such as the revision of the record that
// the author last read. If two changes to one record are concurrent, either both take effect or one is rejected as a
// conflict.
type Change struct {
	By       access.Author
	If       Precondition
	Revision uint64 // for IfCurrent
	// Do is the command, as [AppendBody] encodes it.
	Do []byte
	// Request is a digest of the original request. Do can vary with the time of the request, so Request is used to
	// recognize a retry with the same idempotency key. If Request is zero, Do is used instead.
	Request core.Hash
}

// Kind returns [core.KindChange].
func (*Change) Kind() core.Kind { return core.KindChange }

// Fields implements [core.Encodable].
func (b *Change) Fields(c *wire.Codec) {
	b.By.Fields(c)
	wire.Enum(c, &b.If, IfCurrent)
	c.Uint(&b.Revision)
	c.Bytes(&b.Do, wire.MaxCommand)
	c.Fixed(b.Request[:])
	c.Extra().End()
}

// authored applies the command in a Change if the author is allowed to make it and the precondition holds. A failed
// precondition returns Exists, NotFound or Outdated.
func (s *State) authored(cmd *core.Command, c *Change) Result {
	_, do, err := DecodeBody(c.Do)
	if err != nil {
		return calls.ResultOf(core.Reject(core.Invalid, err.Error()))
	}
	about := subjectOf(do)
	switch b := do.(type) { // commands that nodes send routinely and operators occasionally
	case *calls.EndCall:
		about = b.Call.Subject()
	case access.UserCommand:
		about = b.About()
	case *directory.DropBinding:
		about = core.Subject{Kind: core.SubjectPhone, ID: b.Number}
	}
	if about == (core.Subject{}) {
		return calls.ResultOf(core.Reject(core.Unsupported, fmt.Sprintf("%s is no change that an operator asks for", do.Kind())))
	}
	if o := s.Access.CheckAgent(c.By.Agent, do, about, updateOf(do)); o.Code != core.OK {
		return calls.ResultOf(o)
	}
	there := s.Record(about) != nil
	switch revision := s.Access.Revision(about); {
	case c.If == IfNew && there:
		return calls.ResultOf(core.Reject(core.Exists, fmt.Sprintf("%s is there already, with revision %d", about, revision)))
	case (c.If == IfThere || c.If == IfCurrent) && !there && about.Kind != core.SubjectParameter:
		return calls.ResultOf(core.Reject(core.NotFound, fmt.Sprintf("%s is not there", about)))
	case c.If == IfCurrent && c.Revision != revision:
		return calls.ResultOf(core.Reject(core.Outdated, fmt.Sprintf("%s has changed: it has revision %d, not %d", about, revision, c.Revision)))
	}
	inner := *cmd
	inner.Body = do
	r := s.recording(&inner, c.By, about)
	if r.Code == core.OK && c.By.Agent != "" {
		s.Access.CountChange(s.tx, c.By.Agent)
	}
	return r
}

// Asked returns the administrative command that cmd carries, directly or inside a [Change]. It also returns the kind
// and name of the command's subject, and the ID of the token that requested it, or "" if that is unknown.
func Asked(cmd *core.Command) (body core.Body, object, author string) {
	if cmd.Key != "" {
		author = tokenOf(cmd.Key)
	}
	body = cmd.Body
	if c, ok := body.(*Change); ok {
		author = c.By.Token
		if _, do, err := DecodeBody(c.Do); err == nil {
			body = do
		}
	}
	if b, ok := body.(*rates.ImportRates); ok {
		return body, "rate table " + b.Table, author
	}
	if numbers, ok := body.(*lists.ImportNumbers); ok {
		return body, "number table " + numbers.Table, author
	}
	about := subjectOf(body)
	return body, about.Kind.String() + " " + about.ID, author
}

// request returns the part of a command that must be equal when an idempotency key is used again. The retry of a
// [Change] may come from another address and may have seen newer values.
func request(b core.Body) core.Body {
	switch c, ok := b.(*Change); {
	case !ok:
		return b
	case c.Request != core.Hash{}:
		return &Change{Request: c.Request}
	default:
		return &Change{Do: c.Do}
	}
}

// AgentMay returns the rejection that a reseller would get for a command now, or the zero Result.
func (s *State) AgentMay(agent string, do core.Body) Result {
	return calls.ResultOf(s.Access.CheckAgent(agent, do, subjectOf(do), updateOf(do)))
}

// updateOf returns the settings that a [Put] changes, or nil for any other command.
func updateOf(do core.Body) *core.Update {
	b, _ := do.(*Put)
	return (*core.Update)(b)
}

// subjectOf returns the subject of an administrative command, or the zero Subject for any other command.
func subjectOf(b core.Body) core.Subject {
	switch b := b.(type) {
	case *Put:
		return b.Record.Subject()
	case *Delete:
		return core.Subject{Kind: b.Entity, ID: b.ID}
	case calls.Order:
		return b.Subject()
	case *ledger.TopUp:
		return core.Subject{Kind: core.SubjectAccount, ID: b.Account}
	case *fraud.ClearIncidents:
		return core.Subject{Kind: core.SubjectAccount, ID: b.Account}
	case *alarms.SetAlarm:
		return core.Subject{Kind: core.SubjectAlarm, ID: strconv.FormatUint(b.ID, 10)}
	case *alarms.RaiseAlarm:
		return core.Subject{Kind: core.SubjectAlarm, ID: b.Subject}
	case *alarms.Redeliver:
		return core.Subject{Kind: core.SubjectChannel, ID: b.Channel}
	case *directory.GatewayHealth:
		return core.Subject{Kind: core.SubjectRouting, ID: b.Gateway}
	case *calls.ChargeExternal:
		return core.Subject{Kind: core.SubjectAccount, ID: b.Account}
	case *ledger.BuyPackage:
		return core.Subject{Kind: core.SubjectAccount, ID: b.Account}
	case *lists.ActivateNumbers:
		return core.Subject{Kind: core.SubjectNumberTable, ID: b.Table}
	case *rates.ActivateRates:
		return core.Subject{Kind: core.SubjectRateTable, ID: b.Table}
	case *rates.SetRate:
		return core.Subject{Kind: core.SubjectRateTable, ID: b.Table}
	case *rates.RollbackRates:
		return core.Subject{Kind: core.SubjectRateTable, ID: b.Table}
	case *core.SetParameter:
		return b.Subject()
	case *fraud.PutBlacklistEntry:
		return core.Subject{Kind: core.SubjectBlacklistEntry, ID: b.BlacklistEntry.Number}
	case *fraud.DeleteBlacklistEntry:
		return core.Subject{Kind: core.SubjectBlacklistEntry, ID: b.Number}
	case *exports.SeekSink:
		return core.Subject{Kind: core.SubjectSink, ID: b.Sink}
	case *members.SetDrain:
		return core.Subject{Kind: core.SubjectNode, ID: string(b.Node)}
	case *members.RemoveMember:
		return core.Subject{Kind: core.SubjectNode, ID: string(b.Node)}
	case *members.AdmitMember:
		return core.Subject{Kind: core.SubjectNode, ID: string(b.Node)}
	case *RaiseFeatureLevel, *Compare:
		return core.Subject{Kind: core.SubjectCluster, ID: "cluster"}
	}
	return core.Subject{}
}

// recording applies an administrative command and, if it succeeds, records it and its author in the audit trail.
func (s *State) recording(cmd *core.Command, by access.Author, about core.Subject) Result {
	before := s.Record(about)
	r := s.administer(cmd)
	if r.Code == core.OK {
		s.Access.AuditCommand(s.tx, by, about, cmd.Body, before)
	}
	return r
}

// AuditedRecords returns the record as it was before and after a change of settings. Only the settings that changed are
// filled in, and a record that did not exist is blank. Both results are nil for other commands.
func AuditedRecords(a *access.Audited) (before, after core.Record) {
	read := func(b []byte) core.Record {
		r := blankOf(a.About)
		if !a.Action.ChangesSettings() || r == nil || len(b) > 0 && core.Decode(b, core.SettingsOf{Record: r}) != nil {
			return nil
		}
		return r
	}
	return read(a.Before), read(a.After)
}

// AuditedCommand returns the command that made the change, or nil if it was a change of settings.
func AuditedCommand(a *access.Audited) core.Body {
	body := newBody(a.Action)
	if a.Action.ChangesSettings() || body == nil || core.Decode(a.After, body) != nil {
		return nil
	}
	return body
}
