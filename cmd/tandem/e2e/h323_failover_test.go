//go:build e2e

package e2e_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"testing"
	"time"

	"tandem/cmd/tandem/internal/objects"
	"tandem/node/client"
	"tandem/sip/h323/h323test"
	"tandem/sip/h323/pdu"
)

// TestH323CallsMove keeps H.323 calls up while their owner is drained, its successor is killed, and the third owner
// loses power. After each fault, both devices must hear from the new owner on their old connections and get each
// other's RTP. In the end, either side can hang up, and the CDRs have the right durations.
func TestH323CallsMove(t *testing.T) {
	e := newEthernet(t)
	customer, carrier := e.host("customer", "10.0.0.50"), e.host("carrier", carrierHostIP)
	s := e.install("--service", "n1=10.0.0.21,n2=10.0.0.22,n3=10.0.0.23")
	doc := accountsWithRates()
	doc.Add("acme", client.MappingSettings{Account: "acme", Protocol: "h323", Addrs: []string{customer.ip.String()}})
	doc.Add("telco", client.RoutingSettings{Account: "telco", Protocol: "h323", Prefixes: []string{"1"}, Addrs: []string{carrierHostIP}, NoHealthCheck: true})
	succeeds(t, doc.Apply(t.Context(), s.api, objects.Options{}))
	port, err := carrier.listenTCP(1720)
	succeeds(t, err)
	defer port.Close()
	var calls []*trunkCall
	for i, d := range []h323test.Device{{}, {SlowStart: true}, {NoTunnelling: true}, {SlowStart: true, NoTunnelling: true}} {
		calls = append(calls, s.connectH323(customer, carrier, port, d, i))
	}
	time.Sleep(time.Second) // the owner commits the results of the negotiations
	for _, fault := range []func(owner int){
		func(i int) { s.tandem("node", "drain", s.Name(i)) },
		func(i int) { s.kill(i, false); s.start(i); s.ready(i) },
		func(i int) { s.hosts[i].plug(false); s.kill(i, true) },
	} {
		owner := s.owner()
		for _, c := range calls {
			c.caller.probes, c.callee.probes = c.caller.Status().Probes, c.callee.Status().Probes
		}
		fault(owner)
		for _, c := range calls {
			c.caller.resumed(t, c.callee)
			c.callee.resumed(t, c.caller)
		}
	}
	talked := map[string]time.Duration{}
	for i, c := range calls {
		first, second := c.caller, c.callee
		if i%2 == 1 {
			first, second = second, first
		}
		talked[c.number] = time.Since(c.answered)
		first.Release(16)
		if status := second.await(t, h323test.Status.Ended); status.Cause != 16 {
			t.Errorf("call %d ended with cause %d", i, status.Cause)
		}
	}
	s.charged(talked)
}

// trunkCall is a call between two H.323 devices.
type trunkCall struct {
	number         string
	caller, callee *h323Device
	answered       time.Time
}

// h323Device is one side of a call.
type h323Device struct {
	*h323test.Call
	rtp    net.PacketConn
	probes int // the number of probes that had arrived before the last fault
	sent   byte
}

// listenTCP opens a TCP port on the machine.
func (h *host) listenTCP(port uint16) (l *net.TCPListener, err error) {
	err = h.do(func() error {
		l, err = net.ListenTCP("tcp", net.TCPAddrFromAddrPort(netip.AddrPortFrom(h.ip, port)))
		return err
	})
	return l, err
}

// h323Device completes a device for the machine, and starts its call with the function begin.
func (h *host) h323Device(d h323test.Device, n int, begin func(h323test.Device) *h323test.Call) *h323Device {
	h.t.Helper()
	d.RTP, d.Codecs = netip.AddrPortFrom(h.ip, uint16(30000+2*n)), []pdu.Codec{pdu.PCMU}
	d.Dial = func(to netip.AddrPort) (net.Conn, error) { return h.dial(h.t.Context(), "tcp", to.String()) }
	d.Listen = func() (net.Listener, error) { return h.listenTCP(0) }
	rtp, err := h.listen(d.RTP)
	succeeds(h.t, err)
	device := &h323Device{Call: begin(d), rtp: rtp}
	h.t.Cleanup(func() {
		device.Close()
		rtp.Close()
	})
	return device
}

