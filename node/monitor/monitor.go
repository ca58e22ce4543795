// Package monitor evaluates the cluster's alarm rules and sends alarm notifications. One node at a time does this work
// for the whole cluster. That node collects the problems that the checks of all nodes have found (package alarm) and
// measures the metrics that the rules refer to. Each resulting problem is called a symptom. The node commits the
// symptoms that differ from the symptoms in the replicated state.
//
// The package never opens or closes an alarm; the state machine does that. The package also keeps no state that the
// next leader would need. Every node runs a monitor:
//
//	err := monitor.New(cfg).Run(ctx)
//
// [Current] returns the alarms that operators see, with or without a quorum.
package monitor

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/alarms"
	"tandem/fsm/core"
	"tandem/node/client"
	"tandem/node/data/stats"
	"tandem/node/notify/alarm"
)

const (
	checkEvery   = 5 * time.Second
	measureEvery = 30 * time.Second
	// rewordEvery is the minimum interval between updates of an alarm symptom if only its text has changed.
	rewordEvery = time.Minute
	// maxSubjects is the maximum number of subjects, such as gateways, that one alarm rule reports individually.
	maxSubjects = 50
	// others is the subject name under which all subjects beyond maxSubjects are reported together.
	others = "others"
)

// Node is the monitor's interface to the node that it runs on.
type Node interface {
	View(func(*fsm.State))
	Propose(ctx context.Context, class cluster.Priority, key string, body core.Body) (fsm.Result, error)
	LogTime() core.Time
	// Alarms returns the findings of the checks on all reachable nodes.
	Alarms(context.Context) []alarm.Alarm
}

// Stats provides the totals of ended calls. [stats.Store] implements it.
type Stats interface {
	Sum(context.Context, stats.Query) (map[string]*stats.Totals, error)
	Behind() bool
}

// Config holds the dependencies of a Monitor.
type Config struct {
	Node   Node
	Status func() cluster.Status
	Stats  Stats
	// Gauges returns the gauges of all reachable nodes, by node name.
	Gauges func(context.Context) map[string]Gauges
	// Notify makes one attempt to send a notification to a channel.
	Notify func(context.Context, *alarms.Channel, *client.Notification) error
	Logger *slog.Logger
}

// Monitor evaluates alarm rules and sends notifications while its node is in charge of monitoring. Every node runs a
// Monitor.
type Monitor struct {
	cfg      Config
	measured time.Time // time of the last measurement; used only by evaluate
	sending  sync.Map  // names of the channels that a goroutine is sending to
}

// New returns a Monitor. Call [Monitor.Run] to start it.
func New(cfg Config) *Monitor {
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	return &Monitor{cfg: cfg}
}

// Run evaluates alarm rules and sends notifications until ctx is done.
func (m *Monitor) Run(ctx context.Context) error {
	var senders sync.WaitGroup
	defer senders.Wait()
	var lost *isolation
	for tick := time.Tick(checkEvery); ; {
		select {
		case <-ctx.Done():
			return nil
		case <-tick:
		}
		st := m.cfg.Status()
		if st.Leader == "" || st.Paused != nil || st.CommitStalled > 0 { // no alarm can be committed
			lost = cmp.Or(lost, &isolation{since: time.Now()})
			m.reportIsolation(ctx, &senders, &st, lost)
			continue
		}
		lost = nil
		if m.inCharge(&st) {
			if err := m.evaluate(ctx, &st); err != nil && ctx.Err() == nil {
				m.cfg.Logger.Warn("updating alarms failed", "err", err)
			}
			m.deliver(ctx, &senders, &st)
		}
	}
}

// inCharge reports whether this node evaluates the rules and sends notifications for the cluster. It is harmless if two
// nodes briefly consider themselves in charge: the state machine merges their reports into one alarm and grants each
// delivery attempt to only one node.
func (m *Monitor) inCharge(st *cluster.Status) (yes bool) {
	m.cfg.Node.View(func(s *fsm.State) {
		self, _ := s.Members.Member(core.NodeID(st.ID))
		yes = s.Members.InCharge(core.NodeID(st.Leader)) == self.Node && self.Up
	})
	return yes
}

