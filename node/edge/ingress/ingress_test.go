package ingress

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ledger"
	"tandem/fsm/lists"
	"tandem/fsm/members"
	"tandem/node/call"
	"tandem/node/data/replica/replicatest"
	"tandem/node/edge/admission"
	"tandem/node/edge/gateways"
	"tandem/node/edge/phones"
	"tandem/node/failover/listener"
	"tandem/sip"
)

// nothing is a stub directory and proposer that is never called.
type nothing struct{}

func (nothing) View(func(*fsm.State))                        {}
func (nothing) LogTime() core.Time                           { return 0 }
func (nothing) Submit(call.Command, func(fsm.Result, error)) {}

// From a source that is not a gateway, only messages that may come from a phone or belong to a call are accepted.
func TestWhatUnknownSourcesMaySay(t *testing.T) {
	service, err := phones.New(phones.Config{Directory: nothing{}, Proposer: nothing{}, Incarnation: func() uint64 { return 1 }})
	if err != nil {
		t.Fatal(err)
	}
	f := &Filter{Phones: service, Admission: admission.New(nil)}
	other := netip.MustParseAddr("198.51.100.8")
	for _, tt := range []struct {
		src   netip.Addr
		first string
		want  bool
	}{
		{other, "REGISTER sip:x SIP/2.0\r\n", true},
		{other, "BYE sip:x SIP/2.0\r\nTo: <sip:x@y>;tag=1\r\n\r\n", true},
		{other, "BYE sip:x SIP/2.0\r\nTo: <sip:x@y>\r\n\r\n", false}, // belongs to no call
		{other, "", true}, // a new connection
		{other, "SUBSCRIBE sip:x SIP/2.0\r\nTo: <sip:x@y>\r\n\r\n", false},
		{other, "ACK sip:x SIP/2.0\r\n", true},
		{other, "INVITE sip:x SIP/2.0\r\nt : <sip:x@y>;tag=1\r\n\r\n", true},
		{other, "INVITE sip:x SIP/2.0\r\nTo: <sip:x@y>\r\n\r\n", true},
		{other, "SIP/2.0 200 OK\r\n", true},
		{other, "OPTIONS sip:x SIP/2.0\r\n", false},
	} {
		if got := f.hears(netip.AddrPortFrom(tt.src, 5060), []byte(tt.first)); got != tt.want {
			t.Errorf("%q from %s: heard %v, want %v", tt.first, tt.src, got, tt.want)
		}
	}
}

// REGISTERs are rate-limited per address.
func TestRegistersOfAnAddress(t *testing.T) {
	service, err := phones.New(phones.Config{Directory: nothing{}, Proposer: nothing{}, Incarnation: func() uint64 { return 1 }})
	if err != nil {
		t.Fatal(err)
	}
	f := &Filter{Phones: service, Admission: admission.New(nil)}
	office := netip.MustParseAddrPort("198.51.100.7:5060")
	heard, began := 0, time.Now()
	for range 10 * registersOfAddress {
		if f.mayRegister(sip.Peer{Addr: office}) {
			heard++
		}
	}
	if most := registersOfAddress * (1 + time.Since(began).Seconds()); heard < registersOfAddress || float64(heard) > most {
		t.Errorf("%d REGISTERs were heard, want %d", heard, registersOfAddress)
	}
	if !f.mayRegister(sip.Peer{Transport: sip.TLS, Addr: office}) {
		t.Error("datagrams have silenced a connection")
	}
	if !f.mayRegister(sip.Peer{Addr: netip.MustParseAddrPort("198.51.100.8:5060")}) {
		t.Error("another address is not heard")
	}
}

// calls sends INVITEs through the filter, and returns the first response to each and the total time taken.
func calls(t *testing.T, f *Filter, uri string, count int) (answers []string, took time.Duration) {
	t.Helper()
	packet, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	f.Logger = slog.New(slog.DiscardHandler)
	l := new(listener.Listener)
	l.Endpoint, err = sip.New(sip.Config{Packet: packet, Handler: &admitter{f: f, listener: l, next: answering{}}})
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- l.Endpoint.Run(ctx) }()
	defer func() {
		stop()
		if err := <-done; err != nil {
			t.Error(err)
		}
	}()
	caller, err := net.Dial("udp", packet.LocalAddr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer caller.Close()
	began, b := time.Now(), make([]byte, 4096)
	for i := range count {
		fmt.Fprintf(caller, "INVITE %s SIP/2.0\r\nVia: SIP/2.0/UDP h;rport;branch=z9hG4bK%[2]d\r\nFrom: <sip:a@h>;tag=a\r\nTo: <sip:1@h>\r\n"+
			"Call-ID: %[2]d\r\nCSeq: 1 INVITE\r\nContact: <sip:a@h>\r\nContent-Length: 0\r\n\r\n", uri, i)
		if err := caller.SetReadDeadline(time.Now().Add(10 * time.Second)); err != nil {
			t.Fatal(err)
		}
		for len(answers) == i {
			size, err := caller.Read(b)
			if err != nil {
				t.Fatal(err)
			}
			if text := string(b[:size]); strings.Contains(text, fmt.Sprintf("Call-ID: %d\r\n", i)) { // skip old responses
				answers = append(answers, text)
			}
		}
	}
	return answers, time.Since(began)
}

