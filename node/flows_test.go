package node_test

import (
	"context"
	"net"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/node/data/cdr"
	"tandem/node/data/trace"
	"tandem/sip"
	"tandem/sip/auth"
)

// ua is a SIP user agent that acts as a phone, a caller or a carrier's registrar.
type ua struct {
	*sip.Endpoint
	t      *testing.T
	proofs auth.Trunks
	stop   func()

	mu      sync.Mutex
	dialog  sip.Dialog
	got     []*sip.Request
	request func(req *sip.Request, tx *sip.ServerTx) // if nil, every request gets 200
	asks    bool                                     // whether to demand a password before accepting a call
}

func newUA(t *testing.T, ip string) *ua {
	t.Helper()
	u := &ua{t: t}
	conn, err := listen(netip.AddrPortFrom(netip.MustParseAddr(ip), 0))
	if err != nil {
		t.Fatal(err)
	}
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(ip)}}
	if u.Endpoint, err = sip.New(sip.Config{Packet: conn, Handler: u, Dial: dialer.DialContext}); err != nil {
		t.Fatal(err)
	}
	incarnation, stop := context.WithCancel(context.Background())
	u.stop = stop
	run(t, func(ctx context.Context) error {
		defer context.AfterFunc(ctx, stop)()
		return u.Run(incarnation)
	})
	return u
}

const someSDP = "v=0\r\no=- 1 1 IN IP4 127.0.0.1\r\ns=-\r\nc=IN IP4 127.0.0.1\r\nt=0 0\r\nm=audio 4000 RTP/AVP 8\r\na=rtpmap:8 PCMA/8000\r\n"

func (u *ua) Request(req *sip.Request, tx *sip.ServerTx) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.got = append(u.got, req)
	switch {
	case tx == nil:
	case u.request != nil:
		u.request(req, tx)
	case u.asks && req.Method == sip.INVITE && req.Headers.Get("Proxy-Authorization") == "":
		res := req.Response(407, "")
		res.Headers.Add("Proxy-Authenticate", `Digest realm="telco", nonce="1", qop="auth"`)
		tx.Respond(res)
	case req.Method == sip.INVITE:
		state := req.Invite("ua")
		contact := u.Contact("ua", req.Source.Transport)
		var err error
		if u.dialog, err = state.Dialog(contact); err != nil {
			u.t.Error(err)
		}
		res := state.Response(200)
		res.Headers.Add("Contact", "<"+contact+">")
		res.SetBody("application/sdp", []byte(someSDP))
		tx.Respond(res)
	default:
		tx.Respond(req.Response(200, ""))
	}
}
func (u *ua) Canceled(*sip.ServerTx, *sip.Request) {}
func (u *ua) AckTimeout(*sip.ServerTx)             {}
func (u *ua) UnmatchedResponse(*sip.Response)      {}

// ask sends a request and returns its final response.
func (u *ua) ask(req *sip.Request) *sip.Response {
	u.t.Helper()
	answer := make(chan *sip.Response, 1)
	_, err := u.Endpoint.Request(req, sip.Options{}, func(res *sip.Response, err error) {
		if err != nil || res.Status >= 200 {
			select {
			case answer <- res:
			default: // a retransmitted 200
			}
		}
	})
	if err != nil {
		u.t.Fatal(err)
	}
	select {
	case res := <-answer:
		if res == nil {
			u.t.Fatalf("%s: no answer", req.Method)
		}
		return res
	case <-time.After(20 * time.Second):
		u.t.Fatalf("%s: no answer", req.Method)
	}
	return nil
}

