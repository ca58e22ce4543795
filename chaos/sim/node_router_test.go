package sim_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"tandem/billing"
	"tandem/chaos/sim"
	"tandem/cmd/tandem/lab/load"
	"tandem/fsm"
	"tandem/fsm/members"
	"tandem/node/failover/address"
	"tandem/node/open"
)

var moveFlag = flag.String("move", "", "kind of move for scenarios that do not choose one: ethernet, routed or cloud")

// moveKinds lists the ways in which service addresses move, apart from the default, a shared loopback network.
var moveKinds = map[string]func(*open.Options){
	"ethernet": func(o *open.Options) { setMove(o, members.MoveNetlink) },
	"routed":   inCloud(addTakes(50 * time.Millisecond)),
	"cloud":    inCloud(addTakes(cloudMove)),
}

// cloudMove is how long a simulated cloud needs to move an address.
const cloudMove = 3 * time.Second

type cloudAPI = func(host, request string) (time.Duration, error)

func addTakes(d time.Duration) cloudAPI {
	return func(_, request string) (time.Duration, error) {
		if request == "add" {
			return d, nil
		}
		return 10 * time.Millisecond, nil
	}
}

func inCloud(api cloudAPI) func(*open.Options) {
	return func(o *open.Options) {
		setMove(o, members.MoveAWS)
		o.Moving.Drivers = map[string]address.Driver{members.MoveAWS: sim.Cloud{Process: o.Network.(edge).Process, API: api}}
	}
}

func setMove(o *open.Options, move string) {
	for i := range o.Addresses {
		o.Addresses[i].Move = move
	}
}

// connect tells the router about the service addresses of a node that is starting.
func (x *exchange) connect(o *open.Options) {
	if *moveFlag != "" && len(o.Addresses) == 1 && o.Addresses[0].Move == "" {
		moveKinds[*moveFlag](o)
	}
	for _, a := range o.Addresses {
		switch a.Move {
		case members.MoveNetlink:
			x.Net.Route(a.IP, sim.ByARP)
			if o.Moving.Kernel == nil {
				o.Moving.Kernel = sim.Ethernet{Process: o.Network.(edge).Process}
			}
		case members.MoveAWS:
			x.Net.Route(a.IP, sim.ByCloud)
			delay, _ := o.Moving.Drivers[a.Move].(sim.Cloud).API("", "add")
			x.moveTime.Store(int64(delay))
		}
	}
}

// movingDay starts a cluster whose addresses move in the given way.
func movingDay(t *testing.T, seed uint64, kind func(*open.Options)) *day {
	d := newDay(t, seed, wires[0].link, kind)
	d.provision(100 * billing.Unit)
	return d
}

// talkAtN1 runs faults while two calls talk at the address of n1. Their voice must never pause for longer than gap, and
// the address must return to n1.
func (d *day) talkAtN1(faults string, talk, gap time.Duration, others ...load.CallersConfig) {
	d.t.Helper()
	d.carrier.Silent = func(callee string) bool { return !strings.HasPrefix(callee, "8610") }
	d.evening = func() { d.eventually("all addresses are home", atHome) }
	voice := load.CallersConfig{CPS: 4, Calls: 2, Talk: talk, RTP: true, Targets: []netip.AddrPort{at(d.home("n1"), 5060)}}
	d.run(schedule(d.t, faults), append([]load.CallersConfig{voice}, others...)...)
	for _, o := range d.outcomes {
		if !d.carrier.Silent(o.Callee) && (!o.Answered() || o.Gap() > gap) {
			d.t.Errorf("the voice paused for %v, want at most %v (status %d)", o.Gap(), gap, o.Status)
		}
	}
}

// plannedGap is the longest pause of the voice in a planned move.
const plannedGap = 100 * time.Millisecond

// TestKindsOfMove combines each kind of move with each fault that moves an address.
func TestKindsOfMove(t *testing.T) {
	for name, kind := range moveKinds {
		for _, fault := range sweep([]string{"drain n1", "kill n1", "power n1", "pause n1", "cut n1>all", "cut all>n1", "partition n1|n2,n3"}) {
			t.Run(name+"/"+fault, func(t *testing.T) {
				oneSeed(t, func(t *testing.T, seed uint64) {
					d, gap := movingDay(t, seed, kind), plannedGap
					if !strings.HasPrefix(fault, "drain") {
						gap = 2500*time.Millisecond + time.Duration(d.moveTime.Load())
					}
					d.talkAtN1("3s "+fault+" for 10s", 28*time.Second, gap, load.CallersConfig{CPS: 2, Calls: 50, Talk: 2 * time.Second})
				})
			})
		}
	}
}