// within checks that only as many calls were accepted as the limit allows. The other calls must get a 503, with or
// without Retry-After as expected.
func within(t *testing.T, most int, answers []string, took time.Duration, retry bool) (refused uint64) {
	t.Helper()
	taken := 0
	for i, answer := range answers {
		switch {
		case strings.HasPrefix(answer, "SIP/2.0 200"):
			taken++
		case !strings.HasPrefix(answer, "SIP/2.0 503") || strings.Contains(answer, "Retry-After: 1\r\n") != retry:
			t.Errorf("call %d got %s", i, answer)
		}
	}
	if hasCapacity := float64(most) * (1 + took.Seconds()); taken < most || float64(taken) > hasCapacity {
		t.Errorf("%d calls were taken, want %d", taken, most)
	}
	return uint64(len(answers) - taken)
}

// A node accepts a limited number of new calls per second and sends the rest elsewhere, except for emergency calls.
func TestNewCallsOfANode(t *testing.T) {
	const most = 3
	state, _ := replicatest.New(t, nil)
	f := &Filter{Admission: admission.New(nil), Throttle: new(admission.Throttle), State: state, Open: new(atomic.Bool), MaxCPS: most}
	replicatest.Apply(t, f.State, 1, &members.NodeUp{Node: "n1", Incarnation: 1, Level: fsm.Level})
	if f.urgent(&sip.Request{URI: "urn:service:sos"}) {
		t.Error("a service URN avoids the limits, although the switch has no emergency number")
	}
	replicatest.Apply(t, f.State, 2, &fsm.Put{Record: &lists.NumberList{Name: "emergency", Numbers: []string{"112"}}})
	f.Admission.SetIngress(admission.Ingress{ID: "in", From: []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}}, time.Now())
	answers, took := calls(t, f, "sip:1@h", 3*most)
	if refused := within(t, most, answers, took, true); f.Admission.Totals()[core.EndOverload] != refused {
		t.Errorf("%v are counted, want %d", f.Admission.Totals(), refused)
	}
	f.Admission.SetIngress(admission.Ingress{ID: "in", CPS: 1, From: []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}}, time.Now())
	if urgent, _ := calls(t, f, "sip:112@h", 3*most); slices.ContainsFunc(urgent, func(a string) bool { return !strings.HasPrefix(a, "SIP/2.0 200") }) {
		t.Errorf("calls to an emergency number got %q", urgent)
	}
	if !f.urgent(&sip.Request{URI: "urn:service:sos.fire"}) {
		t.Error("a call to an emergency service is subject to the limits")
	}
}

// Calls that arrive over one of our registrations are subject to their gateway's rate limit, whatever their source.
func TestNewCallsOverARegistration(t *testing.T) {
	const most = 3
	state, _ := replicatest.New(t, nil)
	f := &Filter{Admission: admission.New(nil), Throttle: new(admission.Throttle), State: state, Open: new(atomic.Bool)}
	f.Gateways, _ = gateways.New(gateways.Config{State: state})
	f.Phones, _ = phones.New(phones.Config{Directory: nothing{}, Proposer: nothing{}, Incarnation: func() uint64 { return 1 }})
	replicatest.Apply(t, f.State, 1, &members.NodeUp{Node: "n1", Incarnation: 1, Level: fsm.Level, Addresses: []members.ServiceAddress{{IP: "10.0.0.1"}}})
	replicatest.Apply(t, f.State, 2,
		&fsm.Put{Record: &ledger.Account{ID: "acme", Type: ledger.Customer, Currency: "USD"}},
		&fsm.Put{Record: &ledger.Account{ID: "telco", Type: ledger.Carrier, Currency: "USD"}},
		&fsm.Put{Record: &directory.MappingGateway{ID: "in", Account: "acme", MaxCPS: most, Addrs: []core.Prefix{{Bits: 128}}}},
		&fsm.Put{Record: &directory.RoutingGateway{ID: "out", Account: "telco", Host: "h", Login: directory.Login{User: "u", Register: true, MappingGateway: "in", Anywhere: true}}},
		&directory.Registered{Gateway: "out", ServiceAddr: "10.0.0.1", Mark: "secret"})
	answers, took := calls(t, f, "sip:u@h;REG=N52XI.s%65cret", 3*most) // "out" in base32, as a carrier may respell it
	if refused := within(t, most, answers, took, false); f.Admission.Totals()[core.EndCPS] != refused {
		t.Errorf("%v are counted, want %d", f.Admission.Totals(), refused)
	}
}

// answering answers everything with 200.
type answering struct{}

func (answering) Request(req *sip.Request, tx *sip.ServerTx) {
	if tx != nil {
		_ = tx.Respond(req.Response(200, "")) // the test waits for it
	}
}
func (answering) Canceled(*sip.ServerTx, *sip.Request) {}
func (answering) AckTimeout(*sip.ServerTx)             {}
func (answering) UnmatchedResponse(*sip.Response)      {}
