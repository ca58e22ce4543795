package report

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"time"

	"tandem/fsm"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/node/data/cdr"
)

// illegalSource sums up the illegal calls from one IP address.
type illegalSource struct {
	address        core.Addr
	account        string // the account whose gateway or phone has used the address, if any
	caller, callee string
	first, last    core.Time
	calls, blocked int
}

func (s *illegalSource) add(r *cdrs.CDR) {
	n := int(max(r.Aggregate, 1))
	s.calls += n
	s.account = cmp.Or(s.account, r.Account)
	if r.Reason == core.EndBlocked {
		s.blocked += n
	}
	s.first = min(cmp.Or(s.first, r.Started), r.Started)
	if r.Ended > s.last {
		s.caller, s.callee = r.Numbers()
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
		return cmp.Or(cmp.Compare(b.calls, a.calls), slices.Compare(a.address.IP[:], b.address.IP[:]))
	})
	when := func(t core.Time) string { return t.Std().In(j.from.Location()).Format(time.DateTime) }
	peers := map[core.Addr]string{}
	for _, s := range sources {
		peers[s.address] = ""
	}
	j.State.View(func(st *fsm.State) { st.Directory.FindPeerAccounts(peers) })
	t := newTable("sources", "Illegal calls", 7,
		"Source", "Account", "Blocked by", "First call", "Last call", "Last caller", "Last callee", "Calls", "Blacklist")
	for _, s := range sources[:min(len(sources), cmp.Or(j.Limit, maxRows))] {
		blockedBy := ""
		j.State.View(func(st *fsm.State) {
			entry, _ := st.Fraud.SourceBlock(s.address)
			blockedBy = entry.Number
		})
		t.Rows = append(t.Rows, []string{
			s.address.String(), cmp.Or(s.account, peers[s.address]), blockedBy, when(s.first), when(s.last), s.caller, s.callee,
			strconv.Itoa(s.calls), strconv.Itoa(s.blocked),
		})
	}
	if len(sources) > 0 {
		t.Totals = [][]string{{"Total", "", "", "", "", "", "", strconv.Itoa(total.calls), strconv.Itoa(total.blocked)}}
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
			sources[ip] = &illegalSource{address: ip}
		}
		sources[ip].add(r)
		total.add(r)
		return nil
	})
	return slices.Collect(maps.Values(sources)), total, j.tolerateGaps(err)
}
