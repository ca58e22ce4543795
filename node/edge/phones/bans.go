package phones

import (
	"hash/maphash"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"tandem/sip"
)

// Stats are the counters of phones.
type Stats struct {
	Registers   atomic.Uint64 // REGISTERs
	Challenged  atomic.Uint64 // requests without a good answer to a challenge
	Wrong       atomic.Uint64 // wrong answers
	Unusable    atomic.Uint64 // answers that cannot be read
	Suspended   atomic.Uint64 // refused: too many wrong answers for the user from there
	Blocked     atomic.Uint64 // sources blocked by this node
	Silenced    atomic.Uint64 // requests that got no answer
	Bound       atomic.Uint64 // REGISTERs committed
	Refreshed   atomic.Uint64 // REGISTERs that changed nothing
	Limited     atomic.Uint64 // REGISTERs that came too soon after others of the phone
	Uncommitted atomic.Uint64 // REGISTERs that found no leader
	Refused     atomic.Uint64 // authenticated requests: for somebody else, too short, too many contacts
	Probes      atomic.Uint64 // OPTIONS to phones
	Lost        atomic.Uint64 // contacts that did not answer them
}

// limits are the parameters of retries, suspension and address blocks.
type limits struct {
	tries    int // wrong answers for one user from one source
	suspend  time.Duration
	failures int // users whose passwords one source has got wrong
	block    time.Duration
}

// Bounds of what is remembered. Beyond them what was seen the longest time ago is
// forgotten: a flood from everywhere makes no source better known.
const (
	maxSources = 50_000
	maxUsers   = 64 // of one source
	// maxGuesses are the wrong answers for one user from everywhere, within guessesFor: beyond
	// them all sources are slowed down but those where the user has registered.
	maxGuesses = 30
	guessesFor = time.Minute
	// lookEvery is how often an answer for a user is looked at all the same, from where the
	// password was given wrongly too often: the user's own phone may be behind the same address.
	lookEvery = 30 * time.Second
	// forgetAfter is how long failures count.
	forgetAfter = time.Hour
)

// bans remembers who failed. Its methods may be called from any goroutine.
type bans struct {
	seed maphash.Seed

	mu      sync.Mutex // guards what follows
	sources map[netip.Addr]*source
	old     map[netip.Addr]*source // of the generation before: what is not seen again is dropped with it
	guesses map[string]int         // wrong answers by user, since minute
	minute  time.Time
	missed  [2]map[uint64]struct{}        // requests of unproven sources without an answer, this generation and the one before
	calls   map[netip.Addr]*unprovenCalls // of unproven sources, that may still be proven
}

// source is what is known of an address; of IPv6, of a network.
type source struct {
	proven time.Time // when a right password came from there
	spread time.Time // when the other nodes heard of that
	next   time.Time // when it gets another answer while it is unproven
	looked time.Time // when an answer was last looked at in spite of a block
	credit int       // bytes that it has sent beyond those that it got
	users  map[string]*attempts
}

// attempts are those of one user from one source.
type attempts struct {
	wrong  int       // since the last right answer, or block
	blocks int       // since the last right answer
	since  time.Time // of the last wrong one
	looked time.Time // when an answer was last looked at in spite of a block
	port   uint16    // from which the right password came last; 0: it never did
}

func newBans() bans {
	return bans{
		seed: maphash.MakeSeed(), sources: map[netip.Addr]*source{}, old: map[netip.Addr]*source{},
		missed: [2]map[uint64]struct{}{{}, {}}, calls: map[netip.Addr]*unprovenCalls{},
	}
}

// of returns an address's record. b.mu is held.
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

// known is of for an address that need not be remembered.
func (b *bans) known(a netip.Addr) *source {
	a = sip.Network(a)
	if s := b.sources[a]; s != nil {
		return s
	}
	return b.old[a]
}

// user returns what a source has tried for a user. b.mu is held.
func (s *source) user(name string) *attempts {
	if t := s.users[name]; t != nil {
		return t
	}
	if len(s.users) >= maxUsers {
		for other, t := range s.users { // any of those that have shown nothing makes room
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

// good notes a right password, and whether the other nodes have to hear of it.
func (b *bans) good(from netip.AddrPort, user string, now time.Time) (tell bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	s := b.of(from.Addr())
	*s.user(user) = attempts{port: from.Port()}
	s.proven = now
	delete(b.calls, sip.Network(from.Addr()))
	return now.Sub(s.spread) > provenAgain
}

// failed counts a wrong answer. It returns for how long this user, and everybody who is
// new at the address, is blocked there from now on; 0: not.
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
	// Many users with a wrong password each are somebody who looks for one that is right.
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

// shown says whether the right password of a user came from this very place.
func (b *bans) shown(from netip.AddrPort, user string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	s := b.known(from.Addr())
	return s != nil && s.users[user] != nil && s.users[user].port == from.Port()
}

// look says whether an answer is looked at in spite of a block.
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

// lookAt is look for an address that is blocked for all who are new there.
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

// besieged says whether a user's password is being guessed from many addresses.
func (b *bans) besieged(user string, now time.Time) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.guesses[user] >= maxGuesses && now.Sub(b.minute) <= guessesFor
}
