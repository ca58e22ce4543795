// Package report builds reports and statements from a node's statistics.
//
// Each result is a [client.Report], a set of text tables that the command line, the console and package export can show
// without knowing the kind of report. The package stores nothing, so the same query about a finished period returns the
// same numbers on any node.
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
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/node/client"
	"tandem/node/data/cdr"
	"tandem/node/data/stats"
)

// maxRows is the maximum number of rows in a table, because tables are held in memory.
const maxRows = 100_000

var (
	// errTooLarge is returned when a table would have more than maxRows rows.
	errTooLarge = errors.New("a report can have at most 100,000 rows")
	// errOverflow is returned when a total exceeds billing.MaxAmount.
	errOverflow = errors.New("a total exceeds the largest possible amount of money")
	// ErrIncomplete is returned for a report with balances if this node's statistics do not yet include all CDRs and
	// transfers. The balances would be wrong.
	ErrIncomplete = errors.New("this node has not yet counted all CDRs and transfers since the start of the period")
)

// TooLarge reports whether a report query failed for one of these reasons: it has too many rows, a sum overflows, or it
// needs finer detail than the stored statistics have.
func TooLarge(err error) bool {
	return errors.Is(err, errTooLarge) || errors.Is(err, errOverflow) || errors.Is(err, stats.ErrTooFine)
}

// QueryError describes an invalid field of a report query.
type QueryError struct{ Field, Value, Problem string }

func (e *QueryError) Error() string { return fmt.Sprintf("%s %q %s", e.Field, e.Value, e.Problem) }

// State is the local replica of the state machine.
type State interface{ View(func(*fsm.State)) }

// Maker builds reports from the replicated state and the statistics store.
type Maker struct {
	State State
	Stats *stats.Store
	CDRs  *cdr.Store
	// ForReseller is true if a reseller requests the report about one of its customers. The report then excludes the time
	// before the selected account became a customer of its current reseller.
	ForReseller bool
}

// job holds the state of a report while it is being built.
type job struct {
	Maker
	client.ReportQuery
	period
	kind    kind
	account ledger.Account // the account selected by the query's Account or Reseller
	now     core.Time
	kept    core.Time // records before this time have expired
	counts  fsm.Counts
	base    string // the system's base currency
	out     *client.Report
}

// Make builds the report with the given name. It returns a *QueryError if the query is invalid.
//
// If this node's statistics do not yet include all CDRs and transfers, Make marks the report as partial. For a report
// that shows balances, it returns ErrIncomplete instead.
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
	if j.out.Partial = j.out.Partial || !whole || m.Stats.Restarts() != restarts; j.out.Partial && j.kind.balances() {
		return nil, ErrIncomplete
	} else if j.out.Partial {
		j.note("This node is still counting CDRs, so the figures are incomplete.")
	} else if m.CDRs.HasLost(cdr.Query{From: j.start(), To: logTime(j.to)}) {
		j.out.Partial, j.out.Lost = true, true
		j.note("Some CDRs of this period are lost, so the result is incomplete.")
	}
	for i := range j.out.Tables {
		alignDecimals(&j.out.Tables[i])
	}
	return j.out, nil
}

