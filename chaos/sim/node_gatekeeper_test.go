package sim_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"tandem/billing"
	"tandem/chaos"
	"tandem/chaos/sim"
	"tandem/chaos/workload"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/node"
	"tandem/node/data/cdr"
	"tandem/node/host/datadir"
	"tandem/node/host/vault"
	"tandem/sip/h323/h323test"
	"tandem/sip/h323/pdu"
	"tandem/sip/h323/ras"
)

// rasZone is a cluster with H.323 peers that use RAS.
type rasZone struct {
	*day
	ctx     context.Context
	running sync.WaitGroup
	vault   *vault.Vault
	placed  []*chaos.Call // the calls as their callers saw them
}

// rasPeer is a host that speaks RAS and answers H.323 calls.
type rasPeer struct {
	*ras.Conn
	z       *rasZone
	ip      netip.Addr
	process *sim.Process
	inbox   chan ras.Message // the messages that are not responses to Request
	calls   chan *h323test.Call
}

func inZone(t *testing.T, covered *workload.Coverage, test func(*rasZone)) {
	synctest.Test(t, func(t *testing.T) {
		z := &rasZone{day: newDay(t, 1, wires[0].link)}
		z.covered = covered
		z.limits.Refusals = []int{503} // each test checks which of its calls are answered
		z.unwatched.Store(true)
		z.provision(100 * billing.Unit)
		z.vault, _ = vault.New(datadir.Derive([]byte(clusterSecret), "passwords towards gateways"))
		ctx, stop := context.WithCancel(t.Context())
		z.ctx = ctx
		defer func() {
			z.settle()
			stop()
			z.running.Wait()
			z.recordCalls()
			z.replay()
			z.finish()
		}()
		test(z)
	})
}

// recordCalls gives the calls to the checkers. An H.323 caller does not see the Call-ID, so it is taken from the CDR.
func (z *rasZone) recordCalls() {
	n := z.nodes[0].running()
	var count uint64
	n.View(func(s *fsm.State) { count = s.Counts().CDRs })
	cdrs, _, err := n.CDRs().Range(context.Background(), cdr.Span{First: 1, Last: count}, cdr.Span{First: 1}, 1<<20)
	if err != nil {
		z.t.Error(err)
	}
	for _, c := range z.placed {
		for _, written := range cdrs {
			if written.Callee == c.Callee {
				c.ID = cmp.Or(written.SIPCallIDA, c.ID)
			}
		}
		if z.recorder.Call(*c); c.Answered != 0 {
			z.recorder.Leg(chaos.Leg{ID: c.ID, Callee: c.Callee, Began: c.Began, Answered: c.Answered, Ended: c.Ended})
		}
	}
}

func (z *rasZone) peer(ip string) *rasPeer {
	const queue = 1000 // more than any test sends
	p := &rasPeer{z: z, ip: netip.MustParseAddr(ip), inbox: make(chan ras.Message, queue), calls: make(chan *h323test.Call, queue)}
	p.process = z.Net.Host(ip, p.ip).Start()
	socket, err := p.process.ListenPacket(at(p.ip, ras.Port))
	port, err2 := p.process.Listen(at(p.ip, 1730))
	if err = errors.Join(err, err2); err != nil {
		z.t.Fatal(err)
	}
	context.AfterFunc(z.ctx, func() { _ = errors.Join(socket.Close(), port.Close()) })
	p.Conn = ras.NewConn(ras.Config{
		Socket: socket, Stats: new(ras.Stats), Gate: func(netip.AddrPort) bool { return true }, Handle: func(m ras.Message) { p.inbox <- m },
	})
	z.running.Go(func() { _ = p.Serve() })
	z.running.Go(func() {
		for conn, err := port.Accept(); err == nil; conn, err = port.Accept() {
			p.calls <- h323test.Accept(conn, h323test.Device{RTP: at(p.ip, 40000)})
		}
	})
	return p
}

