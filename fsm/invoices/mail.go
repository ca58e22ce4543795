package invoices

import (
	"time"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/exports"
	"tandem/fsm/ledger"
	"tandem/fsm/table"
)

// longestMailPause is the longest wait between two attempts to send a mail.
const longestMailPause = 30 * time.Minute

// Mail is a mail that waits to be sent. Each document has at most one, and the mail is stored under the document's ID.
type Mail struct {
	Serial   uint32    // the value of Document.Mails when the mail was queued
	Reminder uint16    // the number of the reminder; 0: the document itself
	Wait     core.Time // no node may claim the mail before this time
	Claims   uint32
	Error    string // why the latest attempt failed
}

// Fields implements [core.Encodable].
func (m *Mail) Fields(c *wire.Codec) {
	c.U32(&m.Serial)
	c.U16(&m.Reminder)
	wire.Int(c, &m.Wait)
	c.U32(&m.Claims)
	core.WireMemo(c, &m.Error)
	c.Extra().End()
}

// queueMail queues a document or a reminder for mailing, if the account gets mail. A reminder is dropped while the
// invoice itself has not been sent.
func (s *State) queueMail(a *ledger.Account, d *Document, reminder uint16) {
	if waiting := s.mails.Get(d.ID); len(s.MailGaps(a)) > 0 || reminder > 0 && waiting != nil && waiting.Reminder == 0 {
		return
	}
	d.Mails++
	s.mails.Put(d.ID, Mail{Serial: d.Mails, Reminder: reminder})
}

// Mail returns the mail that waits for the document with the given ID.
func (s *State) Mail(document uint64) (Mail, bool) {
	if m := s.mails.Get(document); m != nil {
		return *m, true
	}
	return Mail{}, false
}

// EachMail calls f for the waiting mails of the documents whose IDs are above after, oldest first, until f returns
// false.
func (s *State) EachMail(after uint64, f func(document uint64, m Mail) bool) {
	table.Ranked(s.mails).Above(&after, func(id uint64) bool { return f(id, *s.mails.Get(id)) })
}

// Send mails an invoice or a credit note to the account's current email addresses, even if it has been mailed before.
type Send struct{ Account, Invoice string }

// Kind returns [core.KindSendInvoice].
func (*Send) Kind() core.Kind { return core.KindSendInvoice }

// Subject implements [Command].
func (b *Send) Subject() core.Subject { return accountSubject(b.Account) }

// Fields implements [core.Encodable].
func (b *Send) Fields(c *wire.Codec) {
	core.WireName(c, &b.Account)
	wireNumber(c, &b.Invoice)
	c.Extra().End()
}

func (b *Send) apply(_ *core.Tx, s *State) core.Outcome {
	d, o := s.find(b.Account, b.Invoice)
	if o.Code != core.OK {
		return o
	}
	a := s.ledger.FindAccount(b.Account)
	if o := core.RejectBlocked(s.MailGaps(a)); o.Code != core.OK {
		return o
	}
	s.queueMail(a, s.documents.Edit(d.ID), 0)
	return core.Outcome{Count: d.ID}
}

// AdvanceMail records a step in sending a [Mail]. A node must claim the mail with this command before sending it, so
// that no other node sends it at the same time.
type AdvanceMail struct {
	Document uint64
	Serial   uint32
	Step     exports.MailingStep
	Claim    uint32 // for a failure: the Result.Count of the claim
	Error    string
}

// Kind returns [core.KindAdvanceInvoiceMail].
func (*AdvanceMail) Kind() core.Kind { return core.KindAdvanceInvoiceMail }

// Fields implements [core.Encodable].
func (b *AdvanceMail) Fields(c *wire.Codec) {
	c.Uint(&b.Document)
	c.U32(&b.Serial)
	wire.Enum(c, &b.Step, exports.MailingSkipped)
	c.U32(&b.Claim)
	core.WireMemo(c, &b.Error)
	c.Extra().End()
}

// AdvanceMail records the progress of a mail. The result is [core.LostRace] if the mail no longer waits, if it is
// claimed too early, or if a node that no longer holds the claim reports a failure.
func (s *State) AdvanceMail(_ *core.Tx, b *AdvanceMail) core.Outcome {
	switch m := s.mails.Get(b.Document); {
	case m == nil, m.Serial != b.Serial,
		b.Step == exports.MailingClaim && s.env.Now < m.Wait,
		b.Step == exports.MailingFailed && b.Claim != m.Claims:
		return core.Outcome{Code: core.LostRace}
	}
	switch m := s.mails.Edit(b.Document); b.Step {
	case exports.MailingClaim:
		m.Claims, m.Wait = m.Claims+1, s.env.Now.Add(exports.MailingLease)
		return core.Outcome{Count: uint64(m.Claims)}
	case exports.MailingFailed:
		m.Wait, m.Error = s.env.Now.Add(min(time.Duration(m.Claims)*time.Minute, longestMailPause)), b.Error
		return core.Outcome{}
	}
	d := s.documents.Edit(b.Document)
	d.MailError = b.Error
	if b.Step == exports.MailingSent {
		d.Mailed = s.env.Now
	}
	s.mails.Remove(b.Document)
	return core.Outcome{}
}
