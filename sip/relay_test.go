package sip_test

import (
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tandem/sip"
)

// TestRelay checks a call that is served at one address while the phone's flow is at another. The whole dialog passes
// through the flow's address in both directions, over UDP through a NAT and over the phone's connection.
func TestRelay(t *testing.T) {
	for _, transport := range []sip.Transport{sip.UDP, sip.TCP} {
		t.Run(transport.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { relayCall(t, transport) })
		})
	}
}

// relaying makes an endpoint a member of a cluster at 10.0.0.0/24.
func relaying(c *sip.Config) {
	c.Relay = sip.Relay{Key: []byte("0123456789abcdef"), Ours: netip.MustParsePrefix("10.0.0.0/24").Contains}
}

func relayCall(t *testing.T, transport sip.Transport) {
	n := newNetwork()
	call, edge, phone := n.start(t, "10.0.0.1:5060", relaying), n.start(t, "10.0.0.2:5060", relaying), n.start(t, "192.0.2.5:5060")
	var flow *sip.Request
	edge.request = func(req *sip.Request, tx *sip.ServerTx) {
		if flow = req; tx != nil {
			tx.Respond(req.Response(200, "edge"))
		}
	}
	var there sip.Dialog
	phone.request = func(req *sip.Request, tx *sip.ServerTx) {
		switch req.Method {
		case sip.INVITE:
			var ok *sip.Response
			ok, there = answer(t, phone, req.Invite("phone"))
			tx.Respond(ok)
		case sip.INFO:
			tx.Respond(req.Response(200, ""))
		}
	}
	ended := 0
	call.request = func(req *sip.Request, tx *sip.ServerTx) {
		if req.Method == sip.BYE && req.Source.Addr.Addr() == edge.addr.Addr() {
			ended++
			tx.Respond(req.Response(200, ""))
		}
	}
	register := &sip.Request{
		Method: sip.REGISTER, URI: "sip:10.0.0.2", Dest: sip.Peer{Transport: transport, Addr: edge.addr}, MaxForwards: 70,
		From: "<sip:1@x>;tag=a", FromTag: "a", To: "<sip:1@x>", CallID: "register", CSeq: 1,
	}
	if _, err := phone.Endpoint.Request(register, sip.Options{}, nil); err != nil {
		t.Fatal(err)
	}
	pause(time.Second)

	req := invite(t, call, phone, "through")
	route, first := call.Through(edge.addr.Addr(), flow.Source, flow.Conn)
	req.Dest = first
	req.Headers.Add("Route", route)
	var got outcome
	var here sip.Dialog
	_, err := call.Endpoint.Request(req, sip.Options{}, func(res *sip.Response, err error) {
		if got.on(res, err); err == nil && res.Status == 200 {
			here, _ = sip.NewClientDialog(req, res)
			call.Send(here.Ack())
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	pause(time.Second)
	got.want(t, 200)
	if phone.events() != "INVITE ACK" || edge.events() != "REGISTER" {
		t.Fatalf("phone saw %q, the edge itself %q", phone.events(), edge.events())
	}
	var info, bye outcome
	if _, err := call.Endpoint.Request(here.Request(sip.INFO), sip.Options{}, info.on); err != nil {
		t.Fatal(err)
	}
	pause(time.Second)
	info.want(t, 200)
	if _, err := phone.Endpoint.Request(there.Request(sip.BYE), sip.Options{}, bye.on); err != nil {
		t.Fatal(err)
	}
	pause(time.Second)
	bye.want(t, 200)
	if ended != 1 {
		t.Errorf("%d BYEs by way of the edge", ended)
	}
}

// TestNoRelay checks that a phone can send through the edge only to our own endpoints, that a forged flow token is
// ignored, and that a closed connection is reported to the sender.
func TestNoRelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork()
		call, edge, unknown := n.start(t, "10.0.0.1:5060", relaying), n.start(t, "10.0.0.2:5060", relaying), n.start(t, "192.0.2.5:5060")
		victim := n.start(t, "192.0.2.6:5060")
		try := func(from, to *agent, route string) *outcome {
			t.Helper()
			req := invite(t, from, to, "x"+strings.Repeat("y", len(route)%7)+from.addr.String()+to.addr.String())
			req.Dest = sip.Peer{Addr: edge.addr}
			req.Headers.Add("Route", route)
			var got outcome
			if _, err := from.Endpoint.Request(req, sip.Options{FirstResponse: time.Second}, got.on); err != nil {
				t.Fatal(err)
			}
			pause(2 * time.Second)
			return &got
		}
		good, _ := call.Through(edge.addr.Addr(), sip.Peer{Addr: unknown.addr}, 0)
		try(unknown, victim, good).want(t, 403)
		try(unknown, victim, strings.Replace(good, "sip:", "sip:a", 1)).want(t, 100) // an INVITE to the edge itself
		gone, _ := call.Through(edge.addr.Addr(), sip.Peer{Transport: sip.TCP, Addr: unknown.addr}, 77)
		try(call, unknown, gone).want(t, 430)
		if victim.events() != "" || unknown.events() != "" {
			t.Errorf("the victim got %q, the unknown source %q", victim.events(), unknown.events())
		}
	})
}
