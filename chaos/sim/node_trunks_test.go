package sim_test

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"tandem/billing"
	"tandem/chaos"
	"tandem/chaos/sim"
	"tandem/cmd/tandem/lab/load"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/node/data/cdr"
	"tandem/sip/h323/h323test"
	"tandem/sip/h323/pdu"
)

// This file provides a customer and a carrier that speak both SIP and H.323.

// style is the way in which one side of a call signals.
type style int

const (
	bySIP        style = iota
	fastStart          // H.323 with Fast Connect and tunnelled H.245
	slowStart          // H.323 with tunnelled H.245
	separateH245       // H.323 with H.245 on its own connection
	reconnecting       // a caller like separateH245 that can replace its H.245 connection
)

func (s style) String() string {
	return [...]string{"SIP", "fast", "slow", "separate", "reconnecting"}[s]
}

// The times of a call between the trunks.
const (
	trunkRing = 300 * time.Millisecond
	trunkTalk = 5 * time.Second // longer than a takeover and a new negotiation of the channels
	trunkWait = 2 * time.Minute // how long a party waits for the other party to hang up
)

// trunkCall is one call between the trunks. The fields after observe hold its result, and trunks.mu guards them.
type trunkCall struct {
	from, to      style
	calleeHangsUp bool
	longer        time.Duration                // is added to trunkTalk
	moving        time.Duration                // how much a slow address move prolongs the outage after a node failure
	name          string                       // describes the call in errors
	observe       func(sent bool, what string) // sees each H.323 message of the call; may be nil

	number  string
	target  netip.Addr
	struck  time.Duration // the time of a fault that was aimed at this call; 0 if there was none
	caller  party
	callees []party // more than one if the number was dialled again
}

func (c *trunkCall) talk() time.Duration { return trunkTalk + c.longer + c.moving }

// party is what one side has seen of a call. Its times count from the start of the run, and 0 means never.
type party struct {
	began, proceeding, answered, ended time.Duration
	heard                              time.Duration // when the last RTP packet arrived; only for H.323
}

// trunks runs the customer and the carrier.
type trunks struct {
	*day
	customer, carrier *sim.Process
	stop              func()
	running           sync.WaitGroup
	ports             atomic.Uint32 // counts the UDP ports that were handed out

	mu    sync.Mutex // guards calls
	calls []*trunkCall
}

func (d *day) now() time.Duration { return time.Since(d.start) }

// openTrunks provisions a gateway for each style, and starts the carrier.
func (d *day) openTrunks() *trunks {
	ctx, stop := context.WithCancel(context.Background())
	k := &trunks{day: d, customer: d.Net.Host("customer", customer).Start(), carrier: d.Net.Host("carrier", carrier).Start(), stop: stop}
	d.unwatched.Store(true)
	d.limits.Refusals = []int{noConnection}
	d.provision(1000 * billing.Unit)
	d.do(&fsm.Put{Record: &directory.MappingGateway{
		ID: "in-h323", Account: "acme", Protocol: directory.H323, Addrs: []core.Prefix{{IP: customer.As16(), Bits: 128}},
	}})
	d.do(&fsm.Put{Record: &directory.RoutingGateway{
		ID: "out", Account: "telco", Prefixes: []string{"860"}, Addrs: []core.Addr{{IP: carrier.As16(), Port: 5060}},
	}})
	for _, s := range []style{fastStart, slowStart, separateH245} {
		port := 1720 + uint16(s)
		d.do(&fsm.Put{Record: &directory.RoutingGateway{
			ID: s.String(), Account: "telco", Protocol: directory.H323, Prefixes: []string{fmt.Sprintf("86%d", s)}, NoCheck: true,
			Addrs: []core.Addr{{IP: carrier.As16(), Port: port}},
		}})
		l, err := k.carrier.Listen(at(carrier, port))
		if err != nil {
			d.t.Fatal(err)
		}
		context.AfterFunc(ctx, func() { l.Close() })
		k.running.Go(func() {
			for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
				k.running.Go(func() { k.answer(conn, s) })
			}
		})
	}
	k.answerSIP(ctx)
	time.Sleep(time.Second) // the nodes open their H.323 ports
	return k
}

// find returns the call to a number.
func (k *trunks) find(number string) *trunkCall {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.calls[slices.IndexFunc(k.calls, func(c *trunkCall) bool { return c.number == number })]
}

func (k *trunks) calleeEnded(number string, p party) {
	c := k.find(number)
	k.mu.Lock()
	defer k.mu.Unlock()
	c.callees = append(c.callees, p)
}

func (k *trunks) since(t time.Time) time.Duration {
	if t.IsZero() {
		return 0
	}
	return t.Sub(k.start)
}

