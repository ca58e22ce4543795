// Package phones serves what registers: it authenticates phones, takes their
// REGISTERs into the replicated state, and says whose a call is.
//
// It decides nothing that costs money: a call of a phone that has authenticated goes to call
// control with the phone's number, and the state machine decides. It never tells an unknown
// user from a wrong password. Repeated failures ban the user at that address, on all nodes and
// visibly in the blacklist; a phone that has authenticated is still served, whatever its
// neighbours or forgers send.
package phones

import (
	"cmp"
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/node/call"
	"tandem/sip"
	"tandem/sip/auth"
	"tandem/sip/registrar"
)

// Directory reads the local replica.
type Directory interface {
	View(fn func(*fsm.State))
	// LogTime is this node's estimate of log time.
	LogTime() fsm.Time
}

// Config is what the service works with. Key, Directory and Proposer are required.
type Config struct {
	Node fsm.NodeID
	// Incarnation returns that of the node, which may get a new one as it runs.
	Incarnation func() uint64
	Key         []byte // the cluster's key for nonces
	Directory   Directory
	Proposer    call.Proposer
	// Tell takes a source that has shown a right password, to tell the other nodes. It must
	// not block. nil: there are no others.
	Tell func(source netip.Addr)
	// Unknown hears of calls of unproven sources that have shown no password. It must not block.
	// nil: nobody does.
	Unknown func(UnprovenCalls)
	// Known says that a source counts as proven, whatever it has shown: a gateway, or somebody in
	// a trusted network. nil: nobody is.
	Known func(source netip.Addr) bool
	// Within says whether a phone may register now, or has done it too often.
	// nil: always.
	Within func(number string) bool
	// Offered are the algorithms that phones are asked for; none: all, but for phones that
	// give up on one that they do not know. An answer in another one is good, too.
	Offered []auth.Algorithm
	// Open returns a digest that is sealed in the state for its owner, "phone NUMBER" or
	// "customer GATEWAY". nil: they are not sealed.
	Open   func(owner string, sealed []byte) (ha1 []byte, ok bool)
	Probe  Probe        // nil: phones are not probed
	Logger *slog.Logger // nil discards
}

// Validate reports the first key whose value cannot be used.
func (c *Config) Validate() error {
	switch {
	case c.Directory == nil:
		return errors.New("phones: Directory is missing")
	case c.Proposer == nil:
		return errors.New("phones: Proposer is missing")
	case c.Incarnation == nil:
		return errors.New("phones: Incarnation is missing")
	}
	return nil
}

// commitWait bounds the wait of a REGISTER for its commit; the phone repeats it for
// 32 s.
const commitWait = 4 * time.Second

// Service is the phones' side of a node.
type Service struct {
	cfg   Config
	log   *slog.Logger
	stats Stats
	bans  bans
	watch watch

	digests digests
}

// New makes the service of a node.
func New(cfg Config) (*Service, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	return &Service{
		cfg: cfg, log: cfg.Logger, bans: newBans(), watch: newWatch(), digests: digests{phones: map[string]*ability{}},
	}, nil
}

// Listener is the service for one service address. Nonces of another time or place are not
// good here, so each listener that is opened asks its phones once.
type Listener struct {
	s      *Service
	ip     netip.Addr
	public netip.Addr
	digest atomic.Pointer[auth.Server]
}

// Listener makes the service of a service address that is known outside as public.
func (s *Service) Listener(ip, public netip.Addr) (*Listener, error) {
	l := &Listener{s: s, ip: ip, public: public}
	return l, l.ask(s.params().Realm)
}

// ask begins to ask for passwords of a realm.
func (l *Listener) ask(realm string) error {
	d, err := auth.NewServer(auth.Config{Key: l.s.cfg.Key, Realm: realm})
	if err == nil {
		l.digest.Store(d)
	}
	return err
}

// server follows SIP_REALM.
func (l *Listener) server() *auth.Server {
	d, realm := l.digest.Load(), l.s.params().Realm
	if d.Realm() != realm && l.ask(realm) == nil {
		d = l.digest.Load()
	}
	return d
}

