package monitor

import (
	"context"
	"errors"
	"time"

	"tandem/billing"
	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/alarms"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/node/data/replica"
	"tandem/node/data/stats"
)

// measure computes the values of a metric for each subject, such as a gateway or customer. Subjects with too few calls
// are omitted.
type measure func(context.Context, *evaluation, *alarms.AlarmRule) (map[string]float64, error)

// wholeCluster is the subject of metrics that apply to the cluster as a whole.
const wholeCluster = "cluster"

// evaluation is one round of measurements. It caches data that several rules need.
type evaluation struct {
	*Config
	status  *cluster.Status
	now     core.Time
	traffic map[span]map[string]*stats.Totals
	gauges  map[string]Gauges
	live    *liveCalls
}

type span struct {
	by     stats.Dimension
	window time.Duration
}

// liveCalls summarizes the answered calls that are in progress.
type liveCalls struct {
	count   map[stats.Dimension]map[string]float64
	longest map[string]float64 // longest call in minutes, by account
}

func newEvaluation(cfg *Config, st *cluster.Status, now core.Time) *evaluation {
	return &evaluation{Config: cfg, status: st, now: now, traffic: map[span]map[string]*stats.Totals{}}
}

// ended returns statistics on recently ended calls, grouped by the given dimension. They cover a period of the given
// length that ends at the last full minute.
func (v *evaluation) ended(ctx context.Context, by stats.Dimension, window time.Duration) (_ map[string]*stats.Totals, err error) {
	if v.Stats.Behind() {
		return nil, errors.New("this node's statistics are still being counted")
	}
	k := span{by, window}
	if v.traffic[k] == nil {
		to := core.Time(v.now.Std().Truncate(time.Minute).UnixMicro())
		v.traffic[k], err = v.Stats.Sum(ctx, stats.Query{From: to.Add(-window), To: to, By: by})
	}
	return v.traffic[k], err
}

func (v *evaluation) talking() *liveCalls {
	if v.live != nil {
		return v.live
	}
	in, out, longest := map[string]float64{}, map[string]float64{}, map[string]float64{}
	replica.EachCall(v.Node, func(batch []*calls.Call) {
		for _, c := range batch {
			if c.Answered != 0 {
				in[c.MappingGateway]++
				out[c.Candidates[c.Candidate].Gateway]++
				longest[c.Account] = max(longest[c.Account], v.now.Sub(c.Answered).Minutes())
			}
		}
	})
	v.live = &liveCalls{map[stats.Dimension]map[string]float64{stats.MappingGateway: in, stats.Gateway: out}, longest}
	return v.live
}

func asr(t *stats.Totals) (sum float64, calls int64) {
	return 100 * float64(t[stats.Answered]), t[stats.Attempts]
}
func acd(t *stats.Totals) (sum float64, calls int64) {
	return float64(t[stats.Talk]) / 1000, t[stats.Answered]
}
func pdd(t *stats.Totals) (sum float64, calls int64) {
	return float64(t[stats.Delay]) / 1000, t[stats.Rung]
}

// failures returns the numerator and denominator of the failure rate in percent. The failure rate is 100 minus the
// network effectiveness ratio (NER).
func failures(t *stats.Totals) (sum float64, calls int64) {
	return 100 * float64(t[stats.Attempts]-t[stats.Answered]-t[stats.Declined]), t[stats.Attempts]
}

// badAudio returns the numerator and denominator of the percentage of measured calls that had bad audio on a side.
func badAudio(side stats.Counter) func(*stats.Totals) (sum float64, calls int64) {
	return func(t *stats.Totals) (float64, int64) { return 100 * float64(t.BadAudio(side)), t[stats.Judged] }
}

// ratio builds a metric for alarm rules. The metric is the average of a value over the calls that ended within the
// rule's time window.
func ratio(by stats.Dimension, of func(*stats.Totals) (sum float64, calls int64)) measure {
	return func(ctx context.Context, v *evaluation, r *alarms.AlarmRule) (map[string]float64, error) {
		traffic, err := v.ended(ctx, by, r.Window)
		values := map[string]float64{}
		for name, c := range traffic {
			if sum, calls := of(c); calls >= int64(r.MinCalls) {
				values[name] = sum / float64(calls)
			}
		}
		return values, err
	}
}

// drop returns the fraction by which the number of concurrent calls has fallen. For example, a fall from 100 to 75
// calls gives 0.25. It returns 0 if the earlier call count is below the minimum given in the last argument.
func drop(now, before, least float64) float64 {
	if before < least {
		return 0
	}
	return 1 - now/before
}