// TestIsolatedNodeAttractsNoTraffic lets the router forget its ARP cache while a former owner is cut off from the other
// nodes. The calls that the new owner has set up must keep their voice.
func TestIsolatedNodeAttractsNoTraffic(t *testing.T) {
	for fault, gap := range map[string]time.Duration{"cut n1>all": plannedGap, "partition n1|n2,n3": time.Second} {
		t.Run(fault, func(t *testing.T) {
			oneSeed(t, func(t *testing.T, seed uint64) {
				d, faults := movingDay(t, seed, moveKinds["ethernet"]), schedule(t, "0s "+fault+" for 16s")
				var beside sync.WaitGroup
				defer beside.Wait()
				beside.Go(func() { d.injectSchedule(faults) })
				time.Sleep(recovery)
				time.AfterFunc(6*time.Second, d.Net.FlushARP)
				d.talkAtN1("", 20*time.Second, gap)
			})
		})
	}
}

// TestFailedMove breaks the cloud's API for some nodes for a minute. No call may be lost, an alarm must name the cause,
// and the nodes must not flood the API.
func TestFailedMove(t *testing.T) {
	expired := errors.New("the credentials have expired")
	failover := 2500*time.Millisecond + cloudMove
	for name, c := range map[string]struct {
		hosts, requests, fault string
		gap                    time.Duration
	}{
		"broken home":             {"n1", "check add verify", "kill n1 for 5s", failover},
		"home passes its check":   {"n1", "add", "kill n1 for 5s", failover},
		"broken failover target":  {"n2", "check add verify", "kill n1 for 5s", failover + time.Second},
		"broken drain target":     {"n2", "add", "drain n1 for 20s", plannedGap},
		"no move succeeds":        {"n1 n2 n3", "add", "drain n1 for 20s", plannedGap},
		"restart without the API": {"n1 n2 n3", "check add verify", "kill n1 for 3s", 7 * time.Second},
		"no request succeeds":     {"n1 n2 n3", "check add verify", "drain n1 for 20s", plannedGap},
	} {
		t.Run(name, func(t *testing.T) {
			oneSeed(t, func(t *testing.T, seed uint64) {
				var broken atomic.Bool
				var failedAdds atomic.Int32
				d := movingDay(t, seed, inCloud(func(host, request string) (time.Duration, error) {
					if !broken.Load() || !slices.Contains(strings.Fields(c.hosts), host) || !strings.Contains(c.requests, request) {
						return addTakes(cloudMove)(host, request)
					}
					if request == "add" {
						failedAdds.Add(1)
					}
					return 500 * time.Millisecond, expired
				}))
				broken.Store(true)
				time.AfterFunc(time.Minute, func() { broken.Store(false) })
				alarmed := false
				d.errands = []backgroundTask{func(ctx context.Context) {
					for ; ctx.Err() == nil && !alarmed; time.Sleep(time.Second) {
						alarmed = slices.ContainsFunc(d.nodes, func(s *softswitch) bool {
							n := s.running()
							return n != nil && strings.Contains(fmt.Sprint(n.Alarms(ctx)), expired.Error())
						})
					}
				}}
				d.talkAtN1("3s "+c.fault, 30*time.Second, c.gap)
				if !alarmed || failedAdds.Load() > 15 {
					t.Errorf("an alarm named the cause: %v; %d moves failed", alarmed, failedAdds.Load())
				}
			})
		})
	}
}

// TestFilteredPort lets the switch discard the ARP frames with which n2 claims the address of n1.
func TestFilteredPort(t *testing.T) {
	for fault, gap := range map[string]time.Duration{"drain": plannedGap, "power": 3 * time.Second} {
		t.Run(fault, func(t *testing.T) {
			oneSeed(t, func(t *testing.T, seed uint64) {
				var filtered atomic.Value
				d := movingDay(t, seed, func(o *open.Options) {
					if setMove(o, members.MoveNetlink); o.Cluster.ID == "n2" {
						o.Moving.Kernel = sim.Ethernet{Process: o.Network.(edge).Process, Filtered: func(ip netip.Addr) bool { return filtered.Load() == ip }}
					}
				})
				filtered.Store(d.home("n1"))
				d.limits.Gap = 3 * time.Second
				d.talkAtN1("3s "+fault+" n1 for 8s", 12*time.Second, gap)
			})
		})
	}
}

