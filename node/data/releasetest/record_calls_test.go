//go:build e2e

package releasetest_test

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/netip"
	"time"

	"tandem/node/client"
	"tandem/sip/h323/h323test"
	"tandem/sip/siptest"
)

// The last bytes of the gateways' addresses in objects.toml.
const (
	acme, blue, telco                    = 184, 185, 186
	liveSIP, liveSRTP, liveH323          = 187, 188, 189
	carrierSIP, carrierSRTP, carrierH323 = 190, 191, 192
	carrierOutboxed                      = 193
	outboxedCallee                       = "1400000004"
	h323Port, tlsPort                    = 1720, 5061
)

// phone is a SIP device that sends a tone.
type phone struct {
	*siptest.Agent
	media    *siptest.Media
	sip, rtp netip.AddrPort
}

func (r *recorder) listen(at netip.AddrPort) net.PacketConn {
	conn, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(at))
	succeeds(r.t, err)
	return conn
}

func (r *recorder) newPhone(last byte, port uint16, d siptest.Device) *phone {
	p := &phone{sip: netip.AddrPortFrom(host(last), port), rtp: netip.AddrPortFrom(host(last), 10_000+2*r.next())}
	r.phones = append(r.phones, p)
	d.RTP = p.rtp
	var signalling net.PacketConn
	if d.SRTP { // the switch exchanges keys only over TLS
		dialer := &net.Dialer{LocalAddr: net.TCPAddrFromAddrPort(p.sip)}
		conn, err := tls.DialWithDialer(dialer, "tcp", netip.AddrPortFrom(r.cluster.IP(0), tlsPort).String(), deviceTLS(r.t, &r.Release))
		succeeds(r.t, err)
		signalling = newOverTLS(conn)
	} else {
		signalling = r.listen(p.sip)
	}
	p.Agent = siptest.New(r.t, signalling, d)
	p.media = siptest.NewMedia(r.t, r.listen(p.rtp), recordedTone, p.Stream)
	return p
}

// next returns a number that gives the next phone its own ports.
func (r *recorder) next() uint16 { return uint16(len(r.phones)) }

const recordedTone = 400 // Hz

func (p *phone) stop() {
	p.Stop()
	p.media.Stop()
}

func (p *phone) party() party {
	d := p.Dialog()
	return party{SIP: p.sip, RTP: p.rtp, CallID: d.CallID, LocalTag: d.LocalTag, RemoteTag: d.RemoteTag, Stream: p.Stream()}
}

func (r *recorder) dial(caller *phone, number string) (status int) {
	return caller.Connect(fmt.Sprintf("sip:%s@%s", number, r.cluster.IP(0)), r.cluster.SIP(0))
}

// connect makes a call through the first node, and waits until both parties have heard each other for a second. Only
// the caller can use SRTP.
func (r *recorder) connect(from, to byte, number string, srtp bool) (caller, callee *phone) {
	callee = r.newPhone(to, 5060, siptest.Device{AutoAnswer: true})
	caller = r.newPhone(from, 5060+r.next(), siptest.Device{SRTP: srtp})
	if status := r.dial(caller, number); status != 200 {
		r.t.Fatalf("the call to %s got %d", number, status)
	}
	r.await("both parties hear a tone", func() error {
		if min(caller.media.Heard(recordedTone, time.Time{}), callee.media.Heard(recordedTone, time.Time{})) < time.Second {
			return fmt.Errorf("the call to %s is silent", number)
		}
		return nil
	})
	return caller, callee
}

// talk makes a short call to the carrier telco.
func (r *recorder) talk(from byte, number string) {
	caller, callee := r.connect(from, telco, number, false)
	if status := caller.Disconnect(); status != 200 {
		r.t.Fatalf("the BYE of the call to %s got %d", number, status)
	}
	r.await("the callee gets the BYE", func() error {
		if !callee.Status().Ended {
			return fmt.Errorf("the call to %s continues", number)
		}
		return nil
	})
	caller.stop()
	callee.stop()
}

// reject makes a call that the switch rejects.
func (r *recorder) reject(from byte, number string) {
	caller := r.newPhone(from, 5060+r.next(), siptest.Device{})
	if status := r.dial(caller, number); status < 400 {
		r.t.Fatalf("the call to %s got %d", number, status)
	}
	caller.stop()
}

// startLiveCalls starts the calls that last until the cluster is killed.
func (r *recorder) startLiveCalls() {
	r.live.SIP = map[string][2]party{}
	caller, callee := r.connect(liveSIP, carrierSIP, "1100000001", false)
	r.live.SIP["rtp"] = [2]party{caller.party(), callee.party()}
	caller, callee = r.connect(liveSRTP, carrierSRTP, "1200000002", true)
	r.live.SIP["srtp"] = [2]party{caller.party(), callee.party()}
	r.connectH323("1300000003")
	caller, _ = r.connect(liveSIP, carrierOutboxed, outboxedCallee, false)
	r.hangUp = caller.Disconnect
	r.awaitStatus(0, "four calls are live", func(s client.Status) bool { return s.Calls == 4 })
}

func (r *recorder) connectH323(number string) {
	ctx, cancel := context.WithTimeout(r.t.Context(), time.Minute)
	defer cancel()
	listens := netip.AddrPortFrom(host(carrierH323), h323Port)
	port, err := net.ListenTCP("tcp", net.TCPAddrFromAddrPort(listens))
	succeeds(r.t, err)
	defer port.Close()
	succeeds(r.t, port.SetDeadline(time.Now().Add(time.Minute)))
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: host(liveH323).AsSlice()}}
	out, err := dialer.DialContext(ctx, "tcp", netip.AddrPortFrom(r.cluster.IP(0), h323Port).String())
	succeeds(r.t, err)
	caller := h323test.Place(out, h323test.Device{RTP: netip.AddrPortFrom(host(liveH323), 10_000)}, "4930123", number)
	r.t.Cleanup(caller.Close)
	in, err := port.Accept()
	succeeds(r.t, err)
	callee := h323test.Accept(in, h323test.Device{RTP: netip.AddrPortFrom(host(carrierH323), 10_000)})
	r.t.Cleanup(callee.Close)
	status, err := callee.Await(ctx, func(s h323test.Status) bool { return s.Setup != nil })
	succeeds(r.t, err)
	callee.Answer()
	_, err = caller.Await(ctx, h323test.Status.Talking)
	succeeds(r.t, err)
	r.live.H323 = h323Callee{Listens: listens, Reference: status.Setup.Reference, CallID: status.Setup.CallID}
}
