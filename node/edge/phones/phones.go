// Package phones serves the phones and SIP gateways that register with the switch. It authenticates them, commits
// their registrations to the replicated state, and identifies the phone or gateway that places a call.
//
// The package makes no billing decisions. A call from an authenticated phone goes to call control with the phone's
// number, and the state machine decides. Responses never reveal whether the user or the password was wrong. Repeated
// failures ban the user at that address on all nodes, and the ban is visible in the blacklist. A phone that has
// authenticated is still served, regardless of what other devices at its address or spoofed packets do.
//
// Nonces are stateless, and a digest response is valid on only one node, so a failover target sends a new challenge. A
// REGISTER that changes nothing needs no commit until half of the registration's lifetime has passed.
package phones

import (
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
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/fraud"
	"tandem/node/call"
	"tandem/sip"
	"tandem/sip/auth"
	"tandem/sip/registrar"
)

// Directory gives read access to the local replica of the state.
type Directory interface {
	View(fn func(*fsm.State))
	// LogTime estimates the current time on the cluster's clock. Raft log entries take their timestamps from this
	// clock.
	LogTime() core.Time
}

// Config configures a Service. Key, Incarnation, Directory and Proposer are required.
type Config struct {
	Node core.NodeID
	// Incarnation returns the number under which the node last announced itself to the cluster. The number can change
	// while the process runs.
	Incarnation func() uint64
	Key         []byte // the cluster's key for nonces
	// CredentialKey is the cluster's key for the passwords of short-lived credentials. Without it, none is accepted.
	CredentialKey []byte
	Directory     Directory
	Proposer      call.Proposer
	// Tell broadcasts the result of a password check to the other nodes, which pass it to [Service.Hear]. Tell must not
	// block. It may be nil if there are no other nodes.
	Tell func(Login)
	// Unknown, if not nil, is called with a summary of the calls from a source that was challenged and did not
	// authenticate in time. It must not block.
	Unknown func(UnprovenCalls)
	// Banned, if not nil, is called for each login that a blacklist entry rejects.
	Banned func(fraud.Key)
	// Known reports whether a source is a gateway or in a trusted network. Such a source is exempt from the limits on
	// sources that have not authenticated. If Known is nil, no source is exempt.
	Known func(source netip.Addr) bool
	// Within reports whether the phone with the given number is within its rate limit for registrations. If Within is
	// nil, registrations are not limited.
	Within func(number string) bool
	// Offered lists the digest algorithms offered in challenges. If it is empty, all algorithms are offered, except to
	// phones that fail when a challenge contains an unknown algorithm. The list affects only challenges: a phone may
	// respond with an algorithm that was not offered.
	Offered []auth.Algorithm
	// Open decrypts an HA1 digest from the replicated state. The argument owner names the phone or mapping gateway that
	// the digest was encrypted for, as "phone NUMBER" or "customer GATEWAY". If Open is nil, digests are not encrypted.
	Open func(owner string, sealed []byte) (ha1 []byte, ok bool)
	// Reconnect, if not nil, is called for a binding whose connection has ended with an earlier owner of its address. It
	// must not block.
	Reconnect func(directory.Flow)
	Probe     Probe        // if nil, phones are not probed
	Logger    *slog.Logger // nil disables logging
}

// Validate returns an error for the first of Directory, Proposer and Incarnation that is missing.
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

// commitWait is how long a REGISTER waits for its commit. The phone retransmits the request for 32 s.
const commitWait = 4 * time.Second

// connectionLifetime is the longest lifetime that a device is told if it registers over a connection. Only the device can
// reopen a connection that has ended in a move, and many devices do so only to register. The stored binding has the
// lifetime that the device has asked for, so most refreshes need no commit.
const connectionLifetime = time.Minute

// Service authenticates and registers phones on one node.
type Service struct {
	cfg   Config
	log   *slog.Logger
	stats Stats
	bans  bans
	watch watch

	digests digests
}

// New returns a Service, or an error if cfg is invalid.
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

