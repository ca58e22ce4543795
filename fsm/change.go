package fsm

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"tandem/cluster/wire"
	"tandem/fsm/access"
	"tandem/fsm/alarms"
	"tandem/fsm/calls"
	"tandem/fsm/cards"
	"tandem/fsm/checkout"
	"tandem/fsm/core"
	"tandem/fsm/dids"
	"tandem/fsm/directory"
	"tandem/fsm/exports"
	"tandem/fsm/fraud"
	"tandem/fsm/history"
	"tandem/fsm/invoices"
	"tandem/fsm/ledger"
	"tandem/fsm/lists"
	"tandem/fsm/members"
	"tandem/fsm/rates"
	"tandem/fsm/rating"
	"tandem/fsm/schema"
)

// Precondition is a condition that a record must meet for a change to be applied.
type Precondition uint8

// The conditions that a record can be required to meet before a [Change] is applied to it.
const (
	Anyway    Precondition = iota
	IfNew                  // the record must not exist
	IfThere                // the record must exist
	IfCurrent              // the record must still have the revision that the author saw
)

// Change wraps an administrative command with its author and a precondition. For example, the precondition can require
// that the record has not changed since the author read it. If two changes to one record are concurrent, either both
// take effect or one is rejected as a conflict.
type Change struct {
	By       access.Author
	If       Precondition
	Revision uint64 // the revision that IfCurrent requires
	// Do is the command to execute, as encoded by [AppendBody].
	Do []byte
	// Request is a hash of the original request. It is used to recognize a retry with the same idempotency key. If
	// Request is zero, the encoded command (the field Do) is compared instead. That is less reliable, because the
	// command can depend on the time of the request.
	Request core.Hash
	// NotAdmin is true if the author is not an administrator. It is set only from [core.LevelWaitingAccounts] on.
	NotAdmin bool
	// After names the change that precedes this one in a batch. It is set only from [core.LevelBatches] on.
	After Predecessor
}

// Predecessor identifies a change by its record, and by the revision that the record had before the change. While the
// record has that revision, the change has not taken effect, and its successor is rejected with [core.StaleCommand].
type Predecessor struct {
	About    core.Subject
	Revision uint64
}

// Fields implements [core.Encodable].
func (p *Predecessor) Fields(c *wire.Codec) {
	p.About.Fields(c)
	c.Uint(&p.Revision)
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
	x := c.Extra()
	wire.Add(&x, 1, &b.NotAdmin, (*wire.Codec).Bool)
	wire.Add(&x, 2, &b.After, core.WireEach)
	x.End()
}

// authored applies the command that a [Change] wraps, provided that its author has permission and its precondition
// holds. If the precondition fails, the result is Exists, NotFound or Outdated.
func (s *State) authored(cmd *core.Command, c *Change) Result {
	if p := c.After; p != (Predecessor{}) && s.Access.Revision(p.About) == p.Revision {
		return calls.ResultOf(core.Reject(core.StaleCommand, fmt.Sprintf("the preceding change of %s has not taken effect", p.About)))
	}
	_, do, err := DecodeBody(c.Do)
	if err != nil {
		return calls.ResultOf(core.Reject(core.Invalid, err.Error()))
	}
	about := subjectOf(do)
	switch b := do.(type) { // find the audit subject of commands that do not change settings
	case *calls.EndCall:
		about = b.Call.Subject()
	case *alarms.BackupTaken:
		about = core.Subject{Kind: core.SubjectCluster, ID: "cluster"}
	case access.UserCommand:
		about = b.About()
	case *directory.DropBinding:
		about = core.Subject{Kind: core.SubjectPhone, ID: b.Number}
	}
	if about == (core.Subject{}) {
		return calls.ResultOf(core.Reject(core.Unsupported, fmt.Sprintf("%s is not an operator command", do.Kind())))
	}
	if o := s.permit(c, do, about); o.Code != core.OK {
		return calls.ResultOf(o)
	}
	if err := checkTexts(do); err != nil {
		return calls.ResultOf(core.Reject(core.Invalid, err.Error()))
	}
	there := s.Record(about) != nil
	switch revision := s.Access.Revision(about); {
	case c.If == IfNew && there:
		return calls.ResultOf(core.Reject(core.Exists, fmt.Sprintf("%s already exists (revision %d)", about, revision)))
	case (c.If == IfThere || c.If == IfCurrent) && !there && about.Kind != core.SubjectParameter:
		return calls.ResultOf(core.Reject(core.NotFound, fmt.Sprintf("%s not found", about)))
	case c.If == IfCurrent && c.Revision != revision:
		return calls.ResultOf(core.Reject(core.Outdated, fmt.Sprintf("%s was changed in the meantime: its revision is now %d, not %d", about, revision, c.Revision)))
	}
	inner := *cmd
	inner.Body = do
	before := s.observe(do, about)
	r := s.recording(&inner, c.By, about)
	r.Unchanged = r.Code == core.OK && s.env.Since(core.LevelUnchanged) && s.leftUnchanged(do, about, before, r.Count)
	return r
}

