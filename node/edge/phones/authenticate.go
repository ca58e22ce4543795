package phones

import (
	"net/netip"
	"slices"
	"time"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/fraud"
	"tandem/node/call"
	"tandem/sip"
	"tandem/sip/auth"
)

// challenge holds the status code and header name of a digest challenge, and the name of the header that carries the
// credentials.
type challenge struct {
	status       int
	asks, answer string
}

var (
	asServer = challenge{401, "WWW-Authenticate", "Authorization"}
	asProxy  = challenge{407, "Proxy-Authenticate", "Proxy-Authorization"}
)

// authenticate verifies the digest credentials of a request and returns the login name. If ok is false, it has already
// responded to the request or dropped it.
func (l *Listener) authenticate(req *sip.Request, tx *sip.ServerTx, how challenge) (user string, ok bool) {
	s, src := l.s, req.Source.Addr.Addr().Unmap()
	why, domain := notBarred, s.domainOf(req)
	v := l.server().Check(auth.Request{
		Method: string(req.Method), URI: req.URI, Authorization: req.Headers.All(how.answer), Realm: domain, Source: src, Local: l.ip,
		Barred: func(user string) bool {
			why = s.barred(req.Source.Addr, directory.LoginName(user, domain))
			return why != notBarred
		},
	}, func(user string, a auth.Algorithm) ([]byte, bool) {
		return s.secret(user, domain, a, req.Source.Addr, req.Method == sip.REGISTER)
	})
	v.User = directory.LoginName(v.User, domain)
	if v.Algorithm != "" {
		s.digests.answered(req, v.Algorithm)
	}
	switch v.Code {
	case auth.Barred:
		if s.stats.Suspended.Add(1); why == barredUser {
			l.once(req, tx, req.Response(403, ""))
			return "", false
		}
		l.Postpone(req, tx)
	case auth.Good:
		if s.bans.good(req.Source.Addr, v.User, time.Now()) {
			s.tell(Login{Source: req.Source.Addr, User: v.User})
		}
		return v.User, true
	case auth.Unusable:
		s.stats.Unusable.Add(1)
		if res := req.Response(400, ""); s.Answers(req, res.Len()) {
			l.once(req, tx, res)
		} else {
			l.drop(req, tx)
		}
	case auth.Wrong:
		s.stats.Wrong.Add(1)
		s.tell(Login{Source: req.Source.Addr, User: v.User, Wrong: true, Banned: s.failed(src, v.User, true)})
		l.once(req, tx, l.demand(req, how, false))
	default:
		s.stats.Challenged.Add(1)
		l.challenge(req, tx, how, v.Code == auth.Stale)
	}
	return "", false
}

// Prove applies the wrong-password limits and bans of SIP to a login in another protocol, such as H.323. Unless the
// user or the source is banned, Prove calls verify and records the result. It reports whether the password was checked
// and is correct.
func (s *Service) Prove(from netip.AddrPort, user string, verify func() bool) bool {
	switch {
	case s.barred(from, user) != notBarred:
		s.stats.Suspended.Add(1)
		return false
	case !verify():
		s.stats.Wrong.Add(1)
		s.tell(Login{Source: from, User: user, Wrong: true, Banned: s.failed(from.Addr(), user, true)})
		return false
	case s.bans.good(from, user, time.Now()):
		s.tell(Login{Source: from, User: user})
	}
	return true
}

// challenge sends a digest challenge. If the source has not authenticated yet (see [Service.Unproven]), responses to it
// are rate-limited, and the request may be dropped instead.
func (l *Listener) challenge(req *sip.Request, tx *sip.ServerTx, how challenge, stale bool) {
	s := l.s
	res := l.demand(req, how, stale)
	if !s.Unproven(req.Source.Addr.Addr()) {
		l.once(req, tx, res)
		return
	}
	now := time.Now()
	may, again := s.bans.maySend(req, res.Len(), now)
	if req.Method == sip.INVITE && !again {
		s.bans.noteUnproven(req, now)
	}
	if may {
		l.once(req, tx, res)
		return
	}
	l.drop(req, tx)
}

// demand builds the 401 or 407 response that carries the digest challenges.
func (l *Listener) demand(req *sip.Request, how challenge, stale bool) *sip.Response {
	offered := l.s.cfg.Offered
	if len(offered) != 1 { // with a single algorithm there is nothing to choose
		if alone := l.s.digests.offer(req, time.Now()); alone != nil {
			offered = alone
		}
	}
	res := req.Response(how.status, "")
	for _, value := range l.server().ChallengesIn(l.s.domainOf(req), req.Source.Addr.Addr().Unmap(), l.ip, stale, offered...) {
		res.Headers.Add(how.asks, value)
	}
	return res
}

// once sends a stateless response to an unauthenticated request. No transaction is kept, so a retransmission is handled
// like a new request.
func (l *Listener) once(req *sip.Request, tx *sip.ServerTx, res *sip.Response) {
	if err := tx.Once(res); err != nil {
		l.s.log.Debug("sending a response failed", "to", req.Source, "status", res.Status, "err", err)
	}
}

