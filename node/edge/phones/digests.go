package phones

import (
	"strings"
	"sync"
	"time"

	"tandem/sip"
	"tandem/sip/auth"
)

const (
	// weakFor is how long a phone that failed to answer a challenge with SHA-256 is offered only MD5.
	weakFor = 7 * 24 * time.Hour
	// maxPhones is the maximum number of phones whose digest support is tracked.
	maxPhones = 50_000
)

// digests tracks the phones that give up when a challenge offers SHA-256 alongside MD5, instead of choosing the
// algorithm that they support (RFC 8760 section 2.3). Such a phone ignores the challenge and sends a new request, and
// is then offered only MD5. All other phones are offered both algorithms.
type digests struct {
	mu     sync.Mutex // guards phones
	phones map[string]*ability
}

type ability struct {
	asked string    // Via branch of the request whose challenge is still unanswered
	weak  time.Time // only MD5 is offered until this time
	since time.Time
}

// device returns a key that identifies a user's phone model: the From user and the User-Agent.
func device(req *sip.Request) string {
	return userOf(req.From) + " " + req.Headers.Get("User-Agent")
}

// offer returns the digest algorithms to offer in a challenge, or nil to offer all of them.
func (d *digests) offer(req *sip.Request, now time.Time) []auth.Algorithm {
	if givesUp(req.Headers.Get("User-Agent")) {
		return []auth.Algorithm{auth.MD5}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	name := device(req)
	a := d.phones[name]
	if a == nil {
		d.makeRoom()
		a = &ability{}
		d.phones[name] = a
	}
	a.since = now
	if a.asked != "" && a.asked != req.Branch {
		a.asked, a.weak = "", now.Add(weakFor)
	}
	if now.Before(a.weak) {
		return []auth.Algorithm{auth.MD5}
	}
	a.asked = req.Branch
	return nil // offer all algorithms
}

// makeRoom evicts an arbitrary phone if the table is full. The caller holds d.mu.
func (d *digests) makeRoom() {
	if len(d.phones) < maxPhones {
		return
	}
	for name := range d.phones {
		delete(d.phones, name)
		return
	}
}

// answered records that a phone has answered a challenge with the given algorithm.
func (d *digests) answered(req *sip.Request, with auth.Algorithm) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if a := d.phones[device(req)]; a != nil {
		a.asked = ""
		if with == auth.SHA256 {
			a.weak = time.Time{}
		}
	}
}

// givesUp reports whether a User-Agent is known to give up on SHA-256 challenges. These phones are common, and
// detecting the problem would delay each of them by half a minute.
func givesUp(agent string) bool {
	for _, old := range []string{"baresip v0.", "baresip v1."} {
		if strings.HasPrefix(agent, old) {
			return true
		}
	}
	return false
}