// Listener serves the phones on one service address. It does not accept nonces issued by an earlier listener or on
// another address, so a newly opened listener challenges each phone once.
type Listener struct {
	// Epoch is the epoch of the service address, and Replace is [sip.Endpoint.Replace]. Set both before the first REGISTER
	// arrives over a connection.
	Epoch   core.Epoch
	Replace func(earlier sip.Conn, req *sip.Request)

	s      *Service
	ip     netip.Addr
	public netip.Addr
	digest atomic.Pointer[auth.Server]
}

// Listener returns a Listener that serves phones on a service address. The second argument is the corresponding public
// IP address, to which the phones send their requests.
func (s *Service) Listener(ip, public netip.Addr) (*Listener, error) {
	l := &Listener{s: s, ip: ip, public: public}
	return l, l.ask(s.params().Realm)
}

// ask sets the realm of digest authentication challenges, by replacing the listener's auth.Server.
func (l *Listener) ask(realm string) error {
	d, err := auth.NewServer(auth.Config{Key: l.s.cfg.Key, Realm: realm})
	if err == nil {
		l.digest.Store(d)
	}
	return err
}

// server returns the digest server, replacing it first if the system parameter SIP_REALM has changed.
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
func (s *Service) params() (p core.Params) {
	s.cfg.Directory.View(func(st *fsm.State) { p = st.Params() })
	return p
}

// Caller authenticates an INVITE and returns the number of the phone or the name of the mapping gateway that sent it.
// It sets req.Credential. If ok is false, it has already responded to the INVITE or dropped it.
func (l *Listener) Caller(req *sip.Request, tx *sip.ServerTx) (number, gateway string, ok bool) {
	user, ok := l.authenticate(req, tx, asProxy)
	if !ok {
		return "", "", false
	}
	l.s.cfg.Directory.View(func(st *fsm.State) {
		p, _ := st.Directory.PhoneOf(user)
		g, _ := st.Directory.GatewayOf(user)
		number, gateway = p.Number, g.ID
		if p, k := st.Directory.CredentialOf(user); p != nil {
			number, req.Credential = p.Number, k.ID
		}
	})
	if number == "" && gateway == "" { // the user is only a routing gateway, or was deleted just now
		l.refuse(req, tx, req.Response(403, ""))
		return "", "", false
	}
	return number, gateway, true
}

// Subscriber authenticates a request within a call, and returns the name under which its sender registers. The sender
// must be allowed to register from its address. It sets req.Credential. If ok is false, it has already responded to the
// request or dropped it.
func (l *Listener) Subscriber(req *sip.Request, tx *sip.ServerTx) (name string, ok bool) {
	user, ok := l.authenticate(req, tx, asProxy)
	if !ok {
		return "", false
	}
	l.s.cfg.Directory.View(func(st *fsm.State) {
		who, found := st.Directory.SubscriberOf(user)
		req.Credential = who.Credential
		name, ok = who.Name, found && st.Directory.MayRegister(who.Name, l.flowOf(req))
	})
	if !ok {
		l.refuse(req, tx, req.Response(403, ""))
	}
	return name, ok
}

func (l *Listener) flowOf(req *sip.Request) directory.Flow {
	return directory.Flow{ServiceAddr: l.ip.String(), Via: req.Source.Transport.Name(), Peer: addrOf(req.Source.Addr)}
}