// checkTexts applies [schema.CheckText] to every string in an operator's command, so that new commands and fields are
// checked automatically.
func checkTexts(do core.Body) (err error) {
	switch do.(type) {
	case *Put: // each setting is checked by its type, and some are binary
	case *directory.DropBinding: // the name of a registration comes from the device, so it is not checked
	case *calls.AdoptCall: // a CDR holds whatever the caller has sent
	default:
		wire.EachText(do.Fields, func(text string) { err = cmp.Or(err, schema.CheckText(text)) })
	}
	return err
}

// Asked describes an administrative command. It returns the command's body (unwrapped, if it is inside a [Change]), the
// kind and name of the object that it affects, and the ID of the API token that sent it ("" if unknown).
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
	if about.Kind == 0 {
		return body, "", author
	}
	return body, strings.TrimSpace(about.Kind.String() + " " + about.ID), author
}

// request returns the part of a command that must be identical when a client retries with the same idempotency key. The
// rest of a [Change] may differ, because the retry may come from another address or be based on newer values.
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

// Permits checks whether the sender of a command currently has permission to run it. It returns the zero Result if so,
// and otherwise a Result that gives the reason for the rejection.
func (s *State) Permits(by access.Author, do core.Body) Result {
	return calls.ResultOf(s.permit(&Change{By: by}, do, subjectOf(do)))
}

func (s *State) permit(c *Change, do core.Body, about core.Subject) core.Outcome {
	by, put, waiting := c.By, updateOf(do), core.Outcome{}
	if c.NotAdmin {
		waiting = s.Access.CheckWaiting(put)
	}
	return cmp.Or(s.Access.CheckReseller(by.Reseller, do, about, put), s.Access.CheckSpending(by, do, about, put), s.Access.CheckGrant(by, do, about, put),
		s.Access.CheckCopying(by, about, put), waiting, s.Access.CheckRateLock(by.Reseller, do), s.checkBudget(by, do))
}

// checkBudget applies a tenant's daily limit of changes. Issuing credentials can use it up, but must not prevent their revocation.
func (s *State) checkBudget(by access.Author, do core.Body) core.Outcome {
	if b, ok := do.(*directory.SetCredential); ok && b.ID == "" {
		if p := s.Directory.FindPhone(b.Phone); p != nil && len(p.Credentials) > 0 {
			return core.Outcome{}
		}
	}
	return s.Access.CheckBudget(by.Tenant())
}

// updateOf returns the settings that a [Put] changes, or nil for any other command.
func updateOf(do core.Body) *core.Update {
	b, _ := do.(*Put)
	return (*core.Update)(b)
}

