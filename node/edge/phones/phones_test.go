package phones

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"net"
	"net/netip"
	"net/textproto"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ledger"
	"tandem/fsm/members"
	"tandem/node/call"
	"tandem/sip"
	"tandem/sip/auth"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// world is a registrar with one phone, and the state behind it.
type world struct {
	t       *testing.T
	line    *Listener
	addr    netip.AddrPort
	service *Service
	proven  atomic.Int64            // correct passwords that were reported to the other nodes
	full    atomic.Bool             // simulates phones that exceed their registration rate limit
	peer    atomic.Pointer[Service] // another node of the cluster; nil: none
	overdue chan UnprovenCalls

	mu    sync.Mutex // guards the fields below
	state *fsm.State
	index uint64
	at    core.Time
	err   error // the error that commits fail with
}

func newWorld(t *testing.T, offered ...auth.Algorithm) *world {
	t.Helper()
	w := &world{t: t, state: fsm.New(fsm.Config{}), at: core.Time(1_700_000_000_000_000), overdue: make(chan UnprovenCalls, 10)}
	secrets := []directory.Secret{
		{Algorithm: "SHA-256", Realm: "tandem", HA1: auth.HA1("1001", "tandem", "wonder", auth.SHA256)},
		{Algorithm: "MD5", Realm: "tandem", HA1: auth.HA1("1001", "tandem", "wonder", auth.MD5)},
	}
	w.apply(&members.NodeUp{Node: "n1", Incarnation: 1, Level: fsm.Level})
	w.apply(&fsm.Put{Record: &ledger.Account{ID: "acme", Type: ledger.Customer, Currency: "USD"}})
	w.apply(&fsm.Put{Record: &directory.Phone{Number: "1001", Account: "acme", Secrets: secrets, MaxContacts: 2}})
	for _, number := range []string{"1002", "1003"} {
		w.apply(&fsm.Put{Record: &directory.Phone{Number: number, Account: "acme", Secrets: []directory.Secret{
			{Algorithm: "SHA-256", Realm: "tandem", HA1: auth.HA1(number, "tandem", "wonder", auth.SHA256)},
			{Algorithm: "MD5", Realm: "tandem", HA1: auth.HA1(number, "tandem", "wonder", auth.MD5)},
		}}})
	}

	conn, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.MustParseAddrPort("127.0.0.1:0")))
	if err != nil {
		t.Fatal(err)
	}
	w.addr = conn.LocalAddr().(*net.UDPAddr).AddrPort()
	w.service, err = New(Config{
		Node: "n1", Incarnation: func() uint64 { return 1 }, Key: []byte("0123456789abcdef"), Directory: w, Proposer: w, CredentialKey: []byte("credentials"),
		Tell: w.tell, Unknown: func(k UnprovenCalls) { w.overdue <- k }, Offered: offered,
		Within: func(string) bool { return !w.full.Load() },
	})
	if err != nil {
		t.Fatal(err)
	}
	if w.line, err = w.service.Listener(netip.MustParseAddr("203.0.113.20"), netip.MustParseAddr("203.0.113.20")); err != nil {
		t.Fatal(err)
	}
	e, err := sip.New(sip.Config{Packet: conn, Public: w.addr.String(), Handler: w})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- e.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	return w
}

func (w *world) tell(l Login) {
	if !l.Wrong {
		w.proven.Add(1)
	}
	if peer := w.peer.Load(); peer != nil {
		peer.Hear(l)
	}
}

// Request implements sip.Handler as a node does.
func (w *world) Request(req *sip.Request, tx *sip.ServerTx) {
	if tx == nil {
		return
	}
	if req.Method == sip.REGISTER {
		w.line.Register(req, tx)
		return
	}
	if number, _, ok := w.line.Caller(req, tx); ok {
		res := req.Response(480, "t")
		res.Headers.Add("X-Number", number)
		res.Headers.Add("X-Credential", req.Credential)
		w.line.send(req, tx, res)
	}
}
func (*world) Canceled(*sip.ServerTx, *sip.Request) {}
func (*world) AckTimeout(*sip.ServerTx)             {}
func (*world) UnmatchedResponse(*sip.Response)      {}

func (w *world) View(fn func(*fsm.State)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	fn(w.state)
}

func (w *world) LogTime() core.Time {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.at
}

// Submit implements call.Proposer.
func (w *world) Submit(c call.Command, done func(fsm.Result, error)) {
	w.mu.Lock()
	err := w.err
	w.mu.Unlock()
	if err != nil {
		done(fsm.Result{}, err)
		return
	}
	done(w.apply(c.Body), nil)
}

func (w *world) apply(body core.Body) fsm.Result {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.index++
	out := w.state.Apply(w.index, fsm.Entry{At: w.at, Commands: []core.Command{{
		Origin: core.Origin{Node: "n1", Incarnation: 1, Seq: w.index, Low: w.index}, Body: body,
	}}})
	return out.Results[0]
}

// pass lets log time pass.
func (w *world) pass(d time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.at = w.at.Add(d)
}

