// Package report makes reports and statements of a node's statistics.
//
// Each is a [client.Report]: tables of text, which the command line, the console and the
// files of package export show without knowing the report. It stores nothing, so the same
// question about a period that is over gets the same numbers, from any node.
//
//	r, err := maker.Make(ctx, "profit", client.ReportQuery{By: "carrier", Period: "last-month"})
package report

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"tandem/fsm"
	"tandem/node/client"
	"tandem/node/data/stats"
)

// maxRows bounds a table, which is held in memory.
const maxRows = 100_000

var (
	// errTooLarge refuses a table with too many rows.
	errTooLarge = errors.New("a report has at most 100,000 rows")
	// ErrIncomplete refuses balances that would be wrong.
	ErrIncomplete = errors.New("this node has not counted all records since the start of the period")
)

// TooLarge reports whether an error says that a query asks for too much.
func TooLarge(err error) bool { return errors.Is(err, errTooLarge) || errors.Is(err, stats.ErrTooFine) }

// QueryError says what is wrong with a query.
type QueryError struct{ Field, Value, Problem string }

func (e *QueryError) Error() string { return fmt.Sprintf("%s %q %s", e.Field, e.Value, e.Problem) }

// State is the local replica of the state machine.
type State interface{ View(func(*fsm.State)) }

// Maker makes reports.
type Maker struct {
	State State
	Stats *stats.Store
	// ForAgent leaves out the time before the selected account came to its present agent.
	ForAgent bool
}

// job is a report under way.
type job struct {
	Maker
	client.ReportQuery
	period
	kind    kind
	account fsm.Account // that Account or Agent names
	now     fsm.Time
	kept    fsm.Time // where the records begin that have not expired
	counts  fsm.Counts
	base    string // currency
	out     *client.Report
}

// Make returns the report of a kind.
func (m Maker) Make(ctx context.Context, name string, q client.ReportQuery) (*client.Report, error) {
	j, err := m.begin(name, q)
	if err != nil {
		return nil, err
	}
	if err := m.Stats.Sync(ctx); err != nil {
		return nil, err
	}
	restarts, whole := m.Stats.Restarts(), m.Stats.Complete(ctx, j.start(), j.counts.CDRs, j.counts.Transfers)
	if err := j.kind.make(j, ctx); err != nil {
		return nil, err
	}
	if j.out.Partial = !whole || m.Stats.Restarts() != restarts; j.out.Partial && j.kind.balances() {
		return nil, ErrIncomplete
	} else if j.out.Partial {
		j.note("This node is still counting records: some are missing.")
	}
	for i := range j.out.Tables {
		alignDecimals(&j.out.Tables[i])
	}
	return j.out, nil
}

// Check returns the end of a query's period, or what is wrong with it. It reads no sums.
func (m Maker) Check(name string, q client.ReportQuery) (end time.Time, _ error) {
	j, err := m.begin(name, q)
	if err != nil {
		return end, err
	}
	return j.to, nil
}

func (m Maker) begin(name string, q client.ReportQuery) (_ *job, err error) {
	j := &job{Maker: m, ReportQuery: q, kind: kindNamed(name)}
	if j.kind.make == nil {
		return nil, &QueryError{"report", name, "is none; tandem report lists them"}
	}
	j.out = &client.Report{Title: j.kind.Title, Language: "en"}
	var zone *time.Location
	var system fsm.Zone
	m.State.View(func(s *fsm.State) {
		firstDay, _ := s.Horizon()
		j.now, j.kept, j.counts = s.At(), startOfDay(firstDay), s.Counts()
		j.base, system = s.Params().BaseCurrency, s.Params().Zone
		j.account, _ = s.Account(cmp.Or(q.Agent, q.Account))
		l := s.LetterheadFor(&j.account)
		j.out.Issuer = client.Party{Name: l.Name, Address: lines(l.Address), Footer: l.Footer, Logo: l.Logo}
	})
	if err := j.check(); err != nil {
		return nil, err
	}
	if j.kind.forAccount() {
		j.Zone = cmp.Or(j.Zone, j.account.TimeZone)
	}
	if zone = Location(system, j.now); j.Zone != "" {
		if zone, err = LoadZone(j.Zone); err != nil {
			return nil, &QueryError{"zone", j.Zone, err.Error()}
		}
	}
	if j.period, err = parsePeriod(&j.ReportQuery, j.kind.Period, (j.now + 1).Std().In(zone)); err != nil {
		return nil, err
	}
	if since := j.account.CustomerSince(); m.ForAgent && since > j.account.Created && since > logTime(j.from) {
		j.from, j.to = since.Std().In(zone), max(since, logTime(j.to)).Std().In(zone)
	}
	if expired := j.kept.Std().Format(time.DateOnly); j.start() < j.kept && j.kind.balances() {
		return nil, &QueryError{"from", j.from.Format(time.DateOnly), "is too early: the records before " + expired + " UTC have expired"}
	} else if j.start() < j.kept {
		j.note("The records before " + expired + " UTC have expired.")
	}
	j.head()
	return j, nil
}

