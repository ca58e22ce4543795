package game

import (
	"context"
	"time"

	"tandem/cmd/tandem/lab/load"
)

// Sample is the status of the cluster at one moment.
type Sample struct {
	At     time.Duration `json:"at"`
	Leader string        `json:"leader,omitempty"`
	Calls  int           `json:"calls"`
	Up     []bool        `json:"up"`     // which nodes answered
	Commit uint64        `json:"commit"` // the highest committed log index that a node has reported
}

const (
	sampleEvery = 200 * time.Millisecond
	askFor      = 150 * time.Millisecond // timeout after which a node counts as not responding
	maxSamples  = 5000                   // at this limit, every second sample is dropped
)

// watch samples the cluster's status until ctx ends.
func (m *match) watch(ctx context.Context) {
	every := sampleEvery
	for ctx.Err() == nil {
		s := Sample{At: time.Since(m.begin)}
		for i := range m.cluster.Nodes() {
			asking, cancel := context.WithTimeout(ctx, askFor)
			status, _, err := m.cluster.Replica(i).Status(asking)
			cancel()
			s.Up, s.Commit = append(s.Up, err == nil), max(s.Commit, status.Commit)
			if err == nil && s.Leader == "" && status.Leader != "" {
				s.Leader, s.Calls = status.Leader, status.Calls
			}
		}
		m.mu.Lock()
		if m.result.Samples = append(m.result.Samples, s); len(m.result.Samples) == maxSamples {
			for i := range maxSamples / 2 {
				m.result.Samples[i] = m.result.Samples[2*i]
			}
			m.result.Samples = m.result.Samples[:maxSamples/2]
			every *= 2
		}
		m.mu.Unlock()
		select {
		case <-ctx.Done():
		case <-time.After(every):
		}
	}
}

// ended records a call as the customer saw it.
func (m *match) ended(o load.Outcome) {
	c := o.Call(m.begin)
	c.Node = m.nodeAt(o)
	m.recorder.Call(c)
}

// nodeAt returns the name of the node whose SIP address a call was sent to, or the address if no node matches.
func (m *match) nodeAt(o load.Outcome) string {
	for i := range m.cluster.Nodes() {
		if m.cluster.SIP(i).Addr() == o.Target.Addr() {
			return m.cluster.Name(i)
		}
	}
	return o.Target.String()
}

// leg records a call as the carrier saw it.
func (m *match) leg(o load.LegOutcome) {
	if s := m.cfg.Staging; s != nil && s.Callee != "" {
		o.Callee = load.Numbers(s.Callee).Dialled(o.Callee)
	}
	m.recorder.Leg(o.Leg(m.begin))
}