// commands returns the number of commands so far.
func (w *world) commands() uint64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.index
}

// phone is a client with a socket of its own.
type phone struct {
	login          string // the user name for authentication, if it is not user
	t              *testing.T
	conn           *net.UDPConn
	user, password string
	cseq           int
	count          int
	once           bool // the phone never retransmits
	fastRetransmit bool // the phone retransmits requests with credentials as quickly as other requests
}

func (w *world) phone(user, password string) *phone {
	w.t.Helper()
	return w.phoneAt("127.0.0.1", user, password)
}

func (w *world) phoneAt(ip, user, password string) *phone {
	w.t.Helper()
	conn, err := net.DialUDP("udp", &net.UDPAddr{IP: net.ParseIP(ip)}, net.UDPAddrFromAddrPort(w.addr))
	if err != nil {
		w.t.Fatal(err)
	}
	w.t.Cleanup(func() { conn.Close() })
	return &phone{t: w.t, conn: conn, user: user, password: password}
}

// answer is the response that a phone receives: its status and headers.
type answer struct {
	status int
	header textproto.MIMEHeader
	text   string
}

// send sends a request, with or without credentials, and waits for the response. Status 0 means no response.
func (p *phone) send(method string, challenge []string, lines ...string) answer {
	p.t.Helper()
	p.cseq++
	const uri = "sip:tandem"
	text := fmt.Sprintf("%s %s SIP/2.0\r\nVia: SIP/2.0/UDP %s;rport;branch=z9hG4bK%s%d\r\nMax-Forwards: 70\r\n"+
		"From: <sip:%s@tandem>;tag=f\r\nTo: <sip:%s@tandem>\r\nCall-ID: %s\r\nCSeq: %d %s\r\nContent-Length: 0\r\n",
		method, uri, p.conn.LocalAddr(), p.user, p.cseq, p.user, p.user, p.conn.LocalAddr(), p.cseq, method)
	if challenge != nil {
		p.count++
		value, err := auth.Answer(challenge, auth.Credentials{User: cmp.Or(p.login, p.user), Password: p.password}, method, uri, p.count)
		if err != nil {
			p.t.Fatal(err)
		}
		name := "Authorization"
		if method == "INVITE" {
			name = "Proxy-Authorization"
		}
		text += name + ": " + value + "\r\n"
	}
	for _, line := range lines {
		text += line + "\r\n"
	}
	pause := shortPause
	if challenge != nil && !p.fastRetransmit && !p.once {
		pause = longPause // each retransmission of a wrong password would count again
	}
	for end := time.Now().Add(longPause); time.Now().Before(end); {
		if _, err := p.conn.Write([]byte(text + "\r\n")); err != nil {
			p.t.Fatal(err)
		}
		if a := p.read(pause); a.status != 0 || p.once {
			return a
		}
	}
	return answer{}
}

// shortPause is the wait for a response that may not come. longPause is the wait for a response that is expected.
const shortPause, longPause = 100 * time.Millisecond, 10 * time.Second

// read waits for a response. If the phone retransmits, responses to earlier requests are skipped.
func (p *phone) read(within time.Duration) answer {
	p.t.Helper()
	if err := p.conn.SetReadDeadline(time.Now().Add(within)); err != nil {
		p.t.Fatal(err)
	}
	b := make([]byte, 4096)
	n, err := p.conn.Read(b)
	if err != nil {
		return answer{}
	}
	r := textproto.NewReader(bufio.NewReader(strings.NewReader(string(b[:n]))))
	first, _ := r.ReadLine()
	header, err := r.ReadMIMEHeader()
	if err != nil {
		p.t.Fatal(err)
	}
	if cseq, _ := strconv.Atoi(strings.Fields(header.Get("CSeq"))[0]); cseq < p.cseq && !p.once {
		return p.read(within)
	}
	status, _ := strconv.Atoi(strings.Fields(first)[1])
	return answer{status, header, string(b[:n])}
}

// register sends a REGISTER and answers the challenge.
func (p *phone) register(lines ...string) answer {
	p.t.Helper()
	a := p.send("REGISTER", nil, lines...)
	if a.status != 401 {
		return a
	}
	p.count = 0
	return p.send("REGISTER", a.header.Values("Www-Authenticate"), lines...)
}