// evaluate evaluates the alarm rules and commits the detected problems (symptoms) to the replicated state. It commits
// nothing if the symptoms have not changed.
func (m *Monitor) evaluate(ctx context.Context, st *cluster.Status) error {
	// Do not block indefinitely: if quorum is lost, Run must continue so that it can report the loss.
	ctx, cancel := context.WithTimeout(ctx, measureEvery)
	defer cancel()
	if err := m.installRules(ctx); err != nil {
		return err
	}
	seen, now := m.cfg.Node.Alarms(ctx), m.cfg.Node.LogTime()
	var rules []alarms.AlarmRule
	var recorded, present []alarms.Symptom
	m.cfg.Node.View(func(s *fsm.State) {
		rules = slices.DeleteFunc(s.Alarms.AlarmRules(), func(r alarms.AlarmRule) bool { return r.Metric == "" || !s.Alarms.AlarmRuleApplies(&r, now) })
		recorded = s.Alarms.Symptoms()
		present, _ = checked(s, seen, now)
	})
	measuring := time.Since(m.measured) >= measureEvery
	if measuring {
		m.measured = time.Now()
	}
	unknown := map[string]bool{alarms.ExternalAlarm: true, alarms.RollbackAlarm: true} // kinds of symptoms that are left unchanged in this round
	round := newEvaluation(&m.cfg, st, now)
	for _, r := range rules {
		unknown[r.ID] = !measuring
		if measuring {
			found, err := round.evaluate(ctx, r, recorded)
			unknown[r.ID] = err != nil
			if err != nil {
				m.cfg.Logger.Warn("evaluating an alarm rule failed", "rule", r.ID, "err", err)
			}
			present = append(present, found...)
		}
	}
	var due bool
	m.cfg.Node.View(func(s *fsm.State) {
		present, due = grouped(s, present, recorded, now), s.Alarms.AlarmsDue(now)
	})
	changed, absent := difference(present, slices.DeleteFunc(recorded, func(y alarms.Symptom) bool { return unknown[y.Kind] }), now)
	for ; due || len(changed)+len(absent) > 0; due = false {
		report := &alarms.ReportSymptoms{Present: changed[:min(len(changed), alarms.MaxReported)], Absent: absent[:min(len(absent), alarms.MaxReported)]}
		if err := m.commit(ctx, report); err != nil {
			return err
		}
		changed, absent = changed[len(report.Present):], absent[len(report.Absent):]
	}
	return nil
}

// installRules adds the built-in alarm rules that are missing. This covers a new cluster, rules added by an upgrade,
// and rules that an operator has deleted in order to restore their defaults.
func (m *Monitor) installRules(ctx context.Context) error {
	missing := ReadyRules()
	m.cfg.Node.View(func(s *fsm.State) {
		have := s.Alarms.AlarmRules()
		missing = slices.DeleteFunc(missing, func(r alarms.AlarmRule) bool {
			_, there := s.Alarms.AlarmRule(r.ID)
			return there || !s.Since(r.NeedsLevel())
		})
		missing = missing[:min(len(missing), alarms.MaxAlarmRules-len(have))]
	})
	if len(missing) == 0 {
		return nil
	}
	return m.commit(ctx, &alarms.InstallAlarmRules{Rules: missing})
}

// commit proposes a command with a higher priority than new calls, so that the overload alarm can be committed even
// during an overload.
func (m *Monitor) commit(ctx context.Context, body core.Body) error {
	r, err := m.cfg.Node.Propose(ctx, cluster.PriorityExtend, "", body)
	if err == nil && r.Code != core.OK {
		err = fmt.Errorf("%s: %s", body.Kind(), r.Detail)
	}
	return err
}

// checked converts the problems found by the nodes' health checks into alarm symptoms. It returns two lists: the
// symptoms that match an active alarm rule, and the critical symptoms that match no active rule.
func checked(s *fsm.State, seen []alarm.Alarm, now core.Time) (wanted, critical []alarms.Symptom) {
	for _, a := range seen {
		y := alarms.Symptom{
			SymptomKey: alarms.SymptomKey{Kind: string(a.Kind), Subject: a.Subject},
			Severity:   a.Severity, Text: a.Text, Meaning: a.Meaning, Next: a.Next, Nodes: a.Nodes, Since: core.Time(a.Since.UnixMicro()),
		}
		if r, _ := s.Alarms.AlarmRule(y.Kind); s.Alarms.AlarmRuleApplies(&r, now) && r.Watches(y.Subject) {
			wanted = append(wanted, ruled(&r, y))
		} else if y.Severity == core.Critical {
			critical = append(critical, ruled(&alarms.AlarmRule{}, y))
		}
	}
	return wanted, critical
}

// difference compares the present symptoms with the symptoms recorded in the replicated state. It returns the symptoms
// that are new or have changed, and the keys of the recorded symptoms that have disappeared.
func difference(present, recorded []alarms.Symptom, now core.Time) (changed []alarms.Symptom, absent []alarms.SymptomKey) {
	was, is := byKey(recorded), byKey(present)
	for _, y := range present {
		old, there := was[y.SymptomKey]
		reworded := y.Text != old.Text || y.Next != old.Next || !slices.Equal(y.Nodes, old.Nodes)
		if !there || old.Gone != 0 || y.Severity != old.Severity || y.Group != old.Group || reworded && now.Sub(old.Reported) >= rewordEvery {
			changed = append(changed, y)
		}
	}
	for _, y := range recorded {
		if _, there := is[y.SymptomKey]; !there && y.Gone == 0 {
			absent = append(absent, y.SymptomKey)
		}
	}
	return changed, absent
}

func byKey(symptoms []alarms.Symptom) map[alarms.SymptomKey]alarms.Symptom {
	out := make(map[alarms.SymptomKey]alarms.Symptom, len(symptoms))
	for _, y := range symptoms {
		out[y.SymptomKey] = y
	}
	return out
}