func (k *trunks) answerSIP(ctx context.Context) {
	phone, err := load.NewCarrier(load.CarrierConfig{
		Listen: k.carrier.ListenPacket, Addr: at(carrier, 5060), Ring: trunkRing, RTP: true,
		Talk: func(number string) time.Duration {
			if c := k.find(number); c.calleeHangsUp {
				return c.talk()
			}
			return 0
		},
		OnEnd: func(o load.LegOutcome) {
			k.calleeEnded(o.Callee, party{began: k.since(o.Start), answered: k.since(o.Answered), ended: k.since(o.Finished)})
		},
	})
	if err != nil {
		k.t.Fatal(err)
	}
	k.running.Go(func() {
		if err := phone.Run(ctx); err != nil {
			k.t.Errorf("carrier: %v", err)
		}
	})
}

// place makes a call through a service address, and returns when it has ended for the caller.
func (k *trunks) place(c *trunkCall, target netip.Addr) {
	k.mu.Lock()
	c.number, c.target = fmt.Sprintf("86%d%07d", c.to, len(k.calls)), target
	k.calls = append(k.calls, c)
	k.mu.Unlock()
	dial := k.dialH323
	if c.from == bySIP {
		dial = k.dialSIP
	}
	p := dial(c)
	k.mu.Lock()
	defer k.mu.Unlock()
	c.caller = p
}

func (k *trunks) dialSIP(c *trunkCall) (p party) {
	cfg := load.CallersConfig{
		Listen: k.customer.ListenPacket, Addr: at(customer, k.port()), Targets: []netip.AddrPort{at(c.target, 5060)},
		CPS: 100, Calls: 1, Talk: c.talk(), Drain: trunkWait, RTP: true, Callee: func(int) string { return c.number },
		OnEnd: func(o load.Outcome) {
			if p = (party{began: k.since(o.Start), ended: k.now()}); o.Answered() {
				p.answered = p.began + o.Setup
			}
		},
	}
	if c.calleeHangsUp {
		cfg.Talk = trunkWait
	}
	phone, err := load.NewCallers(cfg)
	if err == nil {
		_, err = phone.Run(context.Background())
	}
	if err != nil {
		k.t.Errorf("%s: %v", c.name, err)
	}
	return p
}

// port returns an unused even UDP port.
func (k *trunks) port() uint16 { return 10000 + 2*uint16(k.ports.Add(1)) }

// device returns an H.323 device of the given style, and its RTP socket.
func (k *trunks) device(r *sim.Process, s style) (h323test.Device, net.PacketConn) {
	d := h323test.Device{
		RTP: at(r.Host().Addr(), k.port()), SlowStart: s != fastStart, NoTunnelling: s >= separateH245, Reconnects: s == reconnecting,
		Dial:   func(to netip.AddrPort) (net.Conn, error) { return r.Dial(context.Background(), to) },
		Listen: func() (net.Listener, error) { return r.Listen(at(r.Host().Addr(), 0)) },
	}
	rtp, err := r.ListenPacket(d.RTP)
	if err != nil {
		panic(err) // the port is unused
	}
	return d, rtp
}

func (k *trunks) dialH323(c *trunkCall) party {
	p := party{began: k.now()}
	ctx, cancel := context.WithTimeout(context.Background(), 4*time.Second)
	defer cancel()
	conn, err := k.customer.Dial(ctx, at(c.target, 1720))
	if err != nil {
		p.ended = k.now()
		return p
	}
	device, rtp := k.device(k.customer, c.from)
	device.Observe = c.observe
	k.converse(h323test.Place(conn, device, "442079460001", c.number), rtp, &p, c.talk(), !c.calleeHangsUp)
	return p
}

// answer serves one connection to the carrier.
func (k *trunks) answer(conn net.Conn, s style) {
	var known atomic.Pointer[trunkCall]
	device, rtp := k.device(k.carrier, s)
	device.Observe = func(sent bool, what string) {
		c := known.Load()
		if c == nil { // the number is not known yet; a test that observes calls places only one at a time
			k.mu.Lock()
			c = k.calls[len(k.calls)-1]
			k.mu.Unlock()
		}
		if c.observe != nil {
			c.observe(sent, what)
		}
	}
	p, call := party{began: k.now()}, h323test.Accept(conn, device)
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	status, err := call.Await(ctx, func(s h323test.Status) bool { return s.Setup != nil })
	if err != nil {
		call.Close()
		rtp.Close()
		return
	}
	c := k.find(status.Setup.Called.Digits)
	known.Store(c)
	call.Alert(false)
	time.Sleep(trunkRing)
	call.Answer()
	k.converse(call, rtp, &p, c.talk(), c.calleeHangsUp)
	k.calleeEnded(c.number, p)
}

