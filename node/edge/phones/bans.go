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

// Limits on the tracked sources and users. When the table of sources is full, the least recently seen sources are
// forgotten. A source that keeps sending therefore cannot get its failures erased by a distributed flood.
const (
	maxSources = 50_000
	maxUsers   = 64 // users tracked per source
	// maxGuesses is the number of wrong passwords for one user, from all sources together, that is tolerated within
	// guessesFor. Beyond it, all sources are throttled except those from which the user has registered.
	maxGuesses = 30
	guessesFor = time.Minute
	// lookEvery is how often a user's credentials are still checked from an address that is banned for that user. The
	// user's real phone may be behind the same address.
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
	guesses map[string]int         // wrong passwords per user since the time in the field minute
	minute  time.Time
	missed  [2]map[uint64]struct{}        // hashes of recent unauthenticated requests, to detect retransmissions
	calls   map[netip.Addr]*unprovenCalls // challenged calls whose source has not authenticated yet
}

// source is the authentication history of an IPv4 address or an IPv6 network.
type source struct {
	proven time.Time // when the source last sent a correct password
	spread time.Time // when the other nodes were last told that the source authenticated
	next   time.Time // earliest time of the next response until the source authenticates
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

// user returns the attempts of the named user from this source, creating the record if necessary. The caller holds
// bans.mu.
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

// good records a correct password and reports whether the other nodes must be told that the source has authenticated.
func (b *bans) good(from netip.AddrPort, user string, now time.Time) (tell bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	s := b.of(from.Addr())
	*s.user(user) = attempts{port: from.Port()}
	s.proven = now
	delete(b.calls, sip.Network(from.Addr()))
	return now.Sub(s.spread) > provenAgain
}

// failed counts a wrong password and returns the durations of the resulting bans, or 0 for no ban. The ban ofUser
// applies to this user at the address. The ban all applies to every user who has not authenticated from the address.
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
	t.since = now
	if l.tries > 0 && t.wrong >= l.tries {
		ofUser = min(l.suspend<<min(t.blocks, 10), max(l.block, l.suspend))
		t.wrong, t.looked = 0, now
		t.blocks++
	}
	// One wrong password for each of many users indicates a password spraying attack.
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

// shown reports whether the user's last correct password from this address came from the same port.
func (b *bans) shown(from netip.AddrPort, user string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	s := b.known(from.Addr())
	return s != nil && s.users[user] != nil && s.users[user].port == from.Port()
}

// look reports whether a user's credentials are checked despite a ban, which is allowed once per lookEvery.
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

// lookAt reports whether credentials are checked although the address is banned for all users that have not
// authenticated from it. It allows one check per askedEvery.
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

// besieged reports whether the wrong passwords for a user from all sources together have reached maxGuesses within
// guessesFor.
func (b *bans) besieged(user string, now time.Time) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.guesses[user] >= maxGuesses && now.Sub(b.minute) <= guessesFor
}
