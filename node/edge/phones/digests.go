package phones

import (
	"strings"
	"sync"
	"time"

	"tandem/sip"
	"tandem/sip/auth"
)

const (
	// weakFor is how long a phone that has given up on SHA-256 is asked for MD5 alone.
	weakFor = 7 * 24 * time.Hour
	// maxPhones bounds the phones of which that is known, or found out.
	maxPhones = 50_000
)

// digests knows which phones give up when they see SHA-256 beside MD5, in place of taking
// what they know (RFC 8760 section 2.3). Such a phone does not answer the challenge and
// begins anew; then it is asked for MD5 alone. All others are offered both.
type digests struct {
	mu     sync.Mutex // guards phones
	phones map[string]*ability
}

type ability struct {
	asked string    // branch of its request that was offered both and not answered yet
	weak  time.Time // until then it is asked for MD5 alone
	since time.Time
}

// device names a kind of phone of a user.
func device(req *sip.Request) string {
	return userOf(req.From) + " " + req.Headers.Get("User-Agent")
}

// offer returns the algorithms for a challenge.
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
	return nil // all
}

// makeRoom forgets any phone when there are too many. d.mu is held.
func (d *digests) makeRoom() {
	if len(d.phones) < maxPhones {
		return
	}
	for name := range d.phones {
		delete(d.phones, name)
		return
	}
}

// answered notes that a phone has answered a challenge, and how.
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

// givesUp knows phones that are many and would lose half a minute by finding out.
func givesUp(agent string) bool {
	for _, old := range []string{"baresip v0.", "baresip v1."} {
		if strings.HasPrefix(agent, old) {
			return true
		}
	}
	return false
}
