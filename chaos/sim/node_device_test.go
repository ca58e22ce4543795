package sim_test

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"tandem/chaos"
	"tandem/chaos/sim"
	"tandem/sip"
	"tandem/sip/auth"
)

// device is a SIP user agent that a test controls step by step. It rings for a second and then answers.
type device struct {
	*sip.Endpoint
	t       *testing.T
	x       *exchange
	process *sim.Process
	ip      netip.Addr
	done    <-chan struct{}
	status  atomic.Int32                            // the response to new calls instead of 200
	ringing atomic.Pointer[sip.Response]            // the latest 180 to one of its own calls
	respond atomic.Pointer[func(int, []byte) error] // responds to the latest incoming call
	lines   chan *line                              // answered calls that the test has not taken yet

	via    sip.Transport    // only the customer and the carrier accept connections; other devices are behind a NAT
	web    bool             // the device wraps its TCP connections in secure WebSocket
	login  auth.Credentials // answers challenges if it has a user name
	domain string           // the host in From
	mute   atomic.Bool      // ignore all requests

	mu    sync.Mutex // guards the fields below, and the dialogs and media addresses of the lines
	calls map[string]*line
	got   []*sip.Request // all requests received
}

// line is one call of a device. It sends RTP whose payload consists of the byte voice.
type line struct {
	d        *device
	invite   *sip.Request
	dialog   sip.Dialog
	own      netip.AddrPort
	peer     netip.AddrPort
	voice    int32
	heard    atomic.Int32 // the last byte received
	notified atomic.Int32 // the status in the last NOTIFY
	ended    atomic.Bool
	quiet    atomic.Bool // stops the RTP
	closing  atomic.Bool // rejects re-INVITEs
}

// maxLines is more than the number of answered calls that any test leaves untaken.
const maxLines = 16

func (x *exchange) device(ctx context.Context, name string, ip netip.Addr) *device {
	d := &device{t: x.t, x: x, process: x.Net.Host(name, ip).Start(), ip: ip, done: ctx.Done(), lines: make(chan *line, maxLines), calls: map[string]*line{}}
	conn, err := d.process.ListenPacket(at(ip, 5060))
	var listener net.Listener
	if err == nil && (ip == customer || ip == carrier) {
		listener, err = d.process.Listen(at(ip, 5060))
	}
	if err == nil {
		d.Endpoint, err = sip.New(sip.Config{
			Packet: conn, Listener: listener, Handler: d, TLS: sip.TLSConfig{Client: func(netip.AddrPort) (*tls.Config, error) { return sharedTLS(), nil }},
			Dial: func(ctx context.Context, network, to string) (net.Conn, error) {
				if d.web {
					return d.dialWeb(ctx, netip.MustParseAddrPort(to).Addr())
				}
				return edge{d.process}.Dial(ctx, ip, network, to)
			},
		})
	}
	if err != nil {
		x.t.Fatal(err)
	}
	go d.Run(ctx)
	return d
}

// open creates a line. The caller holds d.mu.
func (d *device) open(callID string) *line {
	l := &line{d: d, own: at(d.ip, uint16(4000+2*len(d.calls))), voice: int32(d.ip.As16()[15])<<5 | int32(len(d.calls)%32)}
	d.calls[callID] = l
	return l
}

func (l *line) sdp() []byte {
	return fmt.Appendf(nil, "v=0\r\no=- 1 1 IN %s\r\ns=-\r\nc=IN %[1]s\r\nt=0 0\r\nm=audio %d RTP/AVP 8\r\n",
		map[bool]string{true: "IP4 ", false: "IP6 "}[l.d.ip.Is4()]+l.d.ip.String(), l.own.Port())
}

// point reads the peer's media address from its SDP. The caller holds d.mu.
func (l *line) point(sdp []byte) {
	if m := regexp.MustCompile(`(?s)c=IN IP[46] (\S+).*m=audio (\d+)|m=audio (\d+).*c=IN IP[46] (\S+)`).FindSubmatch(sdp); m != nil {
		l.peer = netip.MustParseAddrPort(net.JoinHostPort(string(m[1])+string(m[4]), string(m[2])+string(m[3])))
	}
}

// speak sends and receives RTP until the call ends.
func (l *line) speak() {
	conn, err := l.d.process.ListenPacket(l.own)
	if err != nil {
		l.d.t.Error(err)
		return
	}
	defer conn.Close()
	go func() {
		for b := make([]byte, 2048); ; {
			n, _, err := conn.ReadFrom(b)
			if err != nil {
				return
			}
			l.heard.Store(int32(b[n-1]))
		}
	}()
	for i := 0; !l.ended.Load() && !l.quiet.Load(); i++ {
		packet := binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint16([]byte{0x80, 8}, uint16(i)), uint32(160*i))
		packet = append(binary.BigEndian.AppendUint32(packet, uint32(l.voice)), bytes.Repeat([]byte{byte(l.voice)}, 160)...)
		l.d.mu.Lock()
		to := l.peer
		l.d.mu.Unlock()
		_, _ = conn.WriteTo(packet, net.UDPAddrFromAddrPort(to)) // the node may be dead
		select {
		case <-l.d.done:
			return
		case <-time.After(20 * time.Millisecond):
		}
	}
}