// Check validates a query and returns the end of its period. It reads no statistics.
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
		return nil, &QueryError{"report", name, "is not a known report"}
	}
	j.out = &client.Report{Title: j.kind.Title, Language: "en"}
	var zone *time.Location
	var system core.Zone
	m.State.View(func(s *fsm.State) {
		firstDay, _ := s.Ledger.Horizon()
		j.now, j.kept, j.counts = s.At(), startOfDay(firstDay), s.Counts()
		j.base, system = s.Params().BaseCurrency, s.Params().Zone
		j.account, _ = s.Ledger.Account(cmp.Or(q.Reseller, q.Account))
		l := s.Exports.LetterheadFor(&j.account)
		j.out.Issuer = client.Party{Name: l.Name, Address: lines(l.Address), Footer: l.Footer, Logo: l.Logo}
		j.out.Fonts = s.Fonts.Files()
	})
	if err := j.check(); err != nil {
		return nil, err
	}
	if j.kind.forAccount() {
		j.Zone = cmp.Or(j.Zone, j.account.TimeZone)
	}
	zone = Location(system, j.now)
	if j.Zone != "" {
		if zone, err = LoadZone(j.Zone); err != nil {
			return nil, &QueryError{"zone", j.Zone, err.Error()}
		}
	}
	if j.period, err = parsePeriod(&j.ReportQuery, j.kind.Period, (j.now + 1).Std().In(zone)); err != nil {
		return nil, err
	}
	if since := j.account.CustomerSince(); m.ForReseller && since > j.account.Created && since > logTime(j.from) {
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

// start returns the beginning of the time range that the report's totals cover. It is never before the account's
// creation, because older records belong to an earlier account with the same ID.
func (j *job) start() core.Time { return max(logTime(j.from), j.account.Created) }

// selections returns the label and value of each filter that the query sets, such as the account or the gateway.
func (j *job) selections() []client.ReportFact {
	return slices.DeleteFunc([]client.ReportFact{
		{Label: "Account", Value: j.Account}, {Label: "Reseller", Value: j.Reseller}, {Label: "Mapping gateway", Value: j.MappingGateway},
		{Label: "Gateway", Value: j.Gateway}, {Label: "Destination", Value: j.Destination},
		{Label: "Batch", Value: j.Batch}, {Label: "Card", Value: j.Card},
	}, func(f client.ReportFact) bool { return f.Value == "" })
}

// parameter returns the name of the query parameter that sets a filter.
func parameter(filter client.ReportFact) string {
	return strings.ReplaceAll(strings.ToLower(filter.Label), " ", "_")
}

func (j *job) check() error {
	k, selected := &j.kind, j.selections()
	switch {
	case j.By == "reseller" && (k.Name == "profit" || k.Name == "bill"):
		return &QueryError{"by", j.By, "is not a grouping. Use customer, which shows one row for each reseller. The groupings are " + strings.Join(k.By, ", ")}
	case j.By != "" && !slices.Contains(k.By, j.By):
		return &QueryError{"by", j.By, "is not available for this report. The groupings are " + cmp.Or(strings.Join(k.By, ", "), "fixed")}
	case len(selected) > 1:
		return &QueryError{parameter(selected[1]), selected[1].Value, "cannot be combined with " + strings.ToLower(selected[0].Label)}
	case len(selected) > 0 && !slices.Contains(k.Selections, parameter(selected[0])):
		return &QueryError{parameter(selected[0]), selected[0].Value, "is not available for this report"}
	case k.Name == "statement" && j.Account == "":
		return &QueryError{"account", "", "is required for a statement"}
	case j.Account+j.Reseller != j.account.ID:
		return &QueryError{parameter(selected[0]), selected[0].Value, "not found"}
	case k.Name == "bill" && j.account.Type == ledger.Carrier, k.Name == "settlement" && j.account.Type == ledger.Customer:
		return &QueryError{"account", j.Account, "has the wrong type: use the bill report for customers and the settlement report for carriers"}
	case j.Reseller != "" && !slices.Contains([]string{"", "customer", "destination", "day"}, j.By):
		return &QueryError{"by", j.By, "is not available for a reseller: use customer, destination or day"}
	}
	if j.By == "" && len(k.By) > 0 {
		j.By = k.By[0]
		if j.Account+j.Card != "" {
			j.By = "destination"
		} else if j.Batch != "" && j.By == "customer" {
			j.By = "card"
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

// tolerateGaps makes the report partial if a scan has skipped missing CDRs, and returns any error that is not about a
// gap. Every report gets its warning about lost CDRs at the end.
func (j *job) tolerateGaps(err error) error {
	if j.out.Partial = j.out.Partial || errors.Is(err, cdr.ErrMissing); cdr.Incomplete(err) {
		return nil
	}
	return err
}