// connectH323 places call number n at the first node, and answers it at the carrier's port.
func (s *installed) connectH323(customer, carrier *host, port *net.TCPListener, d h323test.Device, n int) *trunkCall {
	s.t.Helper()
	c := &trunkCall{number: fmt.Sprintf("1%07d", n)}
	var out net.Conn
	within(s.t, 10*time.Second, "the H.323 port is open", func() (ok bool, why string) {
		var err error
		out, err = customer.dial(s.t.Context(), "tcp", netip.AddrPortFrom(s.sip[0].Addr(), 1720).String())
		return err == nil, fmt.Sprint(err)
	})
	c.caller = customer.h323Device(d, n, func(d h323test.Device) *h323test.Call { return h323test.Place(out, d, "442079460001", c.number) })
	succeeds(s.t, port.SetDeadline(time.Now().Add(10*time.Second)))
	in, err := port.Accept()
	succeeds(s.t, err)
	c.callee = carrier.h323Device(d, n, func(d h323test.Device) *h323test.Call { return h323test.Accept(in, d) })
	c.callee.await(s.t, func(s h323test.Status) bool { return s.Setup != nil })
	c.callee.Answer()
	c.answered = time.Now()
	c.caller.hears(s.t, c.callee)
	c.callee.hears(s.t, c.caller)
	return c
}

func (d *h323Device) await(t *testing.T, fulfils func(h323test.Status) bool) h323test.Status {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 15*time.Second)
	defer cancel()
	status, err := d.Await(ctx, fulfils)
	succeeds(t, err)
	return status
}

// resumed waits for the Status Enquiry with which a new owner continues the call, and then checks the voice.
func (d *h323Device) resumed(t *testing.T, other *h323Device) {
	t.Helper()
	d.await(t, func(s h323test.Status) bool { return s.Probes > d.probes })
	d.hears(t, other)
}

// hears waits until the device receives an RTP packet that the other device sends from now on.
func (d *h323Device) hears(t *testing.T, other *h323Device) {
	t.Helper()
	const header = 12
	first, packet, got := other.sent, make([]byte, header+160), make([]byte, 1500)
	within(t, 10*time.Second, "RTP arrives", func() (bool, string) {
		d.await(t, h323test.Status.Talking)
		other.sent++
		packet[0], packet[3], packet[header-1], packet[header] = 0x80, other.sent, 1, other.sent
		_, err := other.rtp.WriteTo(packet, net.UDPAddrFromAddrPort(other.await(t, h323test.Status.Talking).SendTo))
		succeeds(t, errors.Join(err, d.rtp.SetReadDeadline(time.Now().Add(pollEvery))))
		for {
			if _, _, err := d.rtp.ReadFrom(got); err != nil || got[header] > first {
				return err == nil, fmt.Sprint(err)
			}
		}
	})
}

// owner returns the index of the node that owns the first live call.
func (s *installed) owner() int {
	s.t.Helper()
	calls := all(s.t, client.CallQuery{}, s.api.Calls)
	for i := range s.hosts {
		if len(calls) > 0 && calls[0].Node == s.Name(i) {
			return i
		}
	}
	s.t.Fatalf("no node owns a call: %+v", calls)
	return 0
}

// ready waits until a node takes calls.
func (s *installed) ready(i int) {
	s.t.Helper()
	within(s.t, 30*time.Second, s.Name(i)+" takes calls", func() (bool, string) {
		st, _, err := s.Replica(i).Status(s.t.Context())
		return err == nil && st.Ready, fmt.Sprint(st.NotReady, err)
	})
}

// charged checks that each callee has one CDR, whose duration is the given talk time. It asks the first node.
func (s *installed) charged(talked map[string]time.Duration) {
	s.t.Helper()
	var cdrs []client.CDR
	within(s.t, 10*time.Second, "all calls have a CDR", func() (bool, string) {
		cdrs = all(s.t, client.CDRQuery{}, s.Replica(0).CDRs)
		return len(cdrs) == len(talked), fmt.Sprintf("%+v", cdrs)
	})
	for _, c := range cdrs {
		if (c.Duration.Duration()-talked[c.Callee]).Abs() > slack || c.Fee == 0 || c.Estimated || c.Reason != "normal" {
			s.t.Errorf("the call lasted %v, and has the CDR %+v", talked[c.Callee], c)
		}
	}
}
