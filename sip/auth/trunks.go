package auth

import (
	"sync"
	"time"

	"github.com/icholy/digest"
)

// Trunks authenticates us to the peers that we have credentials for. It remembers each peer's last nonce, so that most
// requests can carry credentials without being challenged first. The zero value is ready to use, from any goroutine.
type Trunks struct {
	mu       sync.Mutex // guards the fields below
	sessions map[string]*session
}

// session holds the state of our authentication with one peer.
type session struct {
	as        Credentials
	realm     string // from the credentials, or else from the peer's first challenge
	status    int
	challenge *digest.Challenge
	count     int // number of times that the peer's nonce was used
}

// Refusal holds the challenges of a 401 or 407 response.
type Refusal struct {
	Status     int
	Challenges []string // values of WWW-Authenticate or Proxy-Authenticate
}

// Proof is the Authorization or Proxy-Authorization header to add to a request.
type Proof struct{ Name, Value string }

// Answer returns the credentials header for a 401 or 407, or ErrChallenge. If the credentials name no realm, Answer
// remembers the realm of the peer's first challenge and later answers only that realm. Otherwise a third party behind
// the peer could obtain our digest response by sending its own challenge.
func (t *Trunks) Answer(peer string, as Credentials, r Refusal, method, uri string) (Proof, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	old := t.session(peer, as)
	s := session{as: as, realm: as.Realm, status: r.Status, count: 1}
	if old != nil {
		s.realm = old.realm
	}
	var err error
	if s.challenge, err = choose(r.Challenges, s.realm); err != nil {
		return Proof{}, err
	}
	s.realm = s.challenge.Realm
	if t.sessions == nil {
		t.sessions = map[string]*session{}
	}
	t.sessions[peer] = &s
	return s.prove(method, uri)
}

// Ahead returns the credentials header for a request that has not been challenged yet. It returns false if there is no
// reusable nonce from the peer.
func (t *Trunks) Ahead(peer string, as Credentials, method, uri string) (Proof, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.session(peer, as)
	if s == nil || len(s.challenge.QOP) == 0 { // without qop, a nonce can be used only once
		return Proof{}, false
	}
	s.count++
	p, err := s.prove(method, uri)
	return p, err == nil
}

// session returns the authentication state for a peer, or nil if there is none or our credentials have changed.
func (t *Trunks) session(peer string, as Credentials) *session {
	if s := t.sessions[peer]; s != nil && s.as == as {
		return s
	}
	return nil
}

func (s *session) prove(method, uri string) (Proof, error) {
	value, err := sign(s.challenge, s.as, method, uri, s.count)
	name := "Authorization"
	if s.status == 407 {
		name = "Proxy-Authorization"
	}
	return Proof{name, value}, err
}

// Stale reports whether the 401 or 407 says that only the nonce was too old.
func (r Refusal) Stale() bool {
	for _, value := range r.Challenges {
		if c, err := digest.ParseChallenge(value); err == nil && c.Stale {
			return true
		}
	}
	return false
}

// Retries limits how often one request is repeated with credentials. The zero value is ready for a new request.
type Retries struct {
	count uint32
	first time.Time
}

// Allow reports whether a request may be repeated after a refusal, and counts the retry if so. A request is repeated at
// most limit times, and only until the timeout has passed since its first refusal. A request that already had our
// response to a challenge is repeated only if the nonce was stale, because otherwise our password is wrong.
func (r *Retries) Allow(now time.Time, refusal Refusal, limit uint32, timeout time.Duration) bool {
	if r.count == 0 {
		r.first = now
	}
	if r.count >= limit || r.count > 0 && (!refusal.Stale() || now.Sub(r.first) > timeout) {
		return false
	}
	r.count++
	return true
}
