package report

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"time"

	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/node/data/cdr"
)

// illegalSource sums up the illegal calls from one IP address.
type illegalSource struct {
	address, callee string
	first, last     core.Time
	calls, blocked  int
}

func (s *illegalSource) add(r *cdrs.CDR) {
	n := int(max(r.Aggregate, 1))
	s.calls += n
	if r.Reason == core.EndBlocked {
		s.blocked += n
	}
	s.first = min(cmp.Or(s.first, r.Started), r.Started)
	if r.Ended > s.last {
		_, s.callee = r.Numbers()
		s.last = r.Ended
	}
}

// illegalCalls adds a table of the IP addresses from which illegal calls came.
func (j *job) illegalCalls(ctx context.Context) error {
	if j.Sort != "" {
		return &QueryError{"sort", j.Sort, "is not available for this report, which shows the source with the most calls first"}
	}
	sources, total, err := j.illegalSources(ctx)
	if err != nil {
		return err
	}
	slices.SortFunc(sources, func(a, b *illegalSource) int {
		return cmp.Or(cmp.Compare(b.calls, a.calls), cmp.Compare(a.address, b.address))
	})
	when := func(t core.Time) string { return t.Std().In(j.from.Location()).Format(time.DateTime) }
	t := newTable("sources", "Illegal calls", 4, "Source", "First call", "Last call", "Last callee", "Calls", "Blacklist")
	for _, s := range sources[:min(len(sources), cmp.Or(j.Limit, maxRows))] {
		t.Rows = append(t.Rows, []string{s.address, when(s.first), when(s.last), s.callee, strconv.Itoa(s.calls), strconv.Itoa(s.blocked)})
	}
	if len(sources) > 0 {
		t.Totals = [][]string{{"Total", "", "", "", strconv.Itoa(total.calls), strconv.Itoa(total.blocked)}}
	}
	j.out.Tables = append(j.out.Tables, t)
	return nil
}

// illegalSources reads the CDRs of the period. The statistics have no sums by address, because an attacker could make
// them arbitrarily large.
func (j *job) illegalSources(ctx context.Context) (_ []*illegalSource, total illegalSource, _ error) {
	sources := map[core.Addr]*illegalSource{}
	q := cdr.Query{From: j.start(), To: logTime(j.to), Mode: cdrs.ModeIllegal.String(), Progress: cdr.Progress(ctx)}
	err := j.CDRs.Scan(ctx, q, func(r *cdrs.CDR) error {
		ip := core.Addr{IP: r.Source.IP}
		if sources[ip] == nil {
			if len(sources) == maxRows {
				j.note("The period has too many CDRs, so only the newest are counted. Choose a shorter period.")
				return cdr.ErrStop
			}
			sources[ip] = &illegalSource{address: ip.String()}
		}
		sources[ip].add(r)
		total.add(r)
		return nil
	})
	return slices.Collect(maps.Values(sources)), total, j.tolerateGaps(err)
}