// exchange sends a datagram to a service address, and returns the response or nil.
func (p *rasPeer) exchange(service int, datagram []byte) *ras.Message {
	p.Send(at(services[service], ras.Port), datagram)
	select {
	case m := <-p.inbox:
		return &m
	case <-time.After(time.Second):
		return nil
	}
}

// expect checks the kind of the response, followed by the reason if it is a rejection.
func (p *rasPeer) expect(what string, service int, datagram []byte, want string) {
	p.z.t.Helper()
	got := "nothing"
	if m := p.exchange(service, datagram); m != nil {
		got = m.Kind.String() + " " + m.Reason
		if m.Kind == pdu.GCF || m.Reason != "" && m.Tokens == nil {
			if len(m.Raw) > 2*len(datagram) {
				p.z.t.Errorf("%s: a request of %d bytes gets %d bytes", what, len(datagram), len(m.Raw))
			}
		}
	}
	if got != want && got != want+" " {
		p.z.t.Errorf("%s: got %s, want %s", what, got, want)
	}
}

// request returns a request of the gateway gw1.
func (p *rasPeer) request(kind pdu.RASKind, password string, age time.Duration, methods ...pdu.Method) []byte {
	r := pdu.RAS{Kind: kind, Sequence: 1, Aliases: []string{"gw1"}, Address: at(p.ip, ras.Port), Signalling: []netip.AddrPort{at(p.ip, 1730)}}
	if kind != pdu.RRQ {
		r.Endpoint = "gw1"
	}
	datagram, err := ras.Signer{Methods: methods, Sender: "gw1", Password: password}.Encode(r, time.Now().Add(-age))
	if err != nil {
		p.z.t.Fatal(err)
	}
	return datagram
}

// call places a call through a service address to the callee. Once both talk, it returns the Setup that the callee got
// and a function that hangs up.
func (p *rasPeer) call(service int, callee *rasPeer) (setup *pdu.Message, hangUp func(), err error) {
	z := p.z
	ctx, cancel := context.WithTimeout(z.ctx, 10*time.Second)
	defer cancel()
	conn, err := p.process.DialFrom(ctx, p.ip, at(services[service], 1720))
	if err != nil {
		return nil, nil, err
	}
	number := fmt.Sprintf("8699%06d", len(z.placed))
	seen := &chaos.Call{ID: number, Callee: number, Status: 503, Began: time.Since(z.start), Heard: time.Since(z.start)}
	z.placed = append(z.placed, seen)
	a := h323test.Place(conn, h323test.Device{RTP: at(p.ip, 40002)}, "442079460001", number)
	context.AfterFunc(z.ctx, a.Close)
	var b *h323test.Call
	select {
	case b = <-callee.calls:
		context.AfterFunc(z.ctx, b.Close)
	case <-ctx.Done():
		return nil, nil, errors.New("the callee got no call")
	}
	if _, err = b.Await(ctx, func(s h323test.Status) bool { return s.Setup != nil }); err != nil {
		return nil, nil, err
	}
	b.Answer()
	_, err = a.Await(ctx, h323test.Status.Talking)
	seen.Status, seen.Answered = 200, time.Since(z.start)
	time.Sleep(time.Second)
	return b.Status().Setup, func() {
		if a.Status().Released || b.Status().Released {
			z.t.Errorf("the call to %s has dropped", number)
		}
		now := time.Since(z.start)
		seen.Ended, seen.Released, seen.Heard = now, now+time.Second/10, now
		a.Release(16)
		time.Sleep(time.Second)
	}, err
}

// talk checks whether a call through a service address reaches the callee, and ends it.
func (p *rasPeer) talk(what string, service int, callee *rasPeer, want bool) {
	p.z.t.Helper()
	_, hangUp, err := p.call(service, callee)
	if (err == nil) != want {
		p.z.t.Errorf("%s: the call's error is %v", what, err)
	}
	if hangUp != nil {
		hangUp()
	}
}

