package phones

import (
	"hash/maphash"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"tandem/sip"
)

// Stats holds the counters of phone registration and authentication.
type Stats struct {
	Registers   atomic.Uint64 // REGISTER requests received
	Challenged  atomic.Uint64 // requests challenged for missing or stale credentials
	Wrong       atomic.Uint64 // requests with wrong credentials
	Unusable    atomic.Uint64 // requests with unparsable credentials
	Suspended   atomic.Uint64 // requests not checked because of earlier wrong passwords
	Blocked     atomic.Uint64 // bans issued by this node
	Silenced    atomic.Uint64 // requests dropped without a response
	Bound       atomic.Uint64 // REGISTERs committed
	Refreshed   atomic.Uint64 // REGISTERs that changed nothing
	Limited     atomic.Uint64 // REGISTERs over the phone's rate limit
	Uncommitted atomic.Uint64 // REGISTERs that could not be committed
	Refused     atomic.Uint64 // authenticated but rejected: wrong user, short expiry, too many contacts
	Probes      atomic.Uint64 // OPTIONS requests sent to phones
	Lost        atomic.Uint64 // contacts that did not answer OPTIONS
}

// limits holds the limits on failed authentication and the durations of the resulting bans.
type limits struct {
	tries    int // wrong passwords for one user from one source before a ban
	suspend  time.Duration
	failures int // users that may fail from one source before the source is banned
	block    time.Duration
}

// Limits on the number of source addresses and users whose failed logins are tracked. When the table is full, the
// source that was seen least recently is removed. An active attacker therefore stays in the table, even if it floods
// the table from other addresses.
const (
	maxSources = 50_000
	maxUsers   = 64 // users tracked per source
	// maxGuesses is how many wrong passwords are tolerated for one user within the period guessesFor, counting all IP
	// addresses together. After that, login attempts for the user are throttled, except from addresses where the user
	// has registered before.
	maxGuesses = 30
	guessesFor = time.Minute
	// lookEvery is how often a password is still checked for a user who is banned at an IP address. These occasional
	// checks let the user's real phone authenticate even if it shares that address with the attacker.
	lookEvery = 30 * time.Second
	// forgetAfter is how long a failed authentication counts towards a ban.
	forgetAfter = time.Hour
)

// bans tracks failed authentication attempts by source and user. It is safe for concurrent use.
type bans struct {
	seed maphash.Seed

	mu      sync.Mutex // guards the fields below
	sources map[netip.Addr]*source
	old     map[netip.Addr]*source // previous generation of sources; discarded when sources fills up again
	guesses map[string]int         // wrong passwords per user in the period that began at bans.minute
	minute  time.Time
	missed  [2]map[uint64]struct{}        // hashes of recent unauthenticated requests, to detect retransmissions
	calls   map[netip.Addr]*unprovenCalls // challenged calls whose source has not authenticated yet
}

// source is the authentication history of an IPv4 address or an IPv6 network.
type source struct {
	proven time.Time // when the source last sent a correct password
	spread time.Time // when the other nodes were last told that the source authenticated
	next   time.Time // earliest time of the next response, while the source is unauthenticated
	looked time.Time // when credentials were last checked despite a ban
	credit int       // bytes received from the source minus bytes sent to it
	users  map[string]*attempts
}

// attempts tracks the authentication attempts of one user from one source.
type attempts struct {
	wrong  int       // wrong passwords since the last correct one or the last ban
	blocks int       // bans since the last correct password
	since  time.Time // time of the last wrong password
	looked time.Time // when credentials were last checked despite a ban
	port   uint16    // source port of the last correct password; 0 if none
}

func newBans() bans {
	return bans{
		seed: maphash.MakeSeed(), sources: map[netip.Addr]*source{}, old: map[netip.Addr]*source{},
		missed: [2]map[uint64]struct{}{{}, {}}, calls: map[netip.Addr]*unprovenCalls{},
	}
}

// of returns the record of an address, creating it if necessary. The caller holds b.mu.
func (b *bans) of(a netip.Addr) *source {
	a = sip.Network(a)
	if s := b.sources[a]; s != nil {
		return s
	}
	s := b.old[a]
	if s == nil {
		s = &source{users: map[string]*attempts{}}
	}
	if len(b.sources) >= maxSources/2 {
		b.old, b.sources = b.sources, map[netip.Addr]*source{}
	}
	b.sources[a] = s
	return s
}