// Register handles a REGISTER request. It authenticates the sender, commits any change of its bindings, and responds.
func (l *Listener) Register(req *sip.Request, tx *sip.ServerTx) {
	s := l.s
	s.stats.Registers.Add(1)
	user, ok := l.authenticate(req, tx, asServer)
	if !ok {
		return
	}
	var who directory.Subscriber
	s.cfg.Directory.View(func(st *fsm.State) { who, ok = st.Directory.SubscriberOf(user) })
	if !ok || req.LocalPort() != 0 { // calls to a contact leave from the usual SIP port, which a NAT would not let in
		l.refuse(req, tx, req.Response(403, ""))
		return
	}
	reg, refusal := registrar.Parse(req, registrar.Limits{
		Longest: who.Longest, Contacts: who.Contacts, Own: []netip.Addr{l.ip, l.public},
	})
	if refusal != nil {
		l.refuse(req, tx, refusal.Response(req, ""))
		return
	}
	if !namesSubscriber(reg.User, who) || reg.All && who.Credential != "" {
		l.refuse(req, tx, req.Response(403, "")) // changes the contacts of others (RFC 3261 section 10.3, step 3)
		return
	}
	body := l.command(req, &reg, who)
	if body == nil || s.unchanged(body) {
		s.stats.Refreshed.Add(1)
		l.answer(req, tx, who.Name)
		return
	}
	if s.cfg.Within != nil && !s.cfg.Within(who.Name) {
		s.stats.Limited.Add(1)
		l.later(req, tx)
		return
	}
	earlier := l.earlierConnections(body)
	now := time.Now()
	s.cfg.Proposer.Submit(call.Command{
		Priority: cluster.PriorityStart, Flow: req.Source.Addr.Addr().String(), Body: body, Since: now, Until: now.Add(commitWait),
	}, func(r fsm.Result, err error) {
		switch {
		case errors.Is(err, cluster.ErrTimeout):
			// Respond with 504 rather than 503, because a node that has lost its lease suppresses a 504 but still sends
			// a 503. Such a node must stay silent: another node may have taken over this address and already answered
			// the phone.
			s.stats.Uncommitted.Add(1)
			l.respond(req, tx, 504)
		case err != nil:
			s.stats.Uncommitted.Add(1)
			l.later(req, tx)
		case r.Code == core.OK:
			s.stats.Bound.Add(1)
			for _, conn := range earlier { // the device gets what it has missed, such as the answer to its call
				l.Replace(conn, req)
			}
			l.answer(req, tx, who.Name)
		case r.Code == core.Conflict: // out-of-order REGISTER (RFC 3261 section 10.3, step 7)
			l.refuse(req, tx, req.Response(500, ""))
		default:
			s.log.Info("registration refused", "user", user, "code", r.Code, "detail", r.Detail)
			l.refuse(req, tx, req.Response(403, ""))
		}
	})
}

// namesSubscriber reports whether the user part of a URI, which may have escapes, is a name that a subscriber may register.
func namesSubscriber(user string, who directory.Subscriber) bool {
	return slices.ContainsFunc([]string{user, sip.Unescaped(user)}, func(name string) bool {
		return name == who.Users[0] || strings.EqualFold(name, who.Users[1])
	})
}

// earlierConnections returns the connections that a REGISTER replaces if it is accepted.
func (l *Listener) earlierConnections(body core.Body) (all []sip.Conn) {
	put, ok := body.(*directory.PutBinding)
	if !ok {
		return nil
	}
	var known []directory.Binding
	l.s.cfg.Directory.View(func(st *fsm.State) { known = st.Directory.Bindings(put.Number) })
	for i := range known {
		own := put.Flow.Credential == "" || put.Flow.Credential == known[i].Flow.Credential // or it would get another device's requests
		if conn, err := strconv.ParseUint(known[i].Flow.ID, 10, 64); err == nil && own && put.Reconnects(&known[i]) {
			all = append(all, sip.Conn(conn))
		}
	}
	return all
}

// command returns the command to commit for a REGISTER, or nil if the request only queries the bindings.
func (l *Listener) command(req *sip.Request, reg *registrar.Register, who directory.Subscriber) core.Body {
	number := who.Name
	if reg.All {
		return &directory.DropBinding{Number: number, CallID: reg.CallID, CSeq: reg.CSeq, Reason: "requested by the phone"}
	}
	if len(reg.Contacts) == 0 {
		return nil
	}
	body := &directory.PutBinding{
		Number: number, CallID: reg.CallID, CSeq: reg.CSeq, Path: reg.Path, UserAgent: reg.UserAgent,
		Flow: l.flowOf(req),
	}
	if body.Flow.Credential = who.Credential; req.Source.Transport.Stream() {
		body.Flow.Node, body.Flow.Incarnation = l.s.cfg.Node, l.s.cfg.Incarnation()
		body.Flow.ID, body.Flow.Epoch = strconv.FormatUint(uint64(req.Conn), 10), l.Epoch
	}
	var known []directory.Binding
	l.s.cfg.Directory.View(func(st *fsm.State) { known = st.Directory.Bindings(number) })
	for _, c := range reg.Contacts {
		body.Contacts = append(body.Contacts, directory.Contact{URI: storedSpelling(known, c), Instance: c.Instance, RegID: c.RegID, Q: c.Q, For: c.For})
	}
	return body
}

