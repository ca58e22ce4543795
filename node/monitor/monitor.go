// Package monitor watches the cluster by its alarm rules and sends the messages about alarms.
// On the node in charge it collects what all nodes' checks have found (package alarm), measures what the
// rules name, and reports the symptoms that differ from those in the state.
//
// It never opens or closes an alarm, which Apply does, and it remembers nothing that the next
// leader would need. Every node runs one:
//
//	err := monitor.New(cfg).Run(ctx)
//
// [Current] is what operators see, with or without a quorum.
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
	"tandem/node/client"
	"tandem/node/data/stats"
	"tandem/node/notify/alarm"
)

const (
	checkEvery   = 5 * time.Second
	measureEvery = 30 * time.Second
	// rewordEvery is how often a symptom is committed again only because its text has changed.
	rewordEvery = time.Minute
	// maxSubjects is how many subjects of one rule have a symptom of their own.
	maxSubjects = 50
	// others is the subject that stands for the rest.
	others = "others"
)

// Node is the process that a monitor runs in.
type Node interface {
	View(func(*fsm.State))
	Propose(ctx context.Context, class cluster.Priority, key string, body fsm.Body) (fsm.Result, error)
	LogTime() fsm.Time
	// Alarms returns what the checks of all reachable nodes have found.
	Alarms(context.Context) []alarm.Alarm
}

// Stats is the sums of calls that have ended, as [stats.Store] has them.
type Stats interface {
	Sum(context.Context, stats.Query) (map[string]*stats.Totals, error)
	Behind() bool
}

// Config is what a monitor is made of.
type Config struct {
	Node   Node
	Status func() cluster.Status
	Stats  Stats
	// Gauges returns those of all reachable nodes, by node.
	Gauges func(context.Context) map[string]Gauges
	// Notify makes one attempt to send a message.
	Notify func(context.Context, *fsm.Channel, *client.Notification) error
	Logger *slog.Logger
}

// Monitor is the part of one node in watching the cluster.
type Monitor struct {
	cfg      Config
	measured time.Time // belongs to evaluate
	sending  sync.Map  // names of the channels that a goroutine is sending to
}

// New returns a monitor that does nothing until it is run.
func New(cfg Config) *Monitor {
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	return &Monitor{cfg: cfg}
}

// Run works until ctx ends.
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
		if st.Leader == "" {
			lost = cmp.Or(lost, &isolation{since: time.Now()})
			m.reportIsolation(ctx, &senders, &st, lost)
			continue
		}
		if lost = nil; m.inCharge(&st) {
			if err := m.evaluate(ctx, &st); err != nil && ctx.Err() == nil {
				m.cfg.Logger.Warn("alarms not updated", "err", err)
			}
			m.deliver(ctx, &senders, &st)
		}
	}
}

// inCharge reports whether this node works for the cluster. If two think so for a moment, Apply
// makes one alarm of their reports and gives each attempt to one of them.
func (m *Monitor) inCharge(st *cluster.Status) (yes bool) {
	m.cfg.Node.View(func(s *fsm.State) {
		self, _ := s.Member(fsm.NodeID(st.ID))
		yes = s.InCharge(fsm.NodeID(st.Leader)) == self.Node && self.Up
	})
	return yes
}

