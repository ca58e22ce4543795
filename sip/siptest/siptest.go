// Package siptest provides a scripted SIP user agent for tests. An [Agent] places or answers one call at a time,
// responds to re-INVITEs on its own, and reports each violation of the offer/answer rules (RFC 3264). [Media] sends a
// tone, keys and fax datagrams, and decodes the packets that arrive, so that a test can judge what a user would hear.
//
// The package shares the SIP transaction layer and the codecs with Tandem, but none of its SDP or RTP code. It works
// with any IPv4 [net.PacketConn], in real time or in a synctest bubble.
//
//	alice := siptest.New(t, conn, siptest.Device{RTP: rtpAddr})
//	audio := siptest.NewMedia(t, rtpConn, 550, alice.Stream)
//	alice.Call("sip:4420@example.com", node)
//	// Wait until alice.Status().Connected is true, and let some time pass.
//	heard := audio.Heard(800, start)
package siptest

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/pion/dtls/v4/pkg/crypto/selfsign"

	"tandem/media/codec"
	"tandem/sip"
	"tandem/sip/auth"
)

const sdpType = "application/sdp"

// Test is the part of testing.T that this package uses.
type Test interface {
	Helper()
	Cleanup(func())
	Error(args ...any)
	Errorf(format string, args ...any)
	Fatal(args ...any)
}

// Device describes how a user agent behaves. Only RTP is required.
type Device struct {
	RTP          netip.AddrPort // where the device receives media
	Codecs       []codec.ID     // in order of preference; the default is PCMA
	DTMF         Method         // telephone-event is negotiated only with RFC4733
	FirstDynamic uint8          // the first dynamic payload type that the device assigns; 0 means 101
	Renumbers    bool           // answers have the device's own payload types, which RFC 3264 section 6.1 allows
	SRTP         bool           // the device requires SRTP; otherwise it rejects SRTP
	WebRTC       bool           // the device is a browser, which requires ICE and DTLS-SRTP
	NoOffer      bool           // the first INVITE has no SDP
	NeedsOffer   bool           // a first INVITE without SDP gets 488
	AutoAnswer   bool           // the device answers each call at once
	Challenges   bool           // a first INVITE without credentials gets 407
	User         string         // the device's number and login name; the default is 4930123
	Name         string         // display name in From
	Password     string         // if empty, challenges are not answered
	Timeout      time.Duration  // for the first response to a request; 0 means 32 s
}

// Status is what an Agent knows about its call.
type Status struct {
	Invited   bool  // an acceptable INVITE is waiting for Answer
	Connected bool  // the call was answered
	Ended     bool  // a BYE was sent or received
	Result    int   // final status of the Agent's last request other than INFO; 0 while that request is pending
	Keys      []Key // received by INFO
}

// Agent is a SIP user agent. Its methods may be called from any goroutine. They do not wait for a response unless
// they return a status.
type Agent struct {
	// Endpoint lets a test send requests that the Agent has no method for.
	Endpoint *sip.Endpoint
	// Stop closes the Agent's sockets without a BYE. It is also called when the test ends.
	Stop func()

	t        Test
	device   Device
	mu       sync.Mutex
	session  session
	status   Status
	dialog   sip.Dialog
	inviting bool // our INVITE has no final response yet
	incoming *invitation
	received []*sip.Request
	proofs   auth.Trunks
	changed  sync.Cond // signalled after each response
}

// New starts a user agent on a socket. Protocol violations by its peer fail the test.
func New(t Test, conn net.PacketConn, d Device) *Agent {
	t.Helper()
	if d.Codecs == nil {
		d.Codecs = []codec.ID{codec.PCMA}
	}
	d.User = cmp.Or(d.User, "4930123")
	a := &Agent{t: t, device: d}
	a.changed.L = &a.mu
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: conn.LocalAddr().(*net.UDPAddr).IP}}
	var err error
	if a.Endpoint, err = sip.New(sip.Config{Packet: conn, Handler: handler{a}, Dial: dialer.DialContext, Shards: 1}); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- a.Endpoint.Run(ctx) }()
	a.Stop = sync.OnceFunc(func() {
		cancel()
		a.check(<-done)
	})
	t.Cleanup(a.Stop)
	return a
}

// check reports an error to the test, and returns true if there is no error.
func (a *Agent) check(err error) bool {
	if err != nil {
		a.t.Errorf("user agent %s: %v", a.device.RTP.Addr(), err)
	}
	return err == nil
}

// reset prepares for a new call.
func (a *Agent) reset() {
	a.session, a.status, a.dialog = session{device: a.device}, Status{}, sip.Dialog{}
	if a.device.WebRTC {
		certificate, err := selfsign.GenerateSelfSigned()
		a.check(err)
		a.session.certificate = &certificate
	}
	if a.device.SRTP {
		key := sha256.Sum256([]byte(a.device.RTP.String()))
		a.session.key = base64.StdEncoding.EncodeToString(key[:keyLength+saltLength])
	}
}

// Status returns the current status.
func (a *Agent) Status() Status {
	a.mu.Lock()
	defer a.mu.Unlock()
	status := a.status
	status.Keys = slices.Clone(status.Keys)
	return status
}

// Stream returns the result of the last completed offer and answer.
func (a *Agent) Stream() Stream {
	a.mu.Lock()
	defer a.mu.Unlock()
	s := a.session.stream
	s.Paused = s.Paused || a.status.Ended
	return s
}