// addDynamic adds a mapping and a routing gateway that register together as gw1.
func (z *rasZone) addDynamic() {
	z.do(&fsm.Put{Record: &directory.MappingGateway{
		ID: "gw-in", Account: "acme", Protocol: directory.H323,
		Access: directory.Access{User: "gw1", Digests: directory.Digests{Password: z.vault.Seal("customer gw-in", "secret")}},
	}})
	z.do(&fsm.Put{Record: &directory.RoutingGateway{
		ID: "gw-out", Account: "telco", Protocol: directory.H323, Prefixes: []string{"8699"}, Mode: directory.PrefixTerminate, NoCheck: true,
		Login: directory.Login{Dynamic: true, User: "gw1", Password: z.vault.Seal("gw-out", "secret")},
	}})
	time.Sleep(time.Second)
}

// registerOnce is the shortest scenario in which a gateway registers.
func (z *rasZone) registerOnce() {
	z.addDynamic()
	p := z.peer("10.0.3.1")
	p.expect("a registration", 0, p.request(pdu.RRQ, "secret", 0, pdu.HMAC), "RCF")
}

// A gateway registers at one node, and then sends and receives calls through every node, also after that node has died.
func TestGatekeeperFailover(t *testing.T) {
	inZone(t, new(workload.Coverage), func(z *rasZone) {
		p := z.peer("10.0.3.1")
		p.expect("before any gateway needs RAS", 0, p.request(pdu.GRQ, "", 0), "nothing")
		z.addDynamic()
		p.talk("before the registration", 1, p, false)
		e := ras.NewEndpoint(p.Conn, ras.Login{
			Gatekeeper: at(services[0], ras.Port), Alias: "gw1", Password: "secret", Lifetime: 20 * time.Second,
			Address: at(p.ip, ras.Port), Signalling: []netip.AddrPort{netip.MustParseAddrPort("192.168.0.2:1730")}, // behind NAT
		})
		ctx, vanish := context.WithCancel(z.ctx)
		z.running.Go(func() {
			e.Run(ctx, func(err error) {
				if err != nil {
					t.Errorf("registration: %v", err)
				}
			})
		})
		admit := func() {
			if got, err := e.Admit(ctx, ras.Call{Called: "8699000001"}); err != nil || got.To != at(services[0], 1720) {
				t.Errorf("admission: %+v, %v", got, err)
			}
		}
		admit()
		p.talk("through the gatekeeper's node", 0, p, true)
		p.talk("through another node", 1, p, true)
		z.nodes[0].Kill()
		time.Sleep(45 * time.Second) // longer than the registration lasts without a renewal
		admit()
		p.talk("after the failover", 0, p, true)
		if err := e.Disengage(ctx, ras.Call{}); err != nil {
			t.Errorf("disengage: %v", err)
		}
		z.nodes[0].Start()
		vanish()
		time.Sleep(40 * time.Second)
		p.talk("after the registration has expired", 2, p, false)
	})
}