// rise returns the relative increase in concurrent calls, such as 0.5 for 50% more calls. The earlier number of calls
// is first raised to the given minimum, so that an idle gateway does not show a huge increase.
func rise(now, before, least float64) float64 { return now/max(before, least) - 1 }

// callCountChange returns a metric for the change in concurrent answered calls, in percent. It compares the current
// number with the average over the alarm rule's time window. Pass the function drop to measure a decrease, or the
// function rise to measure an increase. The average is computed from CDRs, so a new leader can use it immediately.
func callCountChange(by stats.Dimension, share func(now, before, least float64) float64) measure {
	return func(ctx context.Context, v *evaluation, r *alarms.AlarmRule) (map[string]float64, error) {
		traffic, err := v.ended(ctx, by, r.Window)
		if err != nil {
			return nil, err
		}
		live, values := v.talking().count[by], map[string]float64{}
		for name, now := range live {
			values[name] = 100 * share(now, 0, float64(r.MinCalls))
		}
		for name, t := range traffic {
			values[name] = 100 * share(live[name], float64(t[stats.Talk])/float64(r.Window.Milliseconds()), float64(r.MinCalls))
		}
		return values, nil
	}
}

func longestCalls(_ context.Context, v *evaluation, _ *alarms.AlarmRule) (map[string]float64, error) {
	return v.talking().longest, nil
}

func spending(ctx context.Context, v *evaluation, r *alarms.AlarmRule) (map[string]float64, error) {
	traffic, err := v.ended(ctx, stats.Customer, r.Window)
	values := map[string]float64{}
	for account, c := range traffic {
		values[account] = float64(c[stats.Charge]) / float64(billing.Unit)
	}
	return values, err
}

func illegalCalls(ctx context.Context, v *evaluation, r *alarms.AlarmRule) (map[string]float64, error) {
	traffic, err := v.ended(ctx, stats.All, r.Window)
	values := map[string]float64{}
	for _, t := range traffic {
		values[wholeCluster] += float64(t[stats.Unauthorised])
	}
	return values, err
}

// gauge returns the value of an alarm rule's metric on each node, keyed by node name.
func gauge(ctx context.Context, v *evaluation, r *alarms.AlarmRule) (map[string]float64, error) {
	if v.gauges == nil {
		v.gauges = v.Gauges(ctx)
	}
	values := map[string]float64{}
	for node, gauges := range v.gauges {
		values[node] = gauges[r.Metric]
	}
	return values, nil
}

func replicaLag(_ context.Context, v *evaluation, _ *alarms.AlarmRule) (map[string]float64, error) {
	values := map[string]float64{}
	for _, p := range v.status.Peers {
		values[p.ID] = float64(p.Lag)
	}
	return values, nil
}

// inState computes a metric from the replicated state alone.
func (v *evaluation) inState(count func(s *fsm.State, values map[string]float64)) (map[string]float64, error) {
	values := map[string]float64{}
	v.Node.View(func(s *fsm.State) { count(s, values) })
	return values, nil
}

// restarts finds the nodes that restarted within the window. A quick restart may go unnoticed by the check for absent
// nodes.
func restarts(_ context.Context, v *evaluation, r *alarms.AlarmRule) (map[string]float64, error) {
	return v.inState(func(s *fsm.State, values map[string]float64) {
		for _, m := range s.Members.List() {
			if m.Up && m.Since != m.Joined && v.now.Sub(m.Since) < r.Window {
				values[string(m.Node)] = 1
			}
		}
	})
}

// addressesAway counts, for each node, the service addresses in its configuration that it does not currently own. It
// skips nodes that an operator has drained.
func addressesAway(_ context.Context, v *evaluation, _ *alarms.AlarmRule) (map[string]float64, error) {
	return v.inState(func(s *fsm.State, values map[string]float64) {
		for _, a := range s.Members.Addresses() {
			if home, ok := s.Members.Member(a.Home); ok && !home.Draining && a.Owner != a.Home {
				values[string(a.Home)]++
			}
		}
	})
}

func backupAge(_ context.Context, v *evaluation, _ *alarms.AlarmRule) (map[string]float64, error) {
	return v.inState(func(s *fsm.State, values map[string]float64) {
		continuous, _ := s.Exports.Restorable()
		values[wholeCluster] = v.now.Sub(max(s.Alarms.AlarmTotals().Backup, continuous)).Hours()
	})
}

func undelivered(_ context.Context, v *evaluation, _ *alarms.AlarmRule) (map[string]float64, error) {
	return v.inState(func(s *fsm.State, values map[string]float64) {
		for channel, count := range s.Alarms.FailedDeliveries() {
			values[channel] = float64(count)
		}
	})
}
