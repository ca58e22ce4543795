package sip

import (
	"bytes"
	"strings"
	"sync"
)

// perClaim is how many messages of one [Claim] a [Reserve] holds.
const perClaim = 8

// Claim identifies the messages of one call leg that share their places in a [Reserve].
type Claim txKey

// ClaimOf returns the claim of a request in the dialog that has our given tag. ACK and BYE have claims of their own, so
// that not even the other requests of the same call can displace them.
func ClaimOf(tag string, method Method) Claim {
	if method != ACK && method != BYE {
		method = ""
	}
	return Claim(keyFields{kind: 'q', a: strings.ToLower(tag), method: method}.key())
}

// Reserve gives each live call a few places of its own in a queue or table that other traffic has filled. The zero value
// is ready for use, from any goroutine.
type Reserve struct {
	mu   sync.Mutex // guards used
	used map[Claim]int
}

// Take takes a place, and returns false if the claim has none left.
func (r *Reserve) Take(c Claim) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.used[c] >= perClaim {
		return false
	}
	if r.used == nil {
		r.used = map[Claim]int{}
	}
	r.used[c]++
	return true
}

// release returns one place.
func (r *Reserve) release(c Claim) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.used[c]--; r.used[c] == 0 {
		delete(r.used, c)
	}
}

// Reset returns all places. The reader of a queue calls it when it has emptied the queue.
func (r *Reserve) Reset() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.used = nil
}

// claim returns the claim of a received message, and reports whether the message belongs to a live call.
func (e *Endpoint) claim(ev event) (c Claim, live bool) {
	switch req := ev.req; {
	case ev.res != nil:
		return Claim(dialogKey("", strings.ToLower(ev.res.FromTag))), e.live([]byte(ev.res.FromTag))
	case req == nil:
		return 0, false
	case req.Method == CANCEL:
		invite := serverKey(req, INVITE)
		if tx := e.repeats.find(uint64(invite)); tx != nil && tx.disowns(req) {
			return 0, false
		}
		return Claim(invite), e.expectsCancel(invite)
	default:
		return ClaimOf(req.ToTag, req.Method), e.live([]byte(req.ToTag))
	}
}

// expectsCancel reports whether an INVITE has a transaction, or may still be waiting for one. Any goroutine may call it.
func (e *Endpoint) expectsCancel(invite txKey) bool {
	return e.repeats.find(uint64(invite)) != nil || e.admitted.has(invite)
}

func (e *Endpoint) live(tag []byte) bool { return len(tag) > 0 && e.cfg.Live != nil && e.cfg.Live(tag) }

// hangUpClaim returns the claim of an unparsed message, and reports whether the message is the ACK or BYE of a live call.
func (e *Endpoint) hangUpClaim(raw []byte) (c Claim, live bool) {
	method := ACK
	if bytes.HasPrefix(raw, []byte("BYE ")) {
		method = BYE
	} else if !bytes.HasPrefix(raw, []byte("ACK ")) {
		return 0, false
	}
	for range 2 { // From and To
		_, raw, _ = bytes.Cut(raw, []byte(";tag="))
		if end := bytes.IndexAny(raw[:min(len(raw), maxName)], ";\r\n "); end > 0 && e.live(raw[:end]) {
			return ClaimOf(string(raw[:end]), method), true
		}
	}
	return 0, false
}