// Postpone makes the sender repeat a request later, when this node cannot check its credentials now. Over a stream
// transport such as TCP, it responds with 503 and Retry-After. Over UDP it drops the request, so that the sender
// retransmits it.
func (l *Listener) Postpone(req *sip.Request, tx *sip.ServerTx) {
	if req.Source.Transport.Stream() {
		l.later(req, tx)
		return
	}
	l.drop(req, tx)
}

// drop discards a request without a response.
func (l *Listener) drop(req *sip.Request, tx *sip.ServerTx) {
	l.s.stats.Silenced.Add(1)
	if err := tx.Drop(); err != nil {
		l.s.log.Debug("dropping a request failed", "from", req.Source, "err", err)
	}
}

// bar is the reason why a phone's request is rejected without checking its password.
type bar uint8

const (
	notBarred     bar = iota
	barredUser        // too many wrong passwords for the user, from this address or overall
	barredAddress     // too many different users have failed from this address
)

// barred returns the reason to reject a request without checking its password, or notBarred if there is none. A user
// who has already registered or authenticated from the same IP address and port is never barred. Requests from a banned
// address are occasionally let through, because a legitimate phone may share the address with the attacker.
func (s *Service) barred(from netip.AddrPort, user string) bar {
	now := time.Now()
	var ban, banOfAll fraud.BlacklistEntry
	ofUser, all, at := false, false, false
	s.cfg.Directory.View(func(st *fsm.State) {
		peer := addrOf(netip.AddrPortFrom(sip.Network(from.Addr()), from.Port()))
		ban, ofUser = st.Fraud.AddressBan(peer, user)
		banOfAll, all = st.Fraud.AddressBan(peer, "")
		subscriber, _ := st.Directory.SubscriberOf(user)
		at = slices.ContainsFunc(st.Directory.Bindings(subscriber.Name), func(b directory.Binding) bool { return b.Flow.Peer == addrOf(from) })
	})
	switch {
	case at || s.bans.shown(from, user):
	case ofUser && s.cfg.Directory.LogTime().Sub(ban.LastCall) < lookEvery: // this node may have missed the failures
		fallthrough
	case ofUser && !s.bans.look(from.Addr(), user, now):
		s.countHit(&ban)
		return barredUser
	case s.bans.underAttack(user, now):
		return barredUser
	case all && !s.bans.lookAt(from.Addr(), now):
		s.countHit(&banOfAll)
		return barredAddress
	}
	return notBarred
}

func (s *Service) countHit(ban *fraud.BlacklistEntry) {
	if s.cfg.Banned != nil {
		s.cfg.Banned(ban.Key())
	}
}

// Login is the result of a password check. The nodes send these results to each other, so that wrong passwords count
// for the whole cluster. The results are not committed to the log, because anybody could flood the log with failed
// logins. If a result is lost, each node still enforces the limits with the results that it has.
type Login struct {
	Source netip.AddrPort
	User   string
	Wrong  bool
	Banned bool // the node that checked the password has proposed a ban
}

func (s *Service) tell(l Login) {
	if s.cfg.Tell != nil && len(l.User) <= core.MaxName {
		s.cfg.Tell(l)
	}
}

// Hear records the result of a password check that another node has made.
func (s *Service) Hear(l Login) {
	if l.Wrong {
		s.failed(l.Source.Addr().Unmap(), l.User, !l.Banned)
		return
	}
	s.bans.good(l.Source, l.User, time.Now())
}

// failed counts a wrong password and reports whether a limit on failures is reached. If banning is requested, reaching
// the limit bans the user at the source address. If many different users fail from one address, the address is banned
// for all users except those who have already authenticated from it.
func (s *Service) failed(src netip.Addr, user string, ban bool) bool {
	l := limitsOf(s.params())
	ofUser, all := s.bans.failed(src, user, time.Now(), l)
	if ban && ofUser > 0 {
		s.block(src, user, ofUser, l.tries)
	}
	if ban && all > 0 {
		s.block(src, "", all, l.failures)
	}
	return ofUser > 0 || all > 0
}

// block bans an IP address for the duration d and commits the ban. If a username is given, only that user is banned
// from the address. Otherwise all users are, except those that have already authenticated from it.
func (s *Service) block(src netip.Addr, user string, d time.Duration, count int) {
	s.stats.Blocked.Add(1)
	s.log.Warn("source blocked: too many wrong passwords", "source", src, "user", user, "for", d)
	now := time.Now()
	body := &fraud.PutBlacklistEntry{For: d, BlacklistEntry: fraud.BlacklistEntry{
		Number: sip.Network(src).String(), List: fraud.Addresses, Scope: user, Node: s.cfg.Node, Limit: uint32(count), Count: uint32(count),
	}}
	s.cfg.Proposer.Submit(call.Command{Priority: cluster.PriorityStart, Flow: "phones", Body: body, Since: now, Until: now.Add(commitWait)}, func(r fsm.Result, err error) {
		if err != nil || r.Code != core.OK {
			s.log.Warn("blocking a source failed", "source", src, "code", r.Code, "detail", r.Detail, "err", err)
		}
	})
}

// limitsOf extracts the limits on failed authentication and the ban durations from the system parameters.
func limitsOf(p core.Params) limits {
	return limits{tries: int(p.AuthTries), suspend: p.AuthSuspend, failures: int(p.AuthFailures), block: p.AuthBan}
}
