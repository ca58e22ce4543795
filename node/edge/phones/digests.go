package phones

import (
	"strings"
	"sync"
	"time"

	"tandem/sip"
	"tandem/sip/auth"
)

const (
	// weakFor is how long we offer only MD5 to a phone after it has ignored a digest challenge that included SHA-256.
	weakFor = 7 * 24 * time.Hour
	// maxPhones is the maximum number of phones whose digest support is tracked.
	maxPhones = 50_000
)

// digests tracks the phones that cannot handle a digest challenge that offers both SHA-256 and MD5. A phone should
// choose the algorithm that it supports (RFC 8760 section 2.3), but these phones ignore the challenge and send a new
// request. They are then offered only MD5. All other phones are offered both algorithms.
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

// answered records which digest algorithm a phone used in its response to a challenge.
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

// givesUp reports whether a User-Agent names a phone that is known to stop authenticating when it receives a SHA-256
// challenge. These common phones are listed by name, because detecting the problem by trial takes half a minute per
// phone.
func givesUp(agent string) bool {
	for _, old := range []string{"baresip v0.", "baresip v1."} {
		if strings.HasPrefix(agent, old) {
			return true
		}
	}
	return false
}