// start returns where sums begin. What is older than an account is of another one with its name.
func (j *job) start() fsm.Time { return max(logTime(j.from), j.account.Created) }

// selections returns what the query selects calls by.
func (j *job) selections() []client.ReportFact {
	return slices.DeleteFunc([]client.ReportFact{
		{Label: "Account", Value: j.Account}, {Label: "Agent", Value: j.Agent}, {Label: "Ingress", Value: j.Ingress},
		{Label: "Gateway", Value: j.Gateway}, {Label: "Destination", Value: j.Destination},
	}, func(f client.ReportFact) bool { return f.Value == "" })
}

func (j *job) check() error {
	if j.By == "vendor" {
		j.By = "carrier"
	}
	k, selected := &j.kind, j.selections()
	switch {
	case j.By != "" && !slices.Contains(k.By, j.By):
		return &QueryError{"by", j.By, "is not possible for this report: want " + cmp.Or(strings.Join(k.By, ", "), "nothing")}
	case len(selected) > 1:
		return &QueryError{strings.ToLower(selected[1].Label), selected[1].Value, "cannot be combined with " + strings.ToLower(selected[0].Label)}
	case len(selected) > 0 && !slices.Contains(k.Selections, strings.ToLower(selected[0].Label)):
		return &QueryError{strings.ToLower(selected[0].Label), selected[0].Value, "is not possible for this report"}
	case k.Name == "statement" && j.Account == "":
		return &QueryError{"account", "", "is required for a statement"}
	case j.Account+j.Agent != j.account.ID:
		return &QueryError{strings.ToLower(selected[0].Label), selected[0].Value, "is not there"}
	case k.Name == "bill" && j.account.Type == fsm.Vendor, k.Name == "settlement" && j.account.Type == fsm.Client:
		return &QueryError{"account", j.Account, "is of the other type: customers have a bill, carriers a settlement"}
	case j.Agent != "" && !slices.Contains([]string{"", "customer", "destination", "day"}, j.By):
		return &QueryError{"by", j.By, "is not possible for an agent: want customer, destination or day"}
	}
	if j.By == "" && len(k.By) > 0 {
		if j.By = k.By[0]; j.Account != "" {
			j.By = "destination"
		}
	}
	return nil
}

func (j *job) head() {
	j.out.From, j.out.To = client.Time{Time: j.from}, client.Time{Time: j.to}
	j.out.Name = strings.Join(strings.Fields(j.kind.Name+" "+j.account.ID+" "+j.period.code()), "-")
	j.fact("Period", j.period.text(time.DateOnly))
	j.fact("Time zone", j.from.Location().String())
	j.out.Facts = append(j.out.Facts, j.selections()...)
}

func (j *job) fact(label, value string) {
	j.out.Facts = append(j.out.Facts, client.ReportFact{Label: label, Value: value})
}

func (j *job) note(text string) { j.out.Notes = append(j.out.Notes, text) }

func lines(address string) (out []string) {
	for line := range strings.SplitSeq(address, ";") {
		if line = strings.TrimSpace(line); line != "" {
			out = append(out, line)
		}
	}
	return out
}