// converse follows an H.323 call to its end, and exchanges RTP meanwhile.
func (k *trunks) converse(call *h323test.Call, rtp net.PacketConn, p *party, talk time.Duration, hangsUp bool) {
	var voice sync.WaitGroup
	defer voice.Wait()
	defer rtp.Close()
	defer call.Close()
	voice.Go(func() { sendVoice(call, rtp) })
	voice.Go(func() {
		for b := make([]byte, 1500); ; p.heard = k.now() {
			if _, _, err := rtp.ReadFrom(b); err != nil {
				return
			}
		}
	})
	await := func(d time.Duration, fulfils func(h323test.Status) bool) time.Duration {
		ctx, cancel := context.WithTimeout(context.Background(), d)
		defer cancel()
		if _, err := call.Await(ctx, fulfils); err != nil {
			return 0
		}
		return k.now()
	}
	p.proceeding = await(trunkWait, func(s h323test.Status) bool { return s.Proceeding || s.Connected })
	p.answered = await(trunkWait, func(s h323test.Status) bool { return s.Connected })
	if hangsUp && await(talk, h323test.Status.Ended) == 0 {
		call.Release(16)
	}
	p.ended = await(trunkWait, h323test.Status.Ended)
}

// sendVoice sends ten RTP packets per second while the call has a channel, until the call ends.
func sendVoice(call *h323test.Call, rtp net.PacketConn) {
	packet := make([]byte, 12+160)
	for n, s := uint16(0), call.Status(); !s.Released; n, s = n+1, call.Status() {
		if s.Sending != pdu.UnknownCodec {
			packet[0], packet[1], packet[11] = 0x80, map[pdu.Codec]byte{pdu.PCMU: 0, pdu.PCMA: 8}[s.Sending], 1
			binary.BigEndian.PutUint16(packet[2:], n)
			binary.BigEndian.PutUint32(packet[4:], uint32(n)*800)
			_, _ = rtp.WriteTo(packet, net.UDPAddrFromAddrPort(s.SendTo)) // fails if the call has just ended
		}
		time.Sleep(100 * time.Millisecond)
	}
}

// talker returns the callee that was the last to answer, or the zero value.
func (c *trunkCall) talker() (p party) {
	for _, callee := range c.callees {
		if callee.answered > p.answered {
			p = callee
		}
	}
	return p
}

// hangUp returns when one party has hung up. It returns 0 if neither has, so that the switch has dropped the call.
func (c *trunkCall) hangUp() time.Duration {
	p := c.caller
	if c.calleeHangsUp {
		p = c.talker()
	}
	if p.answered == 0 || p.ended < p.answered+c.talk() {
		return 0
	}
	return p.answered + c.talk()
}

// noConnection is the status that stands for an H.323 call whose connection failed before the first response. That also
// happens without a fault, while an address moves.
const noConnection = 408

// close waits for the end of all calls, gives them to the checkers, and stops the cluster.
func (k *trunks) close() {
	k.settle()
	time.Sleep(33 * time.Second) // a lost BYE is retransmitted for 32 s
	k.stop()
	k.running.Wait()
	n := k.nodes[0].running()
	var count uint64
	n.View(func(s *fsm.State) { count = s.Counts().CDRs })
	cdrs, _, err := n.CDRs().Range(context.Background(), cdr.Span{First: 1, Last: count}, cdr.Span{First: 1}, 1<<20)
	if err != nil {
		k.t.Error(err)
	}
	ids := map[string]string{} // an H.323 caller does not see the Call-ID
	for _, c := range cdrs {
		ids[c.Callee] = c.SIPCallIDA
	}
	for _, c := range k.calls {
		seen := chaos.Call{
			ID: cmp.Or(ids[c.number], c.number), Node: at(c.target, 5060).String(), Callee: c.number, Status: 503,
			Began: c.caller.began, Answered: c.caller.answered, Heard: c.caller.ended,
		}
		if c.from != bySIP && c.caller.proceeding == 0 {
			seen.Status = noConnection
		}
		if seen.Answered != 0 {
			seen.Status, seen.Ended, seen.Cut = 200, c.hangUp(), c.hangUp() == 0
			seen.Released = max(c.caller.ended, c.talker().ended)
			if seen.Ended != 0 && c.struck >= seen.Ended { // a Release Complete that a dead host has taken is not repeated
				seen.Released = max(seen.Released, c.struck+recovery)
			}
		}
		if c.lostH245() { // a call without voice has no exact duration
			seen.Ended = 0
		}
		k.recorder.Call(seen)
		for _, p := range c.callees {
			k.recorder.Leg(chaos.Leg{ID: c.name, Callee: c.number, Began: p.began, Answered: p.answered, Ended: p.ended})
		}
	}
	k.finish()
}