func (d *device) Request(req *sip.Request, tx *sip.ServerTx) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.got = append(d.got, req); tx == nil || d.mute.Load() {
		return
	}
	l, res := d.calls[req.CallID], req.Response(200, "")
	switch {
	case req.Method == sip.INVITE && req.ToTag == "":
		d.ring(req, tx)
		return
	case l == nil:
		res.Headers.Add("SIP-ETag", "first") // for PUBLISH
	case l.ended.Load() || l.closing.Load() && req.Method == sip.INVITE || l.dialog.Receive(req) != nil:
		res = req.Response(481, "")
	case req.Method == sip.INVITE:
		l.point(req.Body)
		res.Headers.Add("Contact", "<"+l.dialog.Contact+">")
		res.SetBody("application/sdp", l.sdp())
	case req.Method == sip.NOTIFY:
		status, _ := strconv.Atoi(strings.Fields(string(req.Body))[1])
		l.notified.Store(int32(status))
	case req.Method == sip.BYE:
		l.ended.Store(true)
	}
	_ = tx.Respond(res)
}

// ring responds to a new call. The caller holds d.mu.
func (d *device) ring(req *sip.Request, tx *sip.ServerTx) {
	state, status := req.Invite("device"), int(d.status.Load())
	respond := func(status int, sdp []byte) error {
		res := state.Response(status)
		res.Headers.Add("Contact", "<"+d.Contact(outsideNumber, d.via)+">")
		if sdp != nil {
			res.SetBody("application/sdp", sdp)
		}
		return tx.Respond(res)
	}
	d.respond.Store(&respond)
	if _ = respond(cmp.Or(status, 180), nil); status != 0 {
		return
	}
	l := d.open(req.CallID)
	l.invite = req
	l.dialog, _ = state.Dialog(d.Contact(outsideNumber, d.via))
	l.point(req.Body)
	time.AfterFunc(time.Second, func() {
		_ = respond(200, l.sdp())
		d.lines <- l
		l.speak()
	})
}

func (d *device) Canceled(tx *sip.ServerTx, cancel *sip.Request) {
	d.mu.Lock()
	if l := d.calls[cancel.CallID]; l != nil {
		l.ended.Store(true)
	}
	d.mu.Unlock()
	res := cancel.Response(487, "device")
	res.CSeqMethod = sip.INVITE
	_ = tx.Respond(res)
}
func (d *device) AckTimeout(*sip.ServerTx)        {}
func (d *device) UnmatchedResponse(*sip.Response) {}

// next waits for the next answered call.
func (d *device) next() *line {
	d.t.Helper()
	select {
	case l := <-d.lines:
		return l
	case <-time.After(time.Minute):
		d.t.Fatalf("%s gets no call", d.ip)
		return nil
	}
}

// send sends a request and waits for its final response. A timeout counts as 408.
func (d *device) send(req *sip.Request) *sip.Response {
	final := make(chan *sip.Response, 1)
	var once sync.Once
	if _, err := d.Endpoint.Request(req, sip.Options{}, func(res *sip.Response, err error) {
		if err != nil || res.Status >= 200 {
			once.Do(func() { final <- cmp.Or(res, &sip.Response{Status: 408}) })
		} else if res.Status == 180 {
			d.ringing.Store(res)
		}
		if err == nil && res.Status == 200 && req.Method == sip.INVITE {
			dialog, _ := sip.NewClientDialog(req, res)
			_ = d.Send(dialog.Ack())
		}
	}); err != nil {
		d.t.Fatal(err)
	}
	res := <-final
	asks := res.Headers.All("WWW-Authenticate")
	refusal := auth.Refusal{Status: res.Status, Challenges: append(asks, res.Headers.All("Proxy-Authenticate")...)}
	if proof, err := new(auth.Trunks).Answer("", d.login, refusal, string(req.Method), req.URI); err == nil && d.login.User != "" && req.CSeq == 1 {
		again := *req
		again.CSeq, again.Branch, again.Headers = 2, "", append(slices.Clone(req.Headers), sip.Header{Name: proof.Name, Value: proof.Value})
		return d.send(&again)
	}
	return res
}

// service returns the service address of a node that has the device's IP version.
func (d *device) service(index int) netip.AddrPort {
	if d.ip.Is6() {
		return at(ipv6Of(services[index]), 5060)
	}
	if d.via == sip.TLS {
		return at(services[index], 5061)
	}
	return at(services[index], 5060)
}

// call dials a number at the service address of a node, and returns the final status.
func (d *device) call(index int, number string, headers ...sip.Header) (*line, int) {
	d.mu.Lock()
	id, to := d.NewIdentifier(), d.service(index)
	l, uri := d.open(id), "sip:"+number+"@"+to.String()
	d.mu.Unlock()
	req, err := sip.NewInvite(sip.InviteSpec{
		URI: uri, Dest: sip.Peer{Transport: d.via, Addr: to}, From: "<sip:4930123456@" + cmp.Or(d.domain, "x") + ">", To: "<" + uri + ">", CallID: id, FromTag: "device",
		Branch: sip.Branch(id), Contact: d.Contact("device", d.via), MaxForwards: 70, ContentType: "application/sdp", Body: l.sdp(),
		Pass: headers,
	})
	if err != nil {
		d.t.Fatal(err)
	}
	seen := chaos.Call{ID: id, Node: to.String(), Began: time.Since(d.x.start)}
	res := d.send(req)
	defer func() { d.x.recorder.Call(seen) }()
	if seen.Status = res.Status; res.Status == 200 {
		seen.Answered = time.Since(d.x.start)
		d.mu.Lock()
		l.dialog, _ = sip.NewClientDialog(req, res)
		l.dialog.LocalSeq = res.CSeq
		l.point(res.Body)
		d.mu.Unlock()
		go l.speak()
		time.Sleep(10 * time.Millisecond) // the ACK arrives
	}
	return l, res.Status
}

// ask sends a request in the line's dialog, and returns the final status.
func (l *line) ask(method sip.Method, headers ...sip.Header) int {
	l.d.mu.Lock()
	req := l.dialog.Request(method)
	l.d.mu.Unlock()
	req.Headers = append(req.Headers, headers...)
	if method == sip.BYE {
		l.ended.Store(true)
	}
	return l.d.send(req).Status
}
