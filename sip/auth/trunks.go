package auth

import (
	"sync"

	"github.com/icholy/digest"
)

// Trunks proves who we are to the peers that we have credentials for. It remembers
// the last nonce of each, so that most requests carry their proof at once and are
// not refused first. The zero value is ready; its methods may be called from any
// goroutine.
type Trunks struct {
	mu       sync.Mutex // guards what follows
	sessions map[string]*session
}

// session is what is known of a peer's challenges.
type session struct {
	as        Credentials
	realm     string // the first that has asked, where the credentials name none
	status    int
	challenge *digest.Challenge
	count     int // uses of its nonce
}

// Refusal is a 401 or 407.
type Refusal struct {
	Status     int
	Challenges []string // values of WWW-Authenticate or Proxy-Authenticate
}

// Proof is the header that a request needs.
type Proof struct{ Name, Value string }

// Answer makes the proof that a refusal asks for. Where the credentials name no realm, the
// first one that a peer has asked for is the only one from then on: somebody behind it may
// send a challenge of its own. The error is ErrChallenge.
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

// Ahead makes the proof for a request that nobody has refused yet; false: the peer
// has not asked so far.
func (t *Trunks) Ahead(peer string, as Credentials, method, uri string) (Proof, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.session(peer, as)
	if s == nil || len(s.challenge.QOP) == 0 { // without a count a nonce is good once
		return Proof{}, false
	}
	s.count++
	p, err := s.prove(method, uri)
	return p, err == nil
}

// session returns what is known of a peer, as long as our credentials are the same.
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

// Stale reports a refusal that says that only the nonce was too old.
func (r Refusal) Stale() bool {
	for _, value := range r.Challenges {
		if c, err := digest.ParseChallenge(value); err == nil && c.Stale {
			return true
		}
	}
	return false
}
