package invoices

import (
	"maps"
	"slices"
	"time"

	"tandem/fsm/core"
	"tandem/fsm/ledger"
)

// Scheduled invoices, reminders and locks need no command. The first log entry whose time has reached the end of a
// period issues the invoice and schedules the next one in one step. Each invoice is therefore issued exactly once, no
// matter which node is the leader at midnight.

const (
	// workPerEntry limits the work for scheduled invoices in one log entry. A customer counts as customerWork, and each
	// line and open invoice as 1. The remaining customers wait for the next entries.
	workPerEntry = 2048
	customerWork = 8
	// retryAfter is how long a scheduled invoice waits after it could not be issued.
	retryAfter = time.Hour
)

// Expire issues the invoices and reminders that are due at the current log time, and deletes the documents whose
// retention has ended. Each invocation does a bounded amount of work.
func (s *State) Expire(tx *core.Tx) {
	s.ix.visits.Work(s.env, s.env.Now, workPerEntry, func(due core.Due[string]) int {
		c := s.customers.Get(due.Key)
		if c == nil || c.nextVisit() != due.At {
			return 0
		}
		return customerWork + len(c.Open) + s.visit(tx, s.ledger.EditAccount(tx, due.Key))
	})
	if s.ix.settled.Len() > 0 {
		s.ix.settled.Expire(s.env, s.env.Now.Add(-time.Duration(s.env.Params.InvoiceDays)*24*time.Hour), s.forget)
	}
}

// WantsTick reports whether an invoice or a reminder is scheduled. If so, the cluster must keep adding log entries even
// when it is idle.
func (s *State) WantsTick() bool { return s.ix.visits.Len() > 0 }

// nextVisit returns the time of the customer's next scheduled invoice or review, or 0 if there is none.
func (c *Customer) nextVisit() core.Time {
	if c.IssueAt == 0 || c.ReviewAt == 0 {
		return max(c.IssueAt, c.ReviewAt)
	}
	return min(c.IssueAt, c.ReviewAt)
}

// visit issues a customer's scheduled invoice if it is due, and reviews the open invoices. It returns the number of
// lines that it has read.
func (s *State) visit(tx *core.Tx, a *ledger.Account) (lines int) {
	c := s.customer(a)
	if c.IssueAt != 0 && c.IssueAt <= s.env.Now {
		d, o := s.draft(a, c, false)
		// Charges that round to nothing wait for the next period.
		lines = d.read
		if o.Code == core.OK && slices.ContainsFunc(d.Lines, func(l Row) bool { return l.Net != 0 }) {
			o = s.issue(tx, a, c, &d)
		}
		c.IssueAt = c.End
		if o.Code != core.OK {
			c.IssueAt = s.env.Now.Add(retryAfter)
		}
		s.setError(a.ID, c, o.Detail)
	}
	s.review(a, c, 0)
	return lines
}

func (s *State) setError(account string, c *Customer, why string) {
	c.Error = why[:min(len(why), core.MaxMemo)]
	if why == "" {
		delete(s.ix.failing, account)
	} else {
		s.ix.failing[account] = struct{}{}
	}
}

// Failing returns the accounts whose scheduled invoice could not be issued, sorted by ID. [Customer.Error] gives the
// reason.
func (s *State) Failing() []string { return slices.Sorted(maps.Keys(s.ix.failing)) }

// DaysOverdue returns the number of days for which an invoice has been overdue, or 0. An invoice is overdue from the
// day after its due date in the customer's time zone.
func (s *State) DaysOverdue(d *Document) int32 {
	a := s.ledger.FindAccount(d.Account)
	if a == nil || d.Open() == 0 {
		return 0
	}
	return max(s.Zone(a).Day(s.env.Now)-d.Due, 0)
}

// review queues the reminders that are due, locks or unlocks the account, and schedules the customer's next visit. The
// last argument is the time of the visit that is already scheduled, or 0.
func (s *State) review(a *ledger.Account, c *Customer, scheduled core.Time) {
	a.Overdue, c.ReviewAt = false, 0
	if len(c.Open) > 0 {
		zone, from := s.Zone(a), s.exports.LetterheadFor(a)
		today := zone.Day(s.env.Now)
		for _, id := range c.Open {
			d := s.documents.Get(id)
			late, reminders := today-d.Due, uint16(0)
			a.Overdue = a.Overdue || a.Invoicing.LockDays > 0 && late >= int32(a.Invoicing.LockDays)
			for _, days := range from.ReminderDays {
				if late >= int32(days) {
					reminders++
				}
			}
			if reminders > d.Reminders {
				d = s.documents.Edit(id)
				d.Reminders = reminders
				s.queueMail(a, d, reminders)
			}
			// An overdue invoice is reviewed every day, so that new reminder days in the letterhead take effect.
			if next := max(zone.Midnight(max(d.Due, today)+1), s.env.Now+1); c.ReviewAt == 0 || next < c.ReviewAt {
				c.ReviewAt = next
			}
		}
	}
	if at := c.nextVisit(); at != 0 && at != scheduled {
		s.ix.visits.Add(at, a.ID)
	}
}

// forget deletes a settled document whose retention has ended. It returns false if the document has already been
// deleted, or has an open amount again.
func (s *State) forget(due core.Due[uint64]) bool {
	d := s.documents.Get(due.Key)
	if d == nil || d.Open() != 0 {
		return false
	}
	s.series.Edit(seriesOf(d)).Deleted++
	s.ix.count(d, -1)
	delete(s.ix.numbers, d.Number)
	left := slices.DeleteFunc(s.ix.byAccount[d.Account], func(id uint64) bool { return id == d.ID })
	s.ix.byAccount[d.Account] = left
	if len(left) == 0 {
		delete(s.ix.byAccount, d.Account)
	}
	s.mails.Remove(d.ID)
	s.documents.Remove(d.ID)
	return true
}