// Stats returns the live counters.
func (s *Service) Stats() *Stats { return &s.stats }

// params reads the system parameters.
func (s *Service) params() (p fsm.Params) {
	s.cfg.Directory.View(func(st *fsm.State) { p = st.Params() })
	return p
}

// Caller returns the number of the phone, or the name of the mapping gateway, that
// sends an INVITE. Otherwise the INVITE has been answered, or deserves no answer.
func (l *Listener) Caller(req *sip.Request, tx *sip.ServerTx) (number, gateway string, ok bool) {
	user, ok := l.authenticate(req, tx, asProxy)
	if !ok {
		return "", "", false
	}
	l.s.cfg.Directory.View(func(st *fsm.State) {
		p, _ := st.PhoneOf(user)
		g, _ := st.GatewayOf(user)
		number, gateway = p.Number, g.ID
	})
	if number == "" && gateway == "" { // deleted a moment ago
		l.refuse(req, tx, req.Response(403, ""))
		return "", "", false
	}
	return number, gateway, true
}

// Register serves a REGISTER.
func (l *Listener) Register(req *sip.Request, tx *sip.ServerTx) {
	s := l.s
	s.stats.Registers.Add(1)
	user, ok := l.authenticate(req, tx, asServer)
	if !ok {
		return
	}
	var phone fsm.Phone
	if s.cfg.Directory.View(func(st *fsm.State) { phone, ok = st.PhoneOf(user) }); !ok {
		l.refuse(req, tx, req.Response(403, "")) // a gateway, which is not called where it registers
		return
	}
	reg, refusal := registrar.Parse(req, registrar.Limits{
		Longest: s.params().LongestBinding, Contacts: int(phone.MaxContacts), Own: []netip.Addr{l.ip, l.public},
	})
	if refusal != nil {
		l.refuse(req, tx, refusal.Response(req, ""))
		return
	}
	if reg.User != phone.Number && !strings.EqualFold(reg.User, cmp.Or(phone.User, phone.Number)) {
		l.refuse(req, tx, req.Response(403, "")) // for somebody else (RFC 3261 section 10.3, step 3)
		return
	}
	body := l.command(req, &reg, phone.Number)
	if body == nil || s.unchanged(body) {
		s.stats.Refreshed.Add(1)
		l.answer(req, tx, phone.Number)
		return
	}
	if s.cfg.Within != nil && !s.cfg.Within(phone.Number) {
		s.stats.Limited.Add(1)
		l.later(req, tx)
		return
	}
	now := time.Now()
	s.cfg.Proposer.Submit(call.Command{
		Priority: cluster.PriorityStart, Flow: req.Source.Addr.Addr().String(), Body: body, Since: now, Until: now.Add(commitWait),
	}, func(r fsm.Result, err error) {
		switch {
		case errors.Is(err, cluster.ErrTimeout):
			// Not 503, which a node may say without a lease: by now another one may have this
			// address, and have answered the phone.
			s.stats.Uncommitted.Add(1)
			l.respond(req, tx, 504)
		case err != nil:
			s.stats.Uncommitted.Add(1)
			l.later(req, tx)
		case r.Code == fsm.OK:
			s.stats.Bound.Add(1)
			l.answer(req, tx, phone.Number)
		case r.Code == fsm.Conflict: // older than what is known (RFC 3261 section 10.3, step 7)
			l.refuse(req, tx, req.Response(500, ""))
		default:
			s.log.Info("registration refused", "phone", phone.Number, "code", r.Code, "detail", r.Detail)
			l.refuse(req, tx, req.Response(403, ""))
		}
	})
}