func TestGatekeeperAuthenticates(t *testing.T) {
	inZone(t, new(workload.Coverage), func(z *rasZone) {
		z.addDynamic()
		p, thief := z.peer("10.0.3.1"), z.peer("10.0.3.2")
		p.expect("discovery", 0, p.request(pdu.GRQ, "", 0), "GCF")
		p.expect("no token", 0, p.request(pdu.RRQ, "", 0), "RRJ securityDenial")
		p.expect("a call without a registration", 0, p.request(pdu.ARQ, "", 0), "ARJ callerNotRegistered")
		p.expect("garbage", 0, []byte("\x0e\xff"), "nothing")
		for _, method := range []pdu.Method{pdu.HMAC, pdu.CAT, pdu.SimpleMD5} {
			p.expect("a wrong password", 0, p.request(pdu.RRQ, "guess", 0, method), "RRJ securityDenial")
			p.expect("an old token", 0, p.request(pdu.RRQ, "secret", ras.Window+2*time.Second, method), "RRJ securityDenial")
			rrq := p.request(pdu.RRQ, "secret", 0, method)
			p.expect("the password", 0, rrq, "RCF")
			p.expect("a repetition", 1, rrq, "RCF")
			thief.expect("a replay", 2, rrq, "RRJ securityDenial")
			time.Sleep(2 * time.Second)
			if p.expect("a call", 0, p.request(pdu.ARQ, "secret", 0, method), "ACF"); method != pdu.HMAC {
				copied := thief.request(pdu.RRQ, "secret", 0, method) // has the same token as the ARQ
				time.Sleep(100 * time.Millisecond)
				thief.expect("the token of a call", 2, copied, "RRJ securityDenial")
			}
			thief.expect("a call of another host", 0, thief.request(pdu.ARQ, "", 0), "ARJ callerNotRegistered")
			p.expect("more bandwidth", 0, p.request(pdu.BRQ, "", 0), "BCF")
			p.expect("leaving without the password", 0, p.request(pdu.URQ, "", 0), "URJ notCurrentlyRegistered")
			p.expect("leaving", 0, p.request(pdu.URQ, "secret", 0, method), "UCF")
			p.expect("a replay after leaving", 0, rrq, "RRJ securityDenial")
		}

		// Guessing leads to a ban, and a flood gets at most 100 answers per second after its first burst.
		guesser := z.peer("10.0.3.3")
		for range 10 {
			guesser.exchange(0, guesser.request(pdu.RRQ, "guess", 0, pdu.CAT))
		}
		time.Sleep(2 * time.Second)
		guesser.expect("the right guess during a ban", 1, guesser.request(pdu.RRQ, "secret", 0, pdu.CAT), "RRJ securityDenial")
		for range 500 {
			guesser.Send(at(services[2], ras.Port), guesser.request(pdu.GRQ, "", 0))
		}
		if time.Sleep(time.Second); len(guesser.inbox) == 0 || len(guesser.inbox) > 210 {
			t.Errorf("a flood gets %d answers", len(guesser.inbox))
		}

		// A gateway without a password may register only from its networks, and other sources then get no answer.
		z.do(&fsm.Delete{Entity: core.SubjectMapping, ID: "gw-in"})
		z.do(&fsm.Delete{Entity: core.SubjectRouting, ID: "gw-out"})
		z.do(&fsm.Put{Record: &directory.MappingGateway{
			ID: "by-address", Account: "acme", Protocol: directory.H323,
			Access: directory.Access{User: "another-name"}, Addrs: []core.Prefix{{IP: p.ip.As16(), Bits: 128}},
		}})
		time.Sleep(2 * time.Second)
		thief.expect("another address", 0, thief.request(pdu.RRQ, "", 0), "nothing")
		p.expect("the gateway's address", 0, p.request(pdu.RRQ, "", 0), "RCF")
	})
}

// carrierGatekeeper is a carrier's gatekeeper that admits calls to another host.
type carrierGatekeeper struct {
	mu     sync.Mutex // guards the fields below
	seen   []ras.Message
	refuse bool
}

func (g *carrierGatekeeper) serve(p *rasPeer, to netip.AddrPort) {
	for {
		select {
		case <-p.z.ctx.Done():
			return
		case m := <-p.inbox:
			g.mu.Lock()
			g.seen = append(g.seen, m)
			r := pdu.RAS{Kind: m.Kind + 1, Sequence: m.Sequence, Endpoint: "e1", Address: at(p.ip, ras.Port), Destination: to, Lifetime: 60}
			if r.Methods = []pdu.Method{pdu.SimpleMD5}; m.Kind != pdu.GRQ && m.Kind != pdu.IRR && (g.refuse || !m.Verify("secret")) {
				r.Kind, r.Reason = m.Kind+2, "securityDenial"
			}
			g.mu.Unlock()
			if datagram, err := r.Encode(); err == nil && m.Kind != pdu.IRR {
				p.Send(m.From, datagram)
			}
		}
	}
}