// evaluate brings the state's symptoms up to date. It commits nothing while nothing changes.
func (m *Monitor) evaluate(ctx context.Context, st *cluster.Status) error {
	// With its quorum lost, a node has to get on to saying so.
	ctx, cancel := context.WithTimeout(ctx, measureEvery)
	defer cancel()
	if err := m.installRules(ctx); err != nil {
		return err
	}
	seen, now := m.cfg.Node.Alarms(ctx), m.cfg.Node.LogTime()
	var rules []fsm.AlarmRule
	var recorded, present []fsm.Symptom
	m.cfg.Node.View(func(s *fsm.State) {
		rules = slices.DeleteFunc(s.AlarmRules(), func(r fsm.AlarmRule) bool { return r.Metric == "" || !s.AlarmRuleApplies(&r, now) })
		recorded = s.Symptoms()
		present, _ = checked(s, seen, now)
	})
	judged := time.Since(m.measured) >= measureEvery
	if judged {
		m.measured = time.Now()
	}
	unknown := map[string]bool{fsm.ExternalAlarm: true} // kinds whose symptoms stay as they are
	round := newSurvey(&m.cfg, st, now)
	for _, r := range rules {
		if unknown[r.ID] = !judged; judged {
			found, err := round.judge(ctx, r, recorded)
			if unknown[r.ID] = err != nil; err != nil {
				m.cfg.Logger.Warn("alarm rule not evaluated", "rule", r.ID, "err", err)
			}
			present = append(present, found...)
		}
	}
	var due bool
	m.cfg.Node.View(func(s *fsm.State) {
		present, due = grouped(s, present, recorded, now), s.AlarmsDue(now)
	})
	changed, absent := difference(present, slices.DeleteFunc(recorded, func(y fsm.Symptom) bool { return unknown[y.Kind] }), now)
	for ; due || len(changed)+len(absent) > 0; due = false {
		report := &fsm.ReportSymptoms{Present: changed[:min(len(changed), fsm.MaxReported)], Absent: absent[:min(len(absent), fsm.MaxReported)]}
		if err := m.commit(ctx, report); err != nil {
			return err
		}
		changed, absent = changed[len(report.Present):], absent[len(report.Absent):]
	}
	return nil
}

// installRules adds the ready rules that are missing: all in a new cluster, some after an
// upgrade, and one that an operator has removed to get its defaults back.
func (m *Monitor) installRules(ctx context.Context) error {
	missing := ReadyRules()
	m.cfg.Node.View(func(s *fsm.State) {
		have := s.AlarmRules()
		missing = slices.DeleteFunc(missing, func(r fsm.AlarmRule) bool { _, there := s.AlarmRule(r.ID); return there })
		missing = missing[:min(len(missing), fsm.MaxAlarmRules-len(have))]
	})
	if len(missing) == 0 {
		return nil
	}
	return m.commit(ctx, &fsm.InstallAlarmRules{Rules: missing})
}

// commit proposes ahead of new calls: an alarm about overload must not be its victim.
func (m *Monitor) commit(ctx context.Context, body fsm.Body) error {
	r, err := m.cfg.Node.Propose(ctx, cluster.PriorityExtend, "", body)
	if err == nil && r.Code != fsm.OK {
		err = fmt.Errorf("%s: %s", body.Kind(), r.Detail)
	}
	return err
}

// checked turns what the nodes' checks have found into symptoms: those that their rules
// want, and the critical ones among the rest.
func checked(s *fsm.State, seen []alarm.Alarm, now fsm.Time) (wanted, critical []fsm.Symptom) {
	for _, a := range seen {
		y := fsm.Symptom{
			SymptomKey: fsm.SymptomKey{Kind: string(a.Kind), Subject: a.Subject},
			Severity:   a.Severity, Text: a.Text, Meaning: a.Meaning, Next: a.Next, Nodes: a.Nodes, Since: fsm.Time(a.Since.UnixMicro()),
		}
		if r, _ := s.AlarmRule(y.Kind); s.AlarmRuleApplies(&r, now) && r.Watches(y.Subject) {
			wanted = append(wanted, ruled(&r, y))
		} else if y.Severity == fsm.Critical {
			critical = append(critical, ruled(&fsm.AlarmRule{}, y))
		}
	}
	return wanted, critical
}

// difference returns what has to be reported so that the recorded symptoms become the present ones.
func difference(present, recorded []fsm.Symptom, now fsm.Time) (changed []fsm.Symptom, absent []fsm.SymptomKey) {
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

func byKey(symptoms []fsm.Symptom) map[fsm.SymptomKey]fsm.Symptom {
	out := make(map[fsm.SymptomKey]fsm.Symptom, len(symptoms))
	for _, y := range symptoms {
		out[y.SymptomKey] = y
	}
	return out
}
