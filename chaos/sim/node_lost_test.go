package sim_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/chaos"
	"tandem/chaos/workload"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/members"
	"tandem/node"
	"tandem/node/data/cdr"
	"tandem/sip"
)

// loseBye behaves like a party whose BYE is lost: its RTP stops at once, and its dialog ends when the BYE times out (RFC
// 3261 section 15.1.1).
func (l *line) loseBye() {
	l.quiet.Store(true)
	time.AfterFunc(64*sip.DefaultT1, func() { l.ended.Store(true) })
}

// wantDuration checks that the duration of the latest CDR is within 2 s of the given time.
func (o *office) wantDuration(want time.Duration) {
	o.t.Helper()
	time.Sleep(time.Second)
	n, last := o.nodes[1].running(), uint64(0)
	n.View(func(s *fsm.State) { last = s.Counts().CDRs })
	all, _, err := n.CDRs().Range(o.t.Context(), cdr.Span{First: last, Last: last}, cdr.Span{First: 1}, 1)
	if err != nil || len(all) == 0 {
		o.t.Errorf("no CDR: %v", err)
	} else if got := all[0].Duration; (got - want).Abs() > 2*time.Second {
		o.t.Errorf("the CDR has %v, want %v", got, want)
	}
}

// TestLostBye lets a caller on a connection fall silent during a move, while it still accepts probes.
func TestLostBye(t *testing.T) {
	for _, name := range sweep([]string{"power/times out", "drain/times out", "power/callee leaves", "drain/callee leaves", "drain/muted", "drain/closing", "kill/closing"}) {
		t.Run(name, func(t *testing.T) {
			inOffice(t, new(workload.Coverage), func(o *office) {
				fault, then, _ := strings.Cut(name, "/")
				o.caller.via = sip.TCP
				a, b := o.connect(o.caller, 0, outsideNumber, o.trunk)
				answered, talk := time.Now(), 5*time.Second
				time.Sleep(talk)
				if fault == "kill" { // some RTP reaches the new owner
					time.AfterFunc(400*time.Millisecond, a.loseBye)
				} else {
					a.loseBye()
				}
				a.closing.Store(then == "closing")
				o.injectSchedule(schedule(o.t, "0s "+fault+" n1 for 8s"))
				time.Sleep(time.Until(answered.Add(30 * time.Second))) // the address has returned
				switch then {
				case "times out":
					o.until("the callee gets a BYE", b.ended.Load)
				case "closing":
					if !b.ended.Load() {
						o.t.Error("the call has outlasted a rejected re-INVITE")
					}
				case "muted":
					talk = time.Since(answered)
					a.ask(sip.BYE)
				}
				b.ask(sip.BYE)
				o.wantDuration(talk)
			})
		})
	}
}

// TestLostByeWithoutMedia loses the BYE of a call in which nobody sends RTP, as with direct media or on hold.
func TestLostByeWithoutMedia(t *testing.T) {
	inOffice(t, new(workload.Coverage), func(o *office) {
		o.caller.via = sip.TCP
		a, b := o.connect(o.caller, 0, outsideNumber, o.trunk)
		time.Sleep(5 * time.Second)
		a.loseBye()
		b.quiet.Store(true)
		o.injectSchedule(schedule(o.t, "0s power n1 for 50s"))
		o.eventually("all addresses are home", atHome)
		o.wantDuration(5 * time.Second)
	})
}

// TestTakingTurnsAfterAMove checks that parties with silence suppression pay for their whole call.
func TestTakingTurnsAfterAMove(t *testing.T) {
	inOffice(t, new(workload.Coverage), func(o *office) {
		o.caller.via = sip.TCP
		a, b := o.connect(o.caller, 0, outsideNumber, o.trunk)
		answered := time.Now()
		time.Sleep(time.Second)
		b.quiet.Store(true)
		o.injectSchedule(schedule(o.t, "0s drain n1 for 8s"))
		time.Sleep(15 * time.Second)
		a.quiet.Store(true)
		b.quiet.Store(false)
		go b.speak()
		time.Sleep(10 * time.Second)
		b.ask(sip.BYE)
		o.wantDuration(time.Since(answered))
	})
}