// storedSpelling returns the URI of the binding that a contact renews or removes, or else the contact's own URI. The state
// machine compares texts, but a device or a proxy may spell a URI differently each time (RFC 3261 section 10.3, step 7).
func storedSpelling(known []directory.Binding, c registrar.Contact) string {
	if c.RegID != 0 || slices.ContainsFunc(known, func(b directory.Binding) bool { return b.ID == c.URI }) {
		return c.URI
	}
	for _, b := range known {
		if b.ID == b.Contact && sip.EqualURI(b.Contact, c.URI) {
			return b.Contact
		}
	}
	return c.URI
}

func addrOf(a netip.AddrPort) core.Addr { return core.Addr{IP: a.Addr().As16(), Port: a.Port()} }

// unchanged reports whether a REGISTER only refreshes bindings that still have more than half of their lifetime left.
// Such a request is not committed, so phones that register every minute do not cost a commit each time.
func (s *Service) unchanged(body core.Body) bool {
	put, ok := body.(*directory.PutBinding)
	if !ok {
		return false
	}
	at := s.cfg.Directory.LogTime()
	var known []directory.Binding
	s.cfg.Directory.View(func(st *fsm.State) { known = st.Directory.Bindings(put.Number) })
	for i := range put.Contacts {
		c := &put.Contacts[i]
		if !same(known, put, c, at) {
			return false
		}
	}
	return true
}

// same reports whether a REGISTER would leave contact c essentially unchanged. This is the case if the contact is
// already registered with the same details, and more than half of the requested lifetime is left.
func same(known []directory.Binding, put *directory.PutBinding, c *directory.Contact, at core.Time) bool {
	for i := range known {
		b := &known[i]
		if b.Contact != c.URI || b.Q != c.Q || b.Flow != put.Flow || !slices.Equal(b.Path, put.Path) || b.CallID != put.CallID {
			continue
		}
		return c.For > 0 && b.Expires.Sub(at) > c.For/2 && put.CSeq > b.CSeq
	}
	return false
}

// answer responds to a REGISTER with the phone's current bindings.
func (l *Listener) answer(req *sip.Request, tx *sip.ServerTx, number string) {
	at := l.s.cfg.Directory.LogTime()
	var known []directory.Binding
	l.s.cfg.Directory.View(func(st *fsm.State) { known = st.Directory.Bindings(number) })
	bound := make([]registrar.Bound, 0, len(known))
	for _, b := range known {
		c := registrar.Contact{URI: b.Contact, Q: b.Q, For: max(b.Expires.Sub(at), 0)}
		if b.Flow.ID != "" {
			c.For = min(c.For, connectionLifetime)
		}
		c.Instance, c.RegID = instanceOf(b)
		bound = append(bound, registrar.Bound{Contact: c, Path: b.Path})
	}
	l.send(req, tx, registrar.Answer(req, "", bound))
}

// instanceOf extracts +sip.instance and reg-id from a binding's ID. It returns zero values if the ID has none.
func instanceOf(b directory.Binding) (instance string, id uint32) {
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

// refuse rejects a request from an authenticated sender with res and counts the rejection.
func (l *Listener) refuse(req *sip.Request, tx *sip.ServerTx, res *sip.Response) {
	l.s.stats.Refused.Add(1)
	l.send(req, tx, res)
}

// later responds with 503 and asks the phone to retry after 5 seconds.
func (l *Listener) later(req *sip.Request, tx *sip.ServerTx) {
	res := req.Response(503, "")
	res.Headers.Add("Retry-After", "5")
	l.send(req, tx, res)
}

func (l *Listener) send(req *sip.Request, tx *sip.ServerTx, res *sip.Response) {
	if err := tx.Respond(res); err != nil {
		l.s.log.Debug("sending a response failed", "to", req.Source, "status", res.Status, "err", err)
	}
}