// subjectOf returns the record that an administrative command affects, such as an account. For any other command it
// returns the zero Subject.
func subjectOf(b core.Body) core.Subject {
	switch b := b.(type) {
	case *Put:
		return b.Record.Subject()
	case *Delete:
		return core.Subject{Kind: b.Entity, ID: b.ID}
	case calls.Order:
		return b.Subject()
	case *checkout.Assign:
		return b.Subject()
	case dids.Command:
		return b.Subject()
	case cards.Command:
		return b.Subject()
	case invoices.Command:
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
	case *directory.SetCredential:
		return core.Subject{Kind: core.SubjectPhone, ID: b.Phone}
	case *directory.GatewayHealth:
		return core.Subject{Kind: core.SubjectRouting, ID: b.Gateway}
	case *calls.ChargeExternal:
		return core.Subject{Kind: core.SubjectAccount, ID: b.Account}
	case *calls.AdoptCall:
		return core.Subject{Kind: core.SubjectAccount, ID: b.Theirs.Account}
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
	case *access.Listen:
		return b.Call.Subject()
	case *exports.SeekSink:
		return core.Subject{Kind: core.SubjectSink, ID: b.Sink}
	case *members.SetDrain:
		return core.Subject{Kind: core.SubjectNode, ID: string(b.Node)}
	case *members.RemoveMember:
		return core.Subject{Kind: core.SubjectNode, ID: string(b.Node)}
	case *members.AdmitMember:
		return core.Subject{Kind: core.SubjectNode, ID: string(b.Node)}
	case *RaiseFeatureLevel, *ResumeDuties, *Compare, *AdvanceTime, *members.SetHome, *rating.Start, *rating.Steer,
		*history.PurgeCDRs, *history.EraseCustomer, *history.SealHistory, *history.AbandonSegment:
		return core.Subject{Kind: core.SubjectCluster, ID: "cluster"}
	}
	return core.Subject{}
}

// recording applies an administrative command and, if it succeeds, records it and its author in the audit trail.
func (s *State) recording(cmd *core.Command, by access.Author, about core.Subject) Result {
	before := s.Record(about)
	r := s.administer(cmd)
	if r.Code != core.OK {
		return r
	}
	if put, ok := cmd.Body.(*Put); ok && by.Tenant() == by.Reseller { // a portal user sets no restrictions
		s.Access.NoteRestrictions(s.tx, by.Reseller, (*core.Update)(put), before)
	}
	if cmd.Body.Kind() == core.KindDelete && by.Reseller != "" {
		s.Access.NoteDeletion(s.tx, by.Reseller, before)
	}
	s.Access.AuditCommand(s.tx, by, about, cmd.Body, before)
	if a, account := before.(*ledger.Account); account {
		s.Access.DisableLoginsAfterMove(s.tx, a)
	}
	return r
}

// answer applies the answer of a call. If that starts copies of the call, it records each receiver in the audit trail as a
// listener. The entries are therefore committed before any audio is sent.
func (s *State) answer(cmd *core.Command, b *calls.AnswerCall) Result {
	before := s.Calls.Find(b.Call)
	repeated := before != nil && before.State == calls.CallAnswered
	r := s.Calls.AnswerCall(s.tx, cmd, b)
	if c := s.Calls.Find(b.Call); r.Code == core.OK && !repeated && c != nil {
		for gateway := range strings.FieldsSeq(c.Recording.Copies) {
			s.Access.AuditCommand(s.tx, access.Author{Name: gateway, Reason: "copy_to"}, b.Call.Subject(), &access.Listen{Call: b.Call}, nil)
		}
	}
	return r
}

// AuditedRecords returns the record as it was before and after a change of settings. Only the settings that changed are
// filled in, and a record that did not exist is blank. Both results are nil for other commands and erased entries.
func AuditedRecords(a *access.Audited) (before, after core.Record) {
	read := func(b []byte) core.Record {
		r := blankOf(a.About)
		if a.IsErased() || !a.Action.ChangesSettings() || r == nil || len(b) > 0 && core.Decode(b, core.SettingsOf{Record: r}) != nil {
			return nil
		}
		return r
	}
	return read(a.Before), read(a.After)
}

// AuditedCommand returns the command that an audit trail entry records. It returns nil if the entry records a change of
// settings.
func AuditedCommand(a *access.Audited) core.Body {
	body := newBody(a.Action)
	if a.Action.ChangesSettings() || body == nil || core.Decode(a.After, body) != nil {
		return nil
	}
	return body
}