// take returns and forgets the messages of one kind.
func (g *carrierGatekeeper) take(kind pdu.RASKind) (taken []ras.Message) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.seen = slices.DeleteFunc(g.seen, func(m ras.Message) bool {
		if m.Kind == kind {
			taken = append(taken, m)
		}
		return m.Kind == kind
	})
	return taken
}

// One node registers with a carrier's gatekeeper, and the calls of all nodes are admitted through that registration.
func TestCarrierGatekeeperFailover(t *testing.T) {
	inZone(t, new(workload.Coverage), func(z *rasZone) {
		caller, keeper, callee := z.peer("10.0.3.1"), z.peer("10.0.3.2"), z.peer("10.0.3.3")
		var g carrierGatekeeper
		z.running.Go(func() { g.serve(keeper, at(callee.ip, 1730)) })
		z.do(&fsm.Put{Record: &directory.MappingGateway{
			ID: "in-h323", Account: "acme", Protocol: directory.H323, Addrs: []core.Prefix{{IP: caller.ip.As16(), Bits: 128}},
		}})
		out := directory.RoutingGateway{
			ID: "zone", Account: "telco", Protocol: directory.H323, Prefixes: []string{"8699"}, Mode: directory.PrefixTerminate,
			Addrs: []core.Addr{{IP: keeper.ip.As16(), Port: 1720}},
			Login: directory.Login{Register: true, User: "us", Password: z.vault.Seal("zone", "secret")},
		}
		z.do(&fsm.Put{Record: &out})
		var status directory.Registration
		await := func(want uint16) {
			z.eventually("the registration's status", func(n *node.Node) bool {
				n.View(func(s *fsm.State) { status = s.Directory.FindRoutingGateway("zone").Registration })
				return status.Status == want
			})
		}
		await(200)
		home := slices.Index(services, netip.MustParseAddr(status.ServiceAddr))
		count := func(what string, kind pdu.RASKind, want int) {
			t.Helper()
			taken := g.take(kind)
			if len(taken) != want || slices.ContainsFunc(taken, func(m ras.Message) bool { return m.From.Addr() != services[home] }) {
				t.Errorf("%s: %d of %v, want %d from %v", what, len(taken), kind, want, services[home])
			}
		}
		for service := range z.nodes {
			caller.talk("through each node", service, callee, true)
		}
		count("three calls", pdu.ARQ, 3)
		count("three calls", pdu.DRQ, 3)

		// A call that survives the death of the registering node is reported to the gatekeeper when it ends.
		setup, hangUp, err := caller.call(home, callee)
		if err != nil {
			t.Fatal(err)
		}
		z.nodes[home].Kill()
		time.Sleep(10 * time.Second)
		irq, _ := (&pdu.RAS{Kind: pdu.IRQ, Sequence: 9, Reference: 5}).Encode()
		keeper.Send(at(services[home], ras.Port), irq)
		caller.talk("after the failover", (home+1)%3, callee, true)
		if slices.ContainsFunc(g.take(pdu.DRQ), func(m ras.Message) bool { return m.CallID == setup.CallID }) {
			t.Error("the call that has moved is reported before its end")
		}
		count("a question", pdu.IRR, 1)
		hangUp()
		if drq := g.take(pdu.DRQ); len(drq) != 1 || drq[0].CallID != setup.CallID {
			t.Errorf("the call that has moved is reported as %+v", drq)
		}
		z.nodes[home].Start()
		z.settle()
		time.Sleep(15 * time.Second)
		count("a failover and the return", pdu.URQ, 0)

		out.Disabled = true
		z.do(&fsm.Put{Record: &out})
		time.Sleep(2 * time.Second)
		count("a disabled gateway", pdu.URQ, 1)
		g.mu.Lock()
		g.refuse = true
		g.mu.Unlock()
		out.Disabled = false
		z.do(&fsm.Put{Record: &out})
		if await(403); status.Reason != "securityDenial" {
			t.Errorf("the status is %+v", status)
		}
		caller.talk("without a registration", home, callee, false)
	})
}