// known returns the record of an address, or nil. Unlike [bans.of], it neither creates the record nor marks it as
// recently seen.
func (b *bans) known(a netip.Addr) *source {
	a = sip.Network(a)
	if s := b.sources[a]; s != nil {
		return s
	}
	return b.old[a]
}

// user returns the record of a user's authentication attempts from this source address, and creates it if necessary.
// The caller must hold bans.mu.
func (s *source) user(name string) *attempts {
	if t := s.users[name]; t != nil {
		return t
	}
	if len(s.users) >= maxUsers {
		for other, t := range s.users { // evict any user that has never authenticated
			if t.port == 0 {
				delete(s.users, other)
				break
			}
		}
	}
	t := &attempts{}
	if len(s.users) < maxUsers {
		s.users[name] = t
	}
	return t
}

// good records a correct password and reports whether the other nodes must be told about it.
func (b *bans) good(from netip.AddrPort, user string, now time.Time) (tell bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	s := b.of(from.Addr())
	t := s.user(user)
	changed := t.wrong > 0 || t.blocks > 0 || t.port != from.Port()
	*t = attempts{port: from.Port()}
	s.proven = now
	delete(b.calls, sip.Network(from.Addr()))
	if tell = changed || now.Sub(s.spread) > provenAgain; tell {
		s.spread = now
	}
	return tell
}

// failed records a wrong password from an IP address and returns two ban durations, where 0 means no ban. The first ban
// blocks only the given user at that address. The second ban blocks the address for all users who have never
// authenticated from it.
func (b *bans) failed(a netip.Addr, user string, now time.Time, l limits) (ofUser, all time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if now.Sub(b.minute) > guessesFor {
		b.minute, b.guesses = now, map[string]int{}
	}
	if _, known := b.guesses[user]; known || len(b.guesses) < maxSources {
		b.guesses[user]++
	}
	s := b.of(a)
	t := s.user(user)
	if now.Sub(t.since) > forgetAfter {
		t.wrong, t.blocks = 0, 0
	}
	t.wrong++
	t.since, t.looked = now, now
	if l.tries > 0 && t.wrong >= l.tries {
		ofUser = min(l.suspend<<min(t.blocks, 10), max(l.block, l.suspend))
		t.wrong = 0
		t.blocks++
	}
	// Detect password spraying: an attacker tries one wrong password for each of many users.
	if t.wrong == 1 && t.blocks == 0 && l.failures > 0 {
		failing := 0
		for _, t := range s.users {
			if t.port == 0 && now.Sub(t.since) <= forgetAfter {
				failing++
			}
		}
		if failing >= l.failures {
			all = l.block
		}
	}
	return ofUser, all
}

// shown reports whether the user has authenticated from the given IP address and port. For each IP address, only the
// port of the latest successful authentication is remembered.
func (b *bans) shown(from netip.AddrPort, user string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	s := b.known(from.Addr())
	return s != nil && s.users[user] != nil && s.users[user].port == from.Port()
}

// look reports whether a user's credentials may be checked although the source address is banned. One such check is
// allowed in each lookEvery interval.
func (b *bans) look(a netip.Addr, user string, now time.Time) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	t := b.of(a).user(user)
	if now.Sub(t.looked) < lookEvery {
		return false
	}
	t.looked = now
	return true
}

// lookAt reports whether to check a password that was sent from a banned IP address. It allows one check per address in
// each interval (askedEvery). It is used for the kind of ban that blocks every user who has never authenticated from
// that address.
func (b *bans) lookAt(a netip.Addr, now time.Time) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	s := b.of(a)
	if now.Sub(s.looked) < askedEvery {
		return false
	}
	s.looked = now
	return true
}

// underAttack reports whether the wrong passwords for a user from all sources together have reached maxGuesses within
// guessesFor.
func (b *bans) underAttack(user string, now time.Time) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.guesses[user] >= maxGuesses && now.Sub(b.minute) <= guessesFor
}
