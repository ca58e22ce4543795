package load_test

import (
	"bytes"
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"tandem/chaos/sim"
	"tandem/cmd/tandem/lab/load"
)

// pair runs callers against a carrier on a simulated network until the callers have finished and the carrier's
// transactions have timed out. It returns the outcomes of both sides.
func pair(t *testing.T, n *sim.Net, near load.CallersConfig, far load.CarrierConfig) ([]load.Outcome, []load.LegOutcome) {
	t.Helper()
	var mu sync.Mutex
	var calls []load.Outcome
	var legs []load.LegOutcome
	near.Listen, near.Targets = n.Host("customer", near.Addr.Addr()).Start().ListenPacket, []netip.AddrPort{far.Addr}
	near.OnEnd = func(o load.Outcome) { mu.Lock(); calls = append(calls, o); mu.Unlock() }
	far.Listen = n.Host("carrier", far.Addr.Addr()).Start().ListenPacket
	far.OnEnd = func(o load.LegOutcome) { mu.Lock(); legs = append(legs, o); mu.Unlock() }
	carrier, err := load.NewCarrier(far)
	if err != nil {
		t.Fatal(err)
	}
	callers, err := load.NewCallers(near)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- carrier.Run(ctx) }()
	if _, err := callers.Run(ctx); err != nil {
		t.Error(err)
	}
	time.Sleep(time.Minute)
	cancel()
	if err := <-done; err != nil {
		t.Error(err)
	}
	return calls, legs
}

// Every call ends as planned although the network loses, duplicates and reorders messages.
func TestLossyNetwork(t *testing.T) {
	for name, hosts := range map[string][2]string{
		"IPv4": {"192.0.2.1:5060", "192.0.2.2:5060"},
		"IPv6": {"[2001:db8::1]:5060", "[2001:db8::2]:5060"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := sim.New(sim.Config{Default: sim.Link{Delay: time.Millisecond, Loss: 0.05, Dup: 0.1, Reorder: 0.1}})
				defer n.Close()
				// The last digit of the number decides whether the carrier rejects a call, lets it ring or answers it.
				const total = 300
				plan := func(callee string) int { return []int{486, 180, 200}[callee[len(callee)-1]%3] }
				calls, legs := pair(t, n, load.CallersConfig{
					Addr: netip.MustParseAddrPort(hosts[0]), CPS: 50, Calls: total, Drain: time.Minute,
					Talk: 60 * time.Second, Change: 25 * time.Second, Ringing: 20 * time.Second,
				}, load.CarrierConfig{
					Addr: netip.MustParseAddrPort(hosts[1]), Ring: time.Second,
					Refuse: func(callee string) int { return map[int]int{486: 486, 180: 180}[plan(callee)] },
				})
				ringing := 0
				for _, o := range calls {
					want := map[int]int{486: 486, 180: 487, 200: 200}[plan(o.Callee)]
					if o.Status != want || o.Cut || o.ByeLost || o.Refused > 0 || o.Answered() && o.Changes == 0 {
						t.Errorf("want status %d, got %+v", want, o)
					}
					if want != 486 {
						ringing++
					}
				}
				unfinished := slices.ContainsFunc(legs, func(o load.LegOutcome) bool { return o.Finished.IsZero() })
				if len(calls) != total || len(legs) != ringing || unfinished {
					t.Errorf("%d calls and %d legs, want %d and %d; unfinished legs: %v", len(calls), len(legs), total, ringing, unfinished)
				}
			})
		})
	}
}

// A carrier that gets no ACK repeats its 200 at the intervals of RFC 3261 and ends the call after 32 s. It sends
// no BYE in the meantime, even if its talk time is over.
func TestMissingAck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		var sent []time.Duration
		n := sim.New(sim.Config{Tap: func(_ string, _, _ netip.AddrPort, payload []byte) {
			if bytes.HasPrefix(payload, []byte("SIP/2.0 200 ")) {
				sent = append(sent, time.Since(start).Truncate(100*time.Millisecond))
			}
			if bytes.HasPrefix(payload, []byte("BYE ")) {
				t.Errorf("BYE sent at %s, before the ACK", time.Since(start))
			}
		}})
		defer n.Close()
		_, legs := pair(t, n, // the callers leave while the call is still ringing
			load.CallersConfig{Addr: netip.MustParseAddrPort("192.0.2.1:5060"), CPS: 1, Calls: 1, Drain: time.Second},
			load.CarrierConfig{
				Addr: netip.MustParseAddrPort("192.0.2.2:5060"), Ring: 2 * time.Second,
				Talk: func(string) time.Duration { return time.Second },
			})
		var got []string
		for _, at := range sent {
			got = append(got, (at - sent[0]).String())
		}
		if got, want := strings.Join(got, " "), "0s 500ms 1.5s 3.5s 7.5s 11.5s 15.5s 19.5s 23.5s 27.5s 31.5s"; got != want {
			t.Errorf("200 sent at %s, want %s", got, want)
		}
		if len(legs) != 1 || legs[0].Finished.Sub(legs[0].Answered) != 32*time.Second {
			t.Errorf("legs %+v, want one that ended 32 s after its answer", legs)
		}
	})
}

// Run returns the error of a socket that fails.
func TestSocketFailure(t *testing.T) {
	callers, err := load.NewCallers(load.CallersConfig{
		Addr: free(t), Targets: []netip.AddrPort{free(t)}, CPS: 1,
		Listen: func(a netip.AddrPort) (net.PacketConn, error) {
			conn, err := listen(a)
			if err == nil {
				err = conn.Close()
			}
			return conn, err
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := callers.Run(t.Context()); !errors.Is(err, net.ErrClosed) {
		t.Errorf("got %v, want %v", err, net.ErrClosed)
	}
}
