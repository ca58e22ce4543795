package sim_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"tandem/billing"
	"tandem/chaos"
	"tandem/chaos/workload"
	"tandem/cmd/tandem/lab/load"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/sip"
)

// fraudMethod is a way in which a caller and a callee try to be connected without paying.
type fraudMethod int

const (
	neverAcknowledge fraudMethod = iota
	callerIgnoresProbes
	calleeIgnoresProbes
	callerDeniesCall // responds to probes with 481
	calleeDeniesCall
	callerHangsUpAtOnce
	hangUpWithoutAck
	answerAfterCancel
	answerAfterTimeout // on each of two routes
	answerWithoutSDP
	tricks
)

// TestCheatSwarm mixes honest calls with the calls of a dishonest caller and callee, who use up the waiver budget. Even
// seeds add random faults. The checkers compare each charge with the time that the callee saw.
func TestCheatSwarm(t *testing.T) {
	swarm(t, 2, func(t *testing.T, seed uint64) { cheatDay(t, seed, new(workload.Coverage)) })
}

func cheatDay(t *testing.T, seed uint64, covered *workload.Coverage) {
	d := newDay(t, seed, wires[0].link)
	d.covered = covered
	d.provision(100 * billing.Unit)
	random := rand.New(rand.NewPCG(seed, 0))
	d.limits.WaiverBudget = billing.Amount(1+random.IntN(150)) * billing.Unit / 1000 // a second costs 0.001
	d.do(&core.SetParameter{Name: "BILLING_WAIVER_BUDGET", Value: d.limits.WaiverBudget.String()})
	d.do(&core.SetParameter{Name: "CALL_LIVENESS_CHECK", Value: "30"})
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	caller, callee := d.cheat(ctx, "10.0.2.41"), d.cheat(ctx, "10.0.2.42")
	d.do(&fsm.Put{Record: &directory.MappingGateway{ID: "cheat", Account: "acme", Addrs: []core.Prefix{{IP: caller.ip.As16(), Bits: 128}}}})
	for _, id := range []string{"accomplice", "second-accomplice"} {
		d.do(&fsm.Put{Record: &directory.RoutingGateway{
			ID: id, Account: "telco", Prefixes: []string{"869"}, Mode: directory.PrefixTerminate, Addrs: []core.Addr{{IP: callee.ip.As16(), Port: 5060}},
			Profile: directory.Profile{Progress: 2 * time.Second},
		}})
	}
	d.others = []backgroundTask{func(context.Context) {
		for _, n := range random.Perm(4 * int(tricks)) {
			time.Sleep(time.Second)
			caller.call(services[random.IntN(3)], fmt.Sprintf("869%07d%d", n, n%int(tricks)))
		}
	}}
	honest := load.CallersConfig{CPS: 0.5, Calls: 20, Talk: 3 * time.Second}
	if seed%2 == 0 {
		d.runRandom(randomFaults(15*time.Second), honest)
		return
	}
	if d.run(nil, honest); len(d.recorder.History().Legs) < honest.Calls+4*int(tricks) {
		t.Errorf("only %d legs were answered and hung up", len(d.recorder.History().Legs))
	}
}

// cheat is a dishonest SIP endpoint that sends no RTP. The last digit of the called number selects the trick.
type cheat struct {
	*sip.Endpoint
	x  *exchange
	ip netip.Addr

	mu      sync.Mutex     // guards the maps, whose keys are Call-IDs
	probed  map[string]int // the response to probes; 0: none
	ringing map[string]func()
	legs    map[string]chaos.Leg
}

func (x *exchange) cheat(ctx context.Context, ip string) *cheat {
	c := &cheat{x: x, ip: netip.MustParseAddr(ip), probed: map[string]int{}, ringing: map[string]func(){}, legs: map[string]chaos.Leg{}}
	conn, err := x.Net.Host(ip, c.ip).Start().ListenPacket(at(c.ip, 5060))
	if err == nil {
		c.Endpoint, err = sip.New(sip.Config{Packet: conn, Handler: c})
	}
	if err != nil {
		x.t.Fatal(err)
	}
	go c.Run(ctx)
	return c
}