// register registers a phone over TCP.
func (u *ua) register(at netip.AddrPort, number, password string) {
	u.t.Helper()
	req := &sip.Request{
		Method: sip.REGISTER, URI: "sip:" + at.String(), Dest: sip.Peer{Transport: sip.TCP, Addr: at}, MaxForwards: 70,
		From: "<sip:" + number + "@x>;tag=a", FromTag: "a", To: "<sip:" + number + "@x>", CallID: u.NewIdentifier(), CSeq: 1,
	}
	req.Headers.Add("Contact", "<"+u.Contact(number, sip.TCP)+">")
	res := u.ask(req)
	proof, err := u.proofs.Answer("", auth.Credentials{User: number, Password: password},
		auth.Refusal{Status: res.Status, Challenges: res.Headers.All("WWW-Authenticate")}, "REGISTER", req.URI)
	if err != nil {
		u.t.Fatalf("%d: %v", res.Status, err)
	}
	again := *req
	again.CSeq, again.Branch = 2, ""
	again.Headers = append(append(sip.Headers{}, req.Headers...), sip.Header{Name: proof.Name, Value: proof.Value})
	if res := u.ask(&again); res.Status != 200 {
		u.t.Fatalf("REGISTER: %d", res.Status)
	}
}

// invite calls a URI at an address and acknowledges the answer.
func (u *ua) invite(uri string, at netip.AddrPort) *sip.Response {
	u.t.Helper()
	req, err := sip.NewInvite(sip.InviteSpec{
		URI: uri, Dest: sip.Peer{Addr: at}, From: "<sip:4930@x>", To: "<" + uri + ">", CallID: u.NewIdentifier(), FromTag: "ua",
		Branch: sip.Branch(u.NewIdentifier()), Contact: u.Contact("ua", sip.UDP), MaxForwards: 70, ContentType: "application/sdp", Body: []byte(someSDP),
	})
	if err != nil {
		u.t.Fatal(err)
	}
	res := u.ask(req)
	if res.Status == 200 {
		if u.dialog, err = sip.NewClientDialog(req, res); err != nil {
			u.t.Fatal(err)
		}
		if err := u.Send(u.dialog.Ack()); err != nil {
			u.t.Fatal(err)
		}
	}
	return res
}

// record waits for the newest CDR.
func (l *lab) record(seq uint64) (r calls.CDR) {
	l.t.Helper()
	l.eventually("record", func() bool {
		page, err := l.nodes[0].CDRs().Search(context.Background(), cdr.Query{Limit: 10})
		for _, c := range page.CDRs {
			if err == nil && c.Seq == seq {
				r = c
				return true
			}
		}
		return false
	})
	return r
}

