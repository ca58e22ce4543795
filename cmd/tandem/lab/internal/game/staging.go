package game

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"tandem/chaos"
	"tandem/cmd/tandem/lab/load"
	"tandem/cmd/tandem/lab/local"
)

// Staging describes an existing test cluster whose nodes are configured to allow fault injection.
type Staging struct {
	Cluster *local.Cluster // from local.Attach
	Reason  string         // shown by all nodes while a fault is active
	// Customer and Carrier are the addresses of the simulated customer and carrier. The cluster must have a mapping
	// gateway and a routing gateway with these addresses. If Customer is not set, the test places no calls. The test
	// ignores other traffic on the cluster.
	Customer, Carrier netip.AddrPort
	Callee            string // prefix of the called numbers
	// Certificate and Key are the PEM files with which the customer and the carrier identify themselves over TLS.
	Certificate, Key string
}

// loopback reports whether the nodes share this host's loopback network.
func (s *Staging) loopback() bool { return s.Cluster.SIP(0).Addr().IsLoopback() }

// trialTalk is the talk time of a trial call.
const trialTalk = 200 * time.Millisecond

// tryCalls places one trial call for each node, and returns an error if none is answered. Without this check, a gateway
// with the wrong settings would look like the effect of a fault.
func (m *match) tryCalls(ctx context.Context) (err error) {
	s := m.cfg.Staging
	if !s.Customer.IsValid() || m.scenario.Traffic.CPS == 0 {
		return nil
	}
	var answered atomic.Bool
	var rejection atomic.Int64
	carrier, callers, err := m.phones(load.CarrierConfig{}, load.CallersConfig{Calls: m.cluster.Nodes(), Talk: trialTalk, OnEnd: func(o load.Outcome) {
		if o.Answered() {
			answered.Store(true)
		} else if o.Status >= 300 {
			rejection.Store(int64(o.Status))
		}
	}})
	if err != nil {
		return err
	}
	if carrier != nil {
		serving, stop := context.WithCancel(context.WithoutCancel(ctx))
		stopped := make(chan error)
		go func() { stopped <- carrier.Run(serving) }()
		defer func() {
			lastBye, cancel := context.WithTimeout(serving, askNode)
			defer cancel()
			carrier.AwaitIdle(lastBye)
			stop()
			err = errors.Join(err, <-stopped)
		}()
	}
	if _, err := callers.Run(ctx); err != nil || ctx.Err() != nil || answered.Load() {
		return cmp.Or(err, ctx.Err())
	}
	transport := cmp.Or(m.scenario.Traffic.Transport, "udp")
	if status := rejection.Load(); status != 0 {
		return fmt.Errorf("the trial calls to prefix %s failed with status %d: check that the routing gateway uses the transport %s, "+
			"and find the reason with \"tandem cdr search\"", s.Callee, status, transport)
	}
	return fmt.Errorf("the trial calls got no final response: check that a mapping gateway has the address %s, "+
		"and that the nodes and the routing gateway use the transport %s", s.Customer.Addr(), transport)
}

// named replaces the generic node names in a scenario with the names of the cluster's nodes. For example, n2 becomes
// the second node, unless a node is really called n2.
func (m *match) named(plan chaos.Schedule) chaos.Schedule {
	var names []string
	for i := range m.cluster.Nodes() {
		names = append(names, m.cluster.Name(i))
	}
	plan = slices.Clone(plan)
	for i := range plan {
		groups := make([][]string, len(plan[i].Groups))
		for k, group := range plan[i].Groups {
			for _, name := range group {
				n, err := strconv.Atoi(strings.TrimPrefix(name, "n"))
				if !slices.Contains(names, name) && err == nil && n >= 1 && n <= len(names) {
					name = names[n-1]
				}
				groups[k] = append(groups[k], name)
			}
		}
		plan[i].Groups = groups
	}
	return plan
}