func TestRegister(t *testing.T) {
	w := newWorld(t)
	p := w.phone("1001", "wonder")
	contact := "Contact: <sip:1001@198.51.100.7:5070>;expires=600"
	a := p.register(contact)
	if a.status != 200 || a.header.Get("Contact") != "<sip:1001@198.51.100.7:5070>;expires=600" {
		t.Fatalf("got %+v", a)
	}
	var bound []directory.Binding
	w.View(func(s *fsm.State) { bound = s.Directory.Bindings("1001") })
	if len(bound) != 1 || bound[0].Flow.ServiceAddr != "203.0.113.20" || bound[0].Flow.Via != "udp" || bound[0].Flow.Peer.IsZero() {
		t.Fatalf("bindings %+v", bound)
	}

	before := w.commands()
	w.pass(100 * time.Second)
	if a := p.register(contact); a.status != 200 || a.header.Get("Contact") != "<sip:1001@198.51.100.7:5070>;expires=500" {
		t.Errorf("a refresh got %+v", a)
	}
	if w.commands() != before {
		t.Error("a refresh that says nothing new was committed")
	}
	w.pass(250 * time.Second)
	if a := p.register(contact); a.status != 200 || w.commands() != before+1 {
		t.Errorf("after half of the time: %+v, %d commands", a, w.commands()-before)
	}

	if a := p.register("Contact: *", "Expires: 0"); a.status != 200 || a.header.Get("Contact") != "" {
		t.Errorf("all go: %+v", a)
	}
	if a := p.register(); a.status != 200 || a.header.Get("Contact") != "" {
		t.Errorf("a question: %+v", a)
	}
}

func TestRegisterRefusals(t *testing.T) {
	w := newWorld(t)
	p := w.phone("1001", "wonder")
	for _, tt := range []struct {
		name   string
		lines  []string
		status int
	}{
		{"short", []string{"Contact: <sip:a@198.51.100.7>;expires=10"}, 423},
		{"at ourselves", []string{"Contact: <sip:a@203.0.113.20>"}, 403},
		{"three of two", []string{"Contact: <sip:a@198.51.100.7>, <sip:b@198.51.100.7>, <sip:c@198.51.100.7>"}, 403},
	} {
		if a := p.register(tt.lines...); a.status != tt.status {
			t.Errorf("%s: %d, want %d", tt.name, a.status, tt.status)
		}
	}
	if n := w.service.Stats().Refused.Load(); n != 3 {
		t.Errorf("%d of 3 refusals are counted", n)
	}
	for _, tt := range []struct {
		err    error
		status int
		later  string
	}{
		{cluster.ErrBusy, 503, "5"},
		{cluster.ErrUnsent, 504, ""}, // so late that another node may have the address
	} {
		w.mu.Lock()
		w.err = tt.err
		w.mu.Unlock()
		if a := p.register("Contact: <sip:a@198.51.100.7>"); a.status != tt.status || a.header.Get("Retry-After") != tt.later {
			t.Errorf("%v: %+v", tt.err, a)
		}
	}
}

// Some phones give up when they are asked for an algorithm that they do not know,
// even if the next one is MD5.
func TestMD5Alone(t *testing.T) {
	w := newWorld(t, auth.MD5)
	p := w.phone("1001", "wonder")
	asked := p.send("REGISTER", nil).header.Values("Www-Authenticate")
	if len(asked) != 1 || !strings.Contains(asked[0], "algorithm=MD5") {
		t.Errorf("asked for %q", asked)
	}
	if a := p.register("Contact: <sip:a@198.51.100.7>"); a.status != 200 {
		t.Errorf("got %+v", a)
	}
}

// Unknown users get the same responses as known users, byte for byte, apart from their names and random values. A test
// in sip/auth checks that the timing is the same too.
func TestUnknownUsersLookAlike(t *testing.T) {
	w := newWorld(t)
	hear := func(user string) (texts []string) {
		p := w.phone(user, "guess")
		random := regexp.MustCompile(`(nonce=".{8}|tag=).{16}[^" ;\r]*`) // the length must stay the same
		for _, method := range []string{"REGISTER", "INVITE"} {
			asked := p.send(method, nil)
			challenge := append(asked.header.Values("Www-Authenticate"), asked.header.Values("Proxy-Authenticate")...)
			p.count = 0
			_, port, _ := net.SplitHostPort(p.conn.LocalAddr().String())
			for _, a := range []answer{asked, p.send(method, challenge)} {
				// Random values are masked first, because they can contain the digits of the port.
				text := random.ReplaceAllStringFunc(a.text, func(s string) string { return strings.Repeat("x", len(s)) })
				texts = append(texts, strings.NewReplacer(user, "USER", port, "PORT").Replace(text))
			}
		}
		return texts
	}
	known, unknown := hear("1001"), hear("1009")
	for i := range known {
		if known[i] != unknown[i] || !strings.HasPrefix(known[i], "SIP/2.0 40") {
			t.Errorf("known:\n%s\nunknown:\n%s", known[i], unknown[i])
		}
	}
}

func TestCallersAreAsked(t *testing.T) {
	w := newWorld(t)
	p := w.phone("1001", "wonder")
	a := p.send("INVITE", nil)
	for a.status == 100 {
		a = p.read(longPause)
	}
	if a.status != 407 || len(a.header.Values("Proxy-Authenticate")) != 2 {
		t.Fatalf("got %+v", a)
	}
	a = p.send("INVITE", a.header.Values("Proxy-Authenticate"))
	for a.status == 100 {
		a = p.read(longPause)
	}
	if a.status != 480 || a.header.Get("X-Number") != "1001" {
		t.Errorf("got %+v", a)
	}
}