// command is what a REGISTER wants committed; nil for one that only asks.
func (l *Listener) command(req *sip.Request, reg *registrar.Register, number string) fsm.Body {
	if reg.All {
		return &fsm.DropBinding{Number: number, CallID: reg.CallID, CSeq: reg.CSeq, Reason: "the phone's wish"}
	}
	if len(reg.Contacts) == 0 {
		return nil
	}
	body := &fsm.PutBinding{
		Number: number, CallID: reg.CallID, CSeq: reg.CSeq, Path: reg.Path, UserAgent: reg.UserAgent,
		Flow: fsm.Flow{ServiceAddr: l.ip.String(), Via: strings.ToLower(req.Source.Transport.String()), Peer: addrOf(req.Source.Addr)},
	}
	if req.Source.Transport.Stream() {
		body.Flow.Node, body.Flow.Incarnation = l.s.cfg.Node, l.s.cfg.Incarnation()
		body.Flow.ID = strconv.FormatUint(uint64(req.Conn), 10)
	}
	for _, c := range reg.Contacts {
		body.Contacts = append(body.Contacts, fsm.Contact{URI: c.URI, Instance: c.Instance, RegID: c.RegID, Q: c.Q, For: c.For})
	}
	return body
}

func addrOf(a netip.AddrPort) fsm.Addr { return fsm.Addr{IP: a.Addr().As16(), Port: a.Port()} }

// unchanged reports whether a REGISTER says nothing new, and what it renews has more
// than half of its time left: phones that register each minute cost no commit each time.
func (s *Service) unchanged(body fsm.Body) bool {
	put, ok := body.(*fsm.PutBinding)
	if !ok {
		return false
	}
	at := s.cfg.Directory.LogTime()
	var known []fsm.Binding
	s.cfg.Directory.View(func(st *fsm.State) { known = st.Bindings(put.Number) })
	for i := range put.Contacts {
		c := &put.Contacts[i]
		if !same(known, put, c, at) {
			return false
		}
	}
	return true
}

// same reports whether a contact is known as it is asked for.
func same(known []fsm.Binding, put *fsm.PutBinding, c *fsm.Contact, at fsm.Time) bool {
	for i := range known {
		b := &known[i]
		if b.Contact != c.URI || b.Q != c.Q || b.Flow != put.Flow || !slices.Equal(b.Path, put.Path) || b.CallID != put.CallID {
			continue
		}
		return c.For > 0 && b.Expires.Sub(at) > c.For/2 && put.CSeq > b.CSeq
	}
	return false
}

// answer tells a phone what is known of it.
func (l *Listener) answer(req *sip.Request, tx *sip.ServerTx, number string) {
	at := l.s.cfg.Directory.LogTime()
	var known []fsm.Binding
	l.s.cfg.Directory.View(func(st *fsm.State) { known = st.Bindings(number) })
	bound := make([]registrar.Bound, 0, len(known))
	for _, b := range known {
		c := registrar.Contact{URI: b.Contact, Q: b.Q, For: max(b.Expires.Sub(at), 0)}
		c.Instance, c.RegID = instanceOf(b)
		bound = append(bound, registrar.Bound{Contact: c, Path: b.Path})
	}
	l.send(req, tx, registrar.Answer(req, "", bound))
}

// instanceOf takes +sip.instance and reg-id out of a binding's name, if it has them.
func instanceOf(b fsm.Binding) (instance string, id uint32) {
	at := strings.LastIndexByte(b.ID, ';')
	if b.ID == b.Contact || at < 0 {
		return "", 0
	}
	n, err := strconv.ParseUint(b.ID[at+1:], 10, 32)
	if err != nil {
		return "", 0
	}
	return b.ID[:at], uint32(n)
}

func (l *Listener) respond(req *sip.Request, tx *sip.ServerTx, status int) {
	l.send(req, tx, req.Response(status, ""))
}

// refuse answers what a phone may not ask for.
func (l *Listener) refuse(req *sip.Request, tx *sip.ServerTx, res *sip.Response) {
	l.s.stats.Refused.Add(1)
	l.send(req, tx, res)
}

// later asks a phone to register again.
func (l *Listener) later(req *sip.Request, tx *sip.ServerTx) {
	res := req.Response(503, "")
	res.Headers.Add("Retry-After", "5")
	l.send(req, tx, res)
}

func (l *Listener) send(req *sip.Request, tx *sip.ServerTx, res *sip.Response) {
	if err := tx.Respond(res); err != nil {
		l.s.log.Debug("answer not sent", "to", req.Source, "status", res.Status, "err", err)
	}
}