// TestFlows checks that a call at one node reaches a phone over the phone's connection to another node, and that the
// phone can hang up. It also checks that one node registers with a gateway that requires it, that the failover target
// takes over the registration, and that a call through the registration is recognised from any source.
func TestFlows(t *testing.T) {
	l := newLab(t)
	l.objects(netip.MustParseAddrPort("127.0.0.52:9"))
	l.announced()
	const number = "8613900000001"
	l.do(0, &fsm.Put{Record: &directory.Phone{Number: number, Account: "acme", Secrets: []directory.Secret{
		{Algorithm: "SHA-256", Realm: "tandem", HA1: auth.HA1(number, "tandem", "wonder", auth.SHA256)},
	}}})
	phone, caller := newUA(t, "127.0.0.71"), newUA(t, "127.0.0.51")
	phone.register(l.sip(1), number, "wonder")
	if res := caller.invite("sip:"+number+"@"+l.sip(0).String(), l.sip(0)); res.Status != 200 {
		t.Fatalf("a call to the phone at another node: %d %s", res.Status, res.Reason)
	}
	phone.mu.Lock()
	bye := phone.dialog.Request(sip.BYE)
	from := phone.got[0].Source.Addr
	phone.mu.Unlock()
	if from != l.sip(1) {
		t.Errorf("the phone was called from %s, not over its connection to %s", from, l.sip(1))
	}
	if res := phone.ask(bye); res.Status != 200 {
		t.Errorf("its BYE: %d", res.Status)
	}
	if r := l.record(1); r.Reason != core.EndNormal || r.EndedBy != core.ByCallee || !strings.HasSuffix(r.Egress, number) {
		t.Errorf("%+v", r)
	}

	// Any node can return the messages of both legs, collected from all nodes.
	messages, err := l.nodes[2].Trace(t.Context(), l.record(1).Call, trace.Query{CallIDs: []string{l.record(1).SIPCallIDA}})
	heard := map[netip.Addr]int{}
	for _, m := range messages {
		if strings.Contains(string(m.Raw), "INVITE ") {
			heard[m.Peer.Addr()]++
		}
	}
	if err != nil || heard[netip.MustParseAddr("127.0.0.51")] == 0 || heard[netip.MustParseAddr("127.0.0.71")] == 0 {
		t.Errorf("the trace has %d messages, INVITEs by peer: %v, %v", len(messages), heard, err)
	}

	registrar := newUA(t, "127.0.0.72")
	at := netip.MustParseAddrPort(strings.TrimPrefix(registrar.Contact("", sip.UDP), "sip:@"))
	l.do(0, &fsm.Put{Record: &directory.RoutingGateway{
		ID: "reg", Account: "telco", Prefixes: []string{"99"}, Addrs: []core.Addr{{IP: at.Addr().As16(), Port: at.Port()}}, NoCheck: true,
		Login: directory.Login{User: "4930", Register: true, Ingress: "in"},
	}})
	registers := func() (list []*sip.Request) {
		registrar.mu.Lock()
		defer registrar.mu.Unlock()
		for _, req := range registrar.got {
			if req.Method == sip.REGISTER {
				list = append(list, req)
			}
		}
		return list
	}
	l.eventually("registration", func() bool { return len(registers()) > 0 })
	first := registers()[0]
	for i := range l.nodes {
		if l.sip(i) == first.Source.Addr {
			l.stops[i]()
		}
	}
	l.eventually("registration by the failover target", func() bool { return len(registers()) > 1 })
	second := registers()[1]
	if len(registers()) != 2 || second.CallID == first.CallID || second.Headers.Get("Contact") != first.Headers.Get("Contact") {
		t.Errorf("%d REGISTERs, %+v and %+v", len(registers()), first, second)
	}
	contact, err := sip.ParseAddress(second.Headers.Get("Contact"))
	if err != nil {
		t.Fatal(err)
	}
	uri := contact.URI.String()
	if res := registrar.invite(uri, first.Source.Addr); res.Status != 503 { // no phone has that number, and there is no other route
		t.Errorf("a call over the registration: %d %s", res.Status, res.Reason)
	}
	if res := newUA(t, "127.0.0.73").invite(uri, first.Source.Addr); res.Status != 407 {
		t.Errorf("an unknown source who has seen our Contact: %d %s", res.Status, res.Reason)
	}
}

// TestGatewayIsCalledByItsAddress uses a carrier that knows only one of our service addresses. The carrier receives the
// calls and OPTIONS of all nodes from that address, and sends its challenges there. It can hang up even after the node
// that owns the call or the address has died.
func TestGatewayIsCalledByItsAddress(t *testing.T) {
	for name, victim := range map[string]int{"owner of the call": 2, "owner of the line": 1} {
		t.Run(name, func(t *testing.T) { calledByItsAddress(t, victim) })
	}
}