// Call sends an INVITE for a URI to an address.
// The URI may be a result of [Agent.ReplacesURI].
func (a *Agent) Call(uri string, to netip.AddrPort) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.reset()
	e := a.Endpoint
	contact := e.Contact(a.device.User, sip.UDP)
	from := "<sip:" + a.device.User + "@tandem>"
	if a.device.Name != "" {
		from = strconv.Quote(a.device.Name) + " " + from
	}
	var headers sip.Headers
	uri, query, _ := strings.Cut(uri, "?")
	if values, err := url.ParseQuery(query); a.check(err) && values.Has("Replaces") {
		headers.Add("Replaces", values.Get("Replaces"))
	}
	req, err := sip.NewInvite(sip.InviteSpec{
		URI: uri, Dest: sip.Peer{Addr: to}, From: from, To: "<" + uri + ">", Contact: contact, Pass: headers,
		CallID: e.NewIdentifier(), FromTag: "caller", Branch: sip.Branch(e.NewIdentifier()), MaxForwards: 70,
	})
	switch {
	case !a.check(err):
		a.status.Result = 400
	case a.device.NoOffer:
		a.invite(req, nil)
	default:
		a.invite(req, a.session.offer(false))
	}
}

// Hold sends a re-INVITE with sendonly, or with sendrecv if on is false.
func (a *Agent) Hold(on bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.session.holding = on
	a.invite(a.dialog.Request(sip.INVITE), a.session.offer(false))
}

// ChangeCodec sends a re-INVITE with one codec. The Agent accepts no other codec for the rest of the call.
func (a *Agent) ChangeCodec(id codec.ID) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.session.device.Codecs = []codec.ID{id}
	a.invite(a.dialog.Request(sip.INVITE), a.session.offer(false))
}

// Fax sends a re-INVITE for T.38, or for audio if on is false.
func (a *Agent) Fax(on bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.invite(a.dialog.Request(sip.INVITE), a.session.offer(on))
}

// invite sends an INVITE and acknowledges each 2xx. If the offer is nil, the ACK has the answer.
func (a *Agent) invite(req *sip.Request, offer []section) {
	if offer != nil {
		req.SetBody(sdpType, a.session.write(offer))
	}
	a.inviting, a.status.Result = true, 0
	var ack *sip.Request
	var early *sip.Response
	a.request(req, func(req *sip.Request, res *sip.Response) {
		if ack != nil {
			a.check(a.Endpoint.Send(ack))
			return
		}
		if offer != nil && res.Status < 300 && (res.Status >= 200 || len(res.Body) > 0) {
			if early != nil && early.To != res.To {
				a.session.remote = description{} // each early dialog has its own session
			} else if early != nil && string(early.Body) != string(res.Body) {
				a.check(fmt.Errorf("the %d changes the answer of the %d (RFC 3261 section 13.2.1)", res.Status, early.Status))
			}
			early = res
			a.readAnswer(offer, res.Body)
		}
		if res.Status >= 200 {
			a.inviting, a.status.Result = false, res.Status
		}
		if res.Status/100 == 2 {
			ack = a.confirm(req, res)
			a.check(a.Endpoint.Send(ack))
		}
	})
}

// confirm handles the first 2xx to an INVITE, and returns the ACK.
func (a *Agent) confirm(req *sip.Request, res *sip.Response) *sip.Request {
	if a.status.Connected {
		a.dialog.Answered(res)
	} else if d, err := sip.NewClientDialog(req, res); a.check(err) {
		a.dialog, a.status.Connected = d, true
	}
	ack := a.dialog.Ack()
	if len(req.Body) == 0 {
		offer, err := a.session.read(res.Body)
		a.check(err)
		answer, _ := a.session.answer(offer)
		a.session.complete(answer, offer)
		ack.SetBody(sdpType, a.session.write(answer))
	}
	return ack
}

func (a *Agent) readAnswer(offer []section, body []byte) {
	answer, err := a.session.read(body)
	a.check(err)
	if answer != nil && a.check(checkAnswer(offer, answer)) {
		a.session.complete(offer, answer)
	}
}

// SendInfo sends a key in an INFO request.
func (a *Agent) SendInfo(key byte, length time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	req := a.dialog.Request(sip.INFO)
	req.SetBody("application/dtmf-relay", fmt.Appendf(nil, "Signal=%c\r\nDuration=%d\r\n", key, length.Milliseconds()))
	a.request(req, func(*sip.Request, *sip.Response) {})
}

// Refer transfers the call to a URI (RFC 3515). For an attended transfer, pass the result of [Agent.ReplacesURI].
func (a *Agent) Refer(uri string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	req := a.dialog.Request(sip.REFER)
	req.Headers.Add("Refer-To", "<"+uri+">")
	a.requestResult(req)
}

// ReplacesURI returns the peer's URI with a Replaces header that names this call (RFC 3891).
func (a *Agent) ReplacesURI() string {
	a.mu.Lock()
	defer a.mu.Unlock()
	d := &a.dialog
	return d.RemoteTarget + "?Replaces=" + url.QueryEscape(d.CallID+";to-tag="+d.RemoteTag+";from-tag="+d.LocalTag)
}

// HangUp sends a BYE.
func (a *Agent) HangUp() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.status.Ended = true
	a.requestResult(a.dialog.Request(sip.BYE))
}

// infoKey returns the key in the body of an INFO request, or 0.
func infoKey(body []byte) byte {
	line, _, _ := strings.Cut(strings.TrimPrefix(string(body), "Signal="), "\n")
	if line = strings.TrimSpace(line); len(line) == 1 {
		return line[0]
	}
	return 0
}