// TestWorkingAddressStays restarts a node while no move can succeed. The node cannot confirm its address, but the traffic
// arrives, so further attempts by the other nodes would only interrupt the calls.
func TestWorkingAddressStays(t *testing.T) {
	oneSeed(t, func(t *testing.T, seed uint64) {
		var broken atomic.Bool
		d := movingDay(t, seed, inCloud(func(host, request string) (time.Duration, error) {
			if broken.Load() && request == "add" {
				return 500 * time.Millisecond, errors.New("internal error")
			}
			return addTakes(cloudMove)(host, request)
		}))
		broken.Store(true)
		var epochs [2]atomic.Uint64
		for i, after := range []time.Duration{15 * time.Second, 40 * time.Second} {
			time.AfterFunc(after, func() {
				d.nodes[1].running().View(func(s *fsm.State) {
					a, _ := s.Members.Address(d.home("n1").String())
					epochs[i].Store(uint64(a.Epoch))
				})
			})
		}
		time.AfterFunc(41*time.Second, func() { broken.Store(false) })
		d.talkAtN1("3s kill n1 for 3s", 45*time.Second, 9*time.Second)
		if moves := epochs[1].Load() - epochs[0].Load(); moves != 0 {
			t.Errorf("the address has moved %d times while it carried calls", moves)
		}
	})
}

// TestDrainOfAnUnconfirmedAddress drains a node that carries calls although it cannot use the cloud's API.
func TestDrainOfAnUnconfirmedAddress(t *testing.T) {
	oneSeed(t, func(t *testing.T, seed uint64) {
		var broken atomic.Value
		broken.Store("")
		d := movingDay(t, seed, inCloud(func(host, request string) (time.Duration, error) {
			if strings.Contains(broken.Load().(string), host) && host != "" && request != "remove" {
				return 500 * time.Millisecond, errors.New("the credentials have expired")
			}
			return addTakes(cloudMove)(host, request)
		}))
		broken.Store("n1 n2 n3")
		time.AfterFunc(12*time.Second, func() { broken.Store("n1") })
		time.AfterFunc(40*time.Second, func() {
			d.nodes[1].running().View(func(s *fsm.State) {
				if a, _ := s.Members.Address(d.home("n1").String()); a.Owner == "n1" {
					t.Error("the draining node still has its address")
				}
			})
			broken.Store("")
		})
		d.talkAtN1("3s kill n1 for 3s\n30s drain n1 for 12s", 45*time.Second, 7*time.Second)
	})
}

// TestUndrainDuringAMove ends a drain while the address is still on its way.
func TestUndrainDuringAMove(t *testing.T) {
	oneSeed(t, func(t *testing.T, seed uint64) {
		movingDay(t, seed, moveKinds["cloud"]).talkAtN1("7s drain n1 for 2s", 18*time.Second, plannedGap)
	})
}

// TestCloudFailsAfterAcceptingAMove checks that a move is not undone only because nobody can verify it.
func TestCloudFailsAfterAcceptingAMove(t *testing.T) {
	oneSeed(t, func(t *testing.T, seed uint64) {
		var armed, down atomic.Bool
		d := movingDay(t, seed, inCloud(func(host, request string) (time.Duration, error) {
			if down.Load() {
				return 0, errors.New("too many requests")
			}
			if request == "add" && armed.Swap(false) {
				down.Store(true)
				time.AfterFunc(25*time.Second, func() { down.Store(false) })
			}
			return addTakes(cloudMove)(host, request)
		}))
		armed.Store(true)
		d.talkAtN1("3s drain n1 for 20s", 22*time.Second, plannedGap)
	})
}

// TestLateCloudOperation lets the request of a node that has died complete after the request of its successor.
func TestLateCloudOperation(t *testing.T) {
	oneSeed(t, func(t *testing.T, seed uint64) {
		var slow atomic.Bool
		d := movingDay(t, seed, inCloud(func(host, request string) (time.Duration, error) {
			if request == "add" && slow.Swap(false) {
				return 9 * time.Second, nil
			}
			return addTakes(time.Second)(host, request)
		}))
		slow.Store(true)
		d.limits.Gap = 2500 * time.Millisecond // the late operation is a fault that the schedule does not show
		d.talkAtN1("3s drain n1 for 25s\n5s power n2 for 20s", 25*time.Second, d.limits.Gap)
	})
}

// TestUncommittedInviteOverTCP fails a node while new calls wait for their first commit. No caller may be left waiting.
func TestUncommittedInviteOverTCP(t *testing.T) {
	for _, fault := range sweep([]string{"cut all>n1", "kill n1", "power n1"}) {
		t.Run(fault, func(t *testing.T) {
			oneSeed(t, func(t *testing.T, seed uint64) {
				d := newDay(t, seed, wires[0].link, moveKinds["ethernet"])
				d.transport = "tcp"
				d.provision(100 * billing.Unit)
				d.run(schedule(t, "3s hangdisk n1 for 5s\n4s "+fault+" for 6s"),
					load.CallersConfig{CPS: 10, Calls: 70, Talk: time.Second, Targets: []netip.AddrPort{at(d.home("n1"), 5060)}})
			})
		})
	}
}