func (c *cheat) sdp() []byte {
	return fmt.Appendf(nil, "v=0\r\no=- 1 1 IN IP4 %s\r\ns=-\r\nc=IN IP4 %[1]s\r\nt=0 0\r\nm=audio 4000 RTP/AVP 8\r\n", c.ip)
}

func fraudMethodOf(uri string) fraudMethod {
	return fraudMethod(uri[strings.IndexByte(uri, '@')-1] - '0')
}

// call places a call and plays the caller's part of its trick.
func (c *cheat) call(to netip.Addr, number string) {
	id, uri := c.NewIdentifier(), "sip:"+number+"@"+to.String()
	k := fraudMethodOf(uri)
	req, err := sip.NewInvite(sip.InviteSpec{
		URI: uri, Dest: sip.Peer{Addr: at(to, 5060)}, From: "<sip:" + number + "@x>", To: "<" + uri + ">", CallID: id, FromTag: "cheat",
		Branch: sip.Branch(id), Contact: c.Contact("cheat", sip.UDP), MaxForwards: 70, ContentType: "application/sdp", Body: c.sdp(),
	})
	if err != nil {
		c.x.t.Error(err)
		return
	}
	c.x.recorder.Cheat(id)
	c.mu.Lock()
	c.probed[id] = map[fraudMethod]int{callerDeniesCall: 481, calleeIgnoresProbes: 200, calleeDeniesCall: 200}[k]
	c.mu.Unlock()
	tx, err := c.Endpoint.Request(req, sip.Options{}, func(res *sip.Response, err error) {
		if err != nil || res.Status != 200 {
			return
		}
		dialog, _ := sip.NewClientDialog(req, res)
		if k != neverAcknowledge && k != hangUpWithoutAck {
			_ = c.Send(dialog.Ack())
		}
		if k >= callerHangsUpAtOnce {
			_, _ = c.Endpoint.Request(dialog.Request(sip.BYE), sip.Options{}, func(*sip.Response, error) {})
		}
	})
	if err == nil && k == answerAfterCancel {
		time.AfterFunc(500*time.Millisecond, func() { tx.Cancel() })
	}
}

func (c *cheat) Request(req *sip.Request, tx *sip.ServerTx) {
	c.mu.Lock()
	defer c.mu.Unlock()
	status, known := c.probed[req.CallID]
	switch {
	case tx == nil:
	case req.Method == sip.INVITE && req.ToTag == "":
		c.ring(req, tx)
	case req.Method == sip.BYE || !known:
		if l, up := c.legs[req.CallID]; up {
			l.Ended = time.Since(c.x.start)
			c.x.recorder.Leg(l)
			delete(c.legs, l.ID)
		}
		_ = tx.Respond(req.Response(200, ""))
	case status != 0:
		_ = tx.Respond(req.Response(status, ""))
	}
}

// ring plays the callee's part of a trick. The caller holds c.mu.
func (c *cheat) ring(req *sip.Request, tx *sip.ServerTx) {
	k, state, began := fraudMethodOf(req.URI), req.Invite("cheat"), time.Since(c.x.start)
	c.probed[req.CallID] = map[fraudMethod]int{calleeDeniesCall: 481, callerIgnoresProbes: 200, callerDeniesCall: 200}[k]
	answer := func() {
		res := state.Response(200)
		if res.Headers.Add("Contact", "<"+c.Contact("cheat", sip.UDP)+">"); k != answerWithoutSDP {
			res.SetBody("application/sdp", c.sdp())
		}
		if tx.Respond(res) == nil {
			c.legs[req.CallID] = chaos.Leg{ID: req.CallID, Began: began, Answered: time.Since(c.x.start)}
		}
	}
	progress := 180
	if k == answerAfterTimeout {
		progress = 100
	}
	if _ = tx.Respond(state.Response(progress)); k == answerAfterCancel || k == answerAfterTimeout {
		c.ringing[req.CallID] = answer
	} else {
		answer()
	}
}

func (c *cheat) Canceled(_ *sip.ServerTx, cancel *sip.Request) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if answer := c.ringing[cancel.CallID]; answer != nil {
		answer()
	}
}
func (c *cheat) AckTimeout(*sip.ServerTx)        {}
func (c *cheat) UnmatchedResponse(*sip.Response) {}
