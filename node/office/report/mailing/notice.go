package mailing

import (
	"bytes"
	"cmp"
	"fmt"
	"time"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/exports"
	"tandem/fsm/ledger"
	"tandem/fsm/rates"
	"tandem/node/notify/mail"
	"tandem/node/office/deck"
	"tandem/node/office/report"
	"tandem/node/office/report/export"
	"tandem/node/office/tabular"
)

// nextNotices returns the oldest round of rate notices that is not finished. A round mails the changes to the rate tables
// whose notices are due in one minute. Its due time is zero if no notice is waiting.
func nextNotices(s *fsm.State, schedule *exports.ReportSchedule) run {
	r, done := run{ReportSchedule: *schedule}, schedule.Done.Day
	if r.Done.Account != "" { // the round has begun
		done, r.due = r.DayBefore, minute(done)
	}
	r.covered = max(r.Since, core.Time(minute(done).UnixMicro()))
	if next := s.Rates.NextNotice(r.covered); r.due.IsZero() && next != 0 {
		r.due = next.Std()
	}
	r.end, r.day = r.due, int32(r.due.Unix()/60)
	return r
}

func minute(number int32) time.Time { return time.Unix(60*int64(number), 0) }

// changedTables returns the rate tables of an account, of its gateways and of its phones that are part of a round of
// rate notices.
func (r *run) changedTables(s *fsm.State, a *ledger.Account) (changed []rates.RateTable) {
	inRound := func(due core.Time) bool { return due > r.covered && !due.Std().After(r.due) }
	for _, id := range s.RateTablesOf(a) {
		if t, _ := s.Rates.RateTable(id); inRound(t.Notice.Due) || inRound(t.Notice.Earlier) {
			changed = append(changed, t)
		}
	}
	return changed
}

// change is one step in the rates of a table.
type change struct {
	old, rows rates.RateChunks // old is zero if the earlier rates are no longer known
	at        core.Time
}

// changesOf returns the recent changes to a table's current rates, followed by its scheduled versions.
func (r *run) changesOf(s *fsm.State, t *rates.RateTable) []change {
	first := change{at: t.Notice.Since}
	first.rows, _ = s.Rates.RateChunks(t.ID, t.InForce(s.At()))
	if t.Notice.Earlier <= r.covered { // otherwise the customer was not notified of some older changes
		first.old, _ = s.Rates.RateChunks(t.ID, t.Notice.Base)
	}
	all := []change{first}
	for _, p := range t.Pending {
		if p.From > s.At() {
			rows, _ := s.Rates.RateChunks(t.ID, p.Version)
			all = append(all, change{all[len(all)-1].rows, rows, p.From})
		}
	}
	return all
}

// rateNotice composes the mail that tells a customer about its changed rates. It attaches one rate deck for the current
// rates of each table, and one for each scheduled version.
func (s *Sender) rateNotice(r *run, a *ledger.Account) (m mail.Message, _ error) {
	var tables []rates.RateTable
	var changes [][]change
	var seller exports.Letterhead
	s.Reports.State.View(func(st *fsm.State) {
		tables, seller = r.changedTables(st, a), st.Exports.LetterheadFor(a)
		for i := range tables {
			changes = append(changes, r.changesOf(st, &tables[i]))
		}
	})
	format, write := cmp.Or(r.Format, "xlsx"), tabular.WriteXLSX
	if format == "csv" {
		write = tabular.WriteCSV
	}
	var files []report.RateFile
	for i, t := range tables {
		for _, c := range changes[i] {
			rows, prefixes := deck.Changes(c.old, c.rows, t.Currency, core.InstantOf(c.at))
			if prefixes == 0 {
				continue
			}
			var file bytes.Buffer
			if err := write(&file, rows); err != nil {
				return m, err
			}
			name := fmt.Sprintf("%s-%s.%s", t.ID, c.at.Std().UTC().Format("2006-01-02-1504"), format)
			files = append(files, report.RateFile{Name: name, Prefixes: prefixes, Complete: c.old.Version == 0})
			m.Attachments = append(m.Attachments, mail.Attachment{Name: name, Type: export.Types[format], Data: file.Bytes()})
		}
	}
	m.ID = fmt.Sprintf("%s.%d.%s.%d", r.ID, r.Since, a.ID, r.day)
	m.Subject, m.Text = report.RateNotice(a, seller.Name, files)
	return m, nil
}