func calledByItsAddress(t *testing.T, victim int) {
	l := newLab(t)
	l.objects(netip.MustParseAddrPort("127.0.0.52:9"))
	l.announced()
	carrier, caller := newUA(t, "127.0.0.72"), newUA(t, "127.0.0.51")
	carrier.asks = true
	at := netip.MustParseAddrPort(strings.TrimPrefix(carrier.Contact("", sip.UDP), "sip:@"))
	l.do(0, &core.SetParameter{Name: "SS_SIP_OPTIONS_CHECK_PERIOD", Value: "10"})
	l.do(0, &fsm.Put{Record: &directory.RoutingGateway{
		ID: "strict", Account: "telco", Prefixes: []string{"86139"}, Addrs: []core.Addr{{IP: at.Addr().As16(), Port: at.Port()}},
		Login: directory.Login{User: "4930", Password: l.nodes[0].Seal("strict", "secret"), ServiceAddr: l.sip(1).Addr().String()},
	}})
	heard := func(method sip.Method) (list []*sip.Request) {
		carrier.mu.Lock()
		defer carrier.mu.Unlock()
		for _, req := range carrier.got {
			if req.Method == method {
				list = append(list, req)
			}
		}
		return list
	}
	l.eventually("checks by two nodes", func() bool { return len(heard(sip.OPTIONS)) > 1 })
	for i, at := range []int{0, 2} { // the nodes at whose addresses the calls arrive
		if res := caller.invite("sip:8613900000009@"+l.sip(at).String(), l.sip(at)); res.Status != 200 {
			t.Fatalf("call %d: %d %s", i+1, res.Status, res.Reason)
		}
		if i > 0 {
			l.stops[victim]()
		}
		carrier.mu.Lock()
		bye := carrier.dialog.Request(sip.BYE)
		carrier.mu.Unlock()
		if res := carrier.ask(bye); res.Status != 200 {
			t.Errorf("the carrier's BYE to call %d: %d", i+1, res.Status)
		}
		if r := l.record(uint64(i + 1)); r.Reason != core.EndNormal || r.EndedBy != core.ByCallee || r.Egress != "strict" {
			t.Errorf("%+v", r)
		}
	}
	for _, req := range append(heard(sip.OPTIONS), heard(sip.INVITE)...) {
		if req.Source.Addr != l.sip(1) {
			t.Errorf("%s from %s, not from %s", req.Method, req.Source.Addr, l.sip(1))
		}
	}
}

// TestPhoneComesBack uses a phone that loses its connection during a call and registers again at another node. The
// phone must receive a BYE over the new connection, and a BYE that it sends over that connection must end the call.
func TestPhoneComesBack(t *testing.T) {
	l := newLab(t)
	l.objects(netip.MustParseAddrPort("127.0.0.52:9"))
	l.announced()
	const number = "8613900000001"
	l.do(0, &fsm.Put{Record: &directory.Phone{Number: number, Account: "acme", Secrets: []directory.Secret{
		{Algorithm: "SHA-256", Realm: "tandem", HA1: auth.HA1(number, "tandem", "wonder", auth.SHA256)},
	}}})
	caller := newUA(t, "127.0.0.51")
	for round, hangsUp := range []bool{false, true} {
		first := newUA(t, "127.0.0.71")
		first.register(l.sip(1), number, "wonder")
		if res := caller.invite("sip:"+number+"@"+l.sip(0).String(), l.sip(0)); res.Status != 200 {
			t.Fatalf("a call to the phone: %d %s", res.Status, res.Reason)
		}
		first.mu.Lock()
		dialog := first.dialog
		first.mu.Unlock()
		first.stop()
		again := newUA(t, "127.0.0.74") // the phone has moved to another network
		again.register(l.sip(2), number, "wonder")
		l.catchUp(l.nodes[2].Cluster().Applied())
		if hangsUp {
			dialog.Routes = "" // the old route set no longer applies
			req := dialog.Request(sip.BYE)
			req.Dest, req.Flow, req.FlowConn = sip.Peer{Addr: l.sip(0)}, netip.AddrPort{}, 0
			if res := again.ask(req); res.Status != 200 {
				t.Errorf("its BYE: %d", res.Status)
			}
		} else {
			if res := caller.ask(caller.dialog.Request(sip.BYE)); res.Status != 200 {
				t.Errorf("the caller's BYE: %d", res.Status)
			}
			l.eventually("the phone hears that the call is over", func() bool {
				again.mu.Lock()
				defer again.mu.Unlock()
				for _, req := range again.got {
					if req.Method == sip.BYE && req.CallID == dialog.CallID {
						return true
					}
				}
				return false
			})
		}
		if r := l.record(uint64(round + 1)); r.Reason != core.EndNormal {
			t.Errorf("%+v", r)
		}
		again.stop()
	}
}