// TestDetourMoves fails the address from which we register with a carrier, while another node has calls through it.
func TestDetourMoves(t *testing.T) {
	for _, move := range sweep([]string{members.MoveNetlink, members.MoveReinvite}) {
		t.Run(move, func(t *testing.T) {
			inOffice(t, new(workload.Coverage), func(o *office) {
				o.trunk.via = sip.TCP
				o.do(&fsm.Put{Record: &directory.RoutingGateway{
					ID: "out", Account: "telco", Prefixes: []string{"86"}, Login: directory.Login{User: "us", Register: true},
					Addrs: []core.Addr{{IP: carrier.As16(), Port: 5060}}, Via: "tcp",
				}})
				time.Sleep(3 * time.Second)
				registrant, other := o.at(o.trunk.received(sip.REGISTER)[0].Source.Addr.Addr()), 0
				if registrant == o.nodes[0] {
					other = 2
				}
				stays, callee := o.connect(o.caller, other, outsideNumber, o.trunk)
				left, leaver := o.connect(o.caller, other, outsideNumber, o.trunk)
				time.Sleep(5 * time.Second)
				leaver.loseBye()

				o.trunk.status.Store(180)
				faults := schedule(o.t, "1s power "+registrant.Host.Name()+" for 60s")
				healed := make(chan struct{})
				go func() { o.injectSchedule(faults); close(healed) }()
				time.AfterFunc(1100*time.Millisecond, func() { // the dead node gets the only copy of the response
					o.trunk.status.Store(486)
					(*o.trunk.respond.Load())(486, nil)
				})
				began := time.Now()
				if _, status := o.caller.call(other, outsideNumber); status != 486 || time.Since(began) > 8*time.Second {
					o.t.Errorf("the ringing call got %d after %v", status, time.Since(began))
				}
				o.talk("a call that outlasts the move", stays, callee)
				time.Sleep(25 * time.Second)
				o.until("the call whose BYE was lost ends", left.ended.Load)
				left.ask(sip.BYE)
				<-healed
				o.eventually("all addresses are home", atHome)
				o.wantDuration(5 * time.Second)
			}, func(o *node.Options) { setMove(o, move) })
		})
	}
}

// TestGivingUpDuringAMove checks that no callee rings for a caller that has given up while the address was on its way.
func TestGivingUpDuringAMove(t *testing.T) {
	inOffice(t, new(workload.Coverage), func(o *office) {
		d, statuses := o.caller, make(chan string, 8)
		send := func(id string, opts sip.Options) *sip.ClientTx {
			req, _ := sip.NewInvite(sip.InviteSpec{
				URI: "sip:" + outsideNumber + "@x", Dest: sip.Peer{Transport: sip.TCP, Addr: d.service(0)}, From: "<sip:4930123456@x>", To: "<sip:b@x>",
				CallID: id, FromTag: "a", Branch: sip.Branch(id), Contact: d.Contact("a", sip.TCP), MaxForwards: 70,
			})
			tx, _ := d.Endpoint.Request(req, opts, func(res *sip.Response, _ error) {
				if res != nil && res.Status >= 200 {
					d.x.recorder.Call(chaos.Call{ID: id, Node: d.service(0).String(), Status: res.Status})
					statuses <- fmt.Sprint(id, " ", res.Status)
				}
			})
			time.Sleep(time.Second)
			return tx
		}
		time.Sleep(10 * time.Second) // the addresses arrive
		o.trunk.status.Store(100)
		dialled := send("dialled", sip.Options{})
		o.drain("n1", true)
		time.Sleep(time.Second)
		dialled.Cancel()
		send("stale", sip.Options{})
		time.Sleep(3 * time.Second)
		send("canceled", sip.Options{})
		send("canceled", sip.Options{Restored: true}).Cancel() // does not wait for a provisional response
		time.Sleep(5 * time.Second)
		var got []string
		for len(statuses) > 0 {
			got = append(got, <-statuses)
		}
		if slices.Sort(got); !slices.Equal(got, []string{"canceled 487", "dialled 487", "stale 503"}) {
			o.t.Errorf("the caller got %q", got)
		}
		o.trunk.Stats().RequestsIn.Each(func(method sip.Method, n uint64) {
			if (method == sip.INVITE || method == sip.CANCEL) && n != 1 {
				o.t.Errorf("the carrier got %d of %s, want 1", n, method)
			}
		})
		o.drain("n1", false)
		time.Sleep(15 * time.Second)
	}, inCloud(addTakes(8*time.Second)))
}
