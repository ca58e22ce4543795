package mailing

import (
	"cmp"
	"time"

	"tandem/fsm"
	"tandem/node/client"
	"tandem/node/office/report"
)

const day = 24 * time.Hour

// run is one period of a schedule.
type run struct {
	fsm.ReportSchedule
	zone *time.Location
	end  time.Time // the date after the period
	due  time.Time
}

// Due returns when the next mail of a schedule is due; zero: it is paused.
func Due(s *fsm.State, schedule *fsm.ReportSchedule) time.Time {
	if schedule.Paused {
		return time.Time{}
	}
	return nextRun(s, schedule).due
}

// nextRun returns the oldest period that is not done, so that what was missed while no node
// could send is made up for.
func nextRun(s *fsm.State, schedule *fsm.ReportSchedule) run {
	r := run{ReportSchedule: *schedule, zone: report.Location(s.ZoneOf(schedule.Calendar), s.At())}
	done := time.Unix(0, 0).UTC().AddDate(0, 0, int(r.Done.Day))
	if r.end = report.Date(r.Since.Std().In(r.zone)); done.After(r.end) {
		r.end = done
	}
	for r.end, _ = report.Around(r.end, r.Every); ; _, r.end = report.Around(r.end, r.Every) {
		date := r.end
		for r.Workdays && !s.Workday(r.Calendar, dayNumber(date)) {
			date = date.Add(day)
		}
		if r.due = r.clock(date); !r.due.Before(r.Since.Std()) && (r.end.After(done) || r.end.Equal(done) && r.Done.Account != "") {
			return r
		}
	}
}

func dayNumber(date time.Time) int32 { return fsm.DayOf(fsm.Time(date.UnixMicro())) }

// clock returns the schedule's time of day on a date.
func (r *run) clock(date time.Time) time.Time {
	at, _ := fsm.ParseTimeOfDay(cmp.Or(r.At, "07:00")) // the state has checked it
	return time.Date(date.Year(), date.Month(), date.Day(), at.Hour(), at.Minute(), 0, 0, r.zone)
}

// forEachCustomer reports whether the run has a mail for each customer.
func (r *run) forEachCustomer() bool { return r.Report == "statement" && r.Account == "" }

// query returns what the mail about an account, or about all with "", reports.
func (r *run) query(account string) client.ReportQuery {
	first, _ := report.Around(r.end.Add(-day), r.Every)
	q := client.ReportQuery{By: r.By, Account: account, From: first.Format(time.DateOnly), To: r.end.Format(time.DateOnly)}
	if r.Calendar != "" && r.Report != "statement" {
		q.Zone = r.zone.String()
	}
	if r.Report == "morning" { // the night that has just passed is what matters most
		q.From, q.To = r.clock(first).Format(time.RFC3339), r.clock(r.end).Format(time.RFC3339)
	}
	return q
}
