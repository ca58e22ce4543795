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

// authenticate verifies the digest credentials of a request and returns the user name. If ok is false, it has already
// responded to the request or dropped it.
func (l *Listener) authenticate(req *sip.Request, tx *sip.ServerTx, how challenge) (user string, ok bool) {
	s, src := l.s, req.Source.Addr.Addr().Unmap()
	why := notBarred
	v := l.server().Check(auth.Request{
		Method: string(req.Method), URI: req.URI, Authorization: req.Headers.All(how.answer), Source: src, Local: l.ip,
		Barred: func(user string) bool {
			why = s.barred(req.Source.Addr, user)
			return why != notBarred
		},
	}, s.secrets)
	if v.Algorithm != "" {
		s.digests.answered(req, v.Algorithm)
	}
	switch v.Code {
	case auth.Barred:
		if s.stats.Suspended.Add(1); why == barredUser {
			l.once(req, tx, req.Response(403, ""))
			return "", false
		}
		l.postpone(req, tx)
	case auth.Good:
		if s.bans.good(req.Source.Addr, v.User, time.Now()) && s.cfg.Tell != nil {
			s.cfg.Tell(src)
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
		s.failed(src, v.User)
		l.once(req, tx, l.demand(req, how, false))
	default:
		s.stats.Challenged.Add(1)
		l.challenge(req, tx, how, v.Code == auth.Stale)
	}
	return "", false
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
	for _, value := range l.server().Challenges(req.Source.Addr.Addr().Unmap(), l.ip, stale, offered...) {
		res.Headers.Add(how.asks, value)
	}
	return res
}

// once responds to an unauthenticated request without keeping the transaction, so a retransmission is evaluated again.
func (l *Listener) once(req *sip.Request, tx *sip.ServerTx, res *sip.Response) {
	if err := tx.Once(res); err != nil {
		l.s.log.Debug("answer not sent", "to", req.Source, "status", res.Status, "err", err)
	}
}

// postpone makes the sender repeat a request whose credentials are not checked now. Over a connection it responds with
// 503 and Retry-After. Over UDP it drops the request, which the sender retransmits.
func (l *Listener) postpone(req *sip.Request, tx *sip.ServerTx) {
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
		l.s.log.Debug("request not dropped", "from", req.Source, "err", err)
	}
}

// bar is the reason why the credentials of a request are not checked.
type bar uint8

const (
	notBarred     bar = iota
	barredUser        // too many wrong passwords for the user, from this address or overall
	barredAddress     // too many different users have failed from this address
)

// barred returns the reason not to check a user's credentials from an address, or notBarred. Credentials are always
// checked if the user has registered or authenticated from that address and port. Credentials from a banned address are
// still checked occasionally, because a legitimate phone may share the address with the attacker.
func (s *Service) barred(from netip.AddrPort, user string) bar {
	now := time.Now()
	ofUser, all, at := false, false, false
	s.cfg.Directory.View(func(st *fsm.State) {
		peer := addrOf(netip.AddrPortFrom(sip.Network(from.Addr()), from.Port()))
		_, ofUser = st.Fraud.AddressBan(peer, user)
		_, all = st.Fraud.AddressBan(peer, "")
		phone, _ := st.Directory.PhoneOf(user)
		at = slices.ContainsFunc(st.Directory.Bindings(phone.Number), func(b directory.Binding) bool { return b.Flow.Peer == addrOf(from) })
	})
	switch {
	case at || s.bans.shown(from, user):
	case ofUser && !s.bans.look(from.Addr(), user, now), s.bans.besieged(user, now):
		return barredUser
	case all && !s.bans.lookAt(from.Addr(), now):
		return barredAddress
	}
	return notBarred
}

// failed counts a wrong password. After too many, it bans the user at that address. If many different users fail from
// the address, it bans the address for all users that have not authenticated from it.
func (s *Service) failed(src netip.Addr, user string) {
	l := limitsOf(s.params())
	ofUser, all := s.bans.failed(src, user, time.Now(), l)
	if ofUser > 0 {
		s.block(src, user, ofUser, l.tries)
	}
	if all > 0 {
		s.block(src, "", all, l.failures)
	}
}

// block commits a ban of an address for duration d. The ban applies to the given user or, if user is empty, to all
// users that have not authenticated from the address.
func (s *Service) block(src netip.Addr, user string, d time.Duration, count int) {
	s.stats.Blocked.Add(1)
	s.log.Warn("source blocked: too many wrong passwords", "source", src, "user", user, "for", d)
	now := time.Now()
	body := &fraud.PutBlacklistEntry{For: d, BlacklistEntry: fraud.BlacklistEntry{
		Number: sip.Network(src).String(), List: fraud.Addresses, Scope: user, Node: s.cfg.Node, Limit: uint32(count), Count: uint32(count),
	}}
	s.cfg.Proposer.Submit(call.Command{Priority: cluster.PriorityStart, Flow: "phones", Body: body, Since: now, Until: now.Add(commitWait)}, func(r fsm.Result, err error) {
		if err != nil || r.Code != core.OK {
			s.log.Warn("source not blocked", "source", src, "code", r.Code, "detail", r.Detail, "err", err)
		}
	})
}

// limitsOf extracts the limits on failed authentication and the ban durations from the system parameters.
func limitsOf(p core.Params) limits {
	return limits{tries: int(p.AuthTries), suspend: p.AuthSuspend, failures: int(p.AuthFailures), block: p.AuthBan}
}
