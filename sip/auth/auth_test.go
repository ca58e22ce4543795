package auth

import (
	"errors"
	"fmt"
	"math"
	"net/netip"
	"runtime"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"
)

var (
	phone    = netip.MustParseAddr("198.51.100.7")
	attacker = netip.MustParseAddr("198.51.100.66")
	line     = netip.MustParseAddr("203.0.113.20")
	other    = netip.MustParseAddr("203.0.113.21")
)

const (
	realm = "example.net"
	uri   = "sip:example.net"
)

// clock is a time that tests move.
type clock struct{ at time.Time }

func (c *clock) now() time.Time { return c.at }

func server(t testing.TB, c *clock) *Server {
	t.Helper()
	s, err := NewServer(Config{Key: []byte("0123456789abcdef"), Realm: realm, Now: c.now})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func start() *clock { return &clock{time.Unix(1_700_000_000, 0)} }

// users knows alice with her password.
func users(user string, a Algorithm) ([]byte, bool) {
	if user != "alice" {
		return nil, false
	}
	return HA1(user, realm, "wonder", a), true
}

// answer makes the Authorization of a client.
func answer(t testing.TB, challenges []string, user, password string, count int) []string {
	t.Helper()
	value, err := Answer(challenges, Credentials{User: user, Password: password, Realm: realm}, "REGISTER", uri, count)
	if err != nil {
		t.Fatal(err)
	}
	return []string{value}
}

func request(from netip.Addr, to netip.Addr, authorization []string) Request {
	return Request{Method: "REGISTER", URI: uri, Authorization: authorization, Source: from, Local: to}
}

func TestCheck(t *testing.T) {
	for _, algorithm := range []Algorithm{SHA256, MD5} {
		t.Run(string(algorithm), func(t *testing.T) {
			c := start()
			s := server(t, c)
			challenges := s.Challenges(phone, line, false)
			if algorithm == MD5 {
				challenges = challenges[1:]
			}
			good := answer(t, challenges, "alice", "wonder", 1)
			if !strings.Contains(good[0], string(algorithm)) {
				t.Fatalf("answered %s", good[0])
			}
			for _, tt := range []struct {
				name string
				req  Request
				want Code
			}{
				{"none", request(phone, line, nil), Missing},
				{"another realm", request(phone, line, []string{strings.Replace(good[0], realm, "else", 1)}), Missing},
				{"another method", Request{Method: "INVITE", URI: uri, Authorization: good, Source: phone, Local: line}, Wrong},
				{"another URI", Request{Method: "REGISTER", URI: "sip:x", Authorization: good, Source: phone, Local: line}, Unusable},
				{"wrong password", request(phone, line, answer(t, challenges, "alice", "guess", 1)), Wrong},
				{"unknown user", request(phone, line, answer(t, challenges, "bob", "wonder", 1)), Wrong},
				{"overheard", request(attacker, line, good), Stale},
				{"on another node", request(phone, other, good), Stale},
				{"right", request(phone, line, good), Good},
				{"again", request(phone, line, good), Wrong},
				{"next count", request(phone, line, answer(t, challenges, "alice", "wonder", 2)), Good},
				{"garbage", request(phone, line, []string{"Digest ,,,="}), Unusable},
				{"another scheme", request(phone, line, []string{"Basic YWxpY2U6d29uZGVy"}), Missing},
				{"long", request(phone, line, []string{"Digest x=\"" + strings.Repeat("a", maxHeader) + "\""}), Unusable},
			} {
				if got := s.Check(tt.req, users); got.Code != tt.want {
					t.Errorf("%s: %d, want %d", tt.name, got.Code, tt.want)
				}
			}
			c.at = c.at.Add(defaultAge + time.Second)
			if got := s.Check(request(phone, line, answer(t, challenges, "alice", "wonder", 3)), users); got.Code != Stale || got.User != "alice" {
				t.Errorf("an old nonce: %+v, want stale", got)
			}
		})
	}
}

// A wrong password and an unknown user cause the same work, so that timing does not reveal which users exist. Both hash
// texts of the same length, with the same number of allocations and bytes.
func TestUnknownUsersTakeAsLong(t *testing.T) {
	for i, algorithm := range []Algorithm{SHA256, MD5} {
		alice, carol := wrongAnswer(t, i, "alice"), wrongAnswer(t, i, "carol")
		if a, c := leastAllocated(alice), leastAllocated(carol); a != c {
			t.Errorf("%s: %v allocations and bytes for a known user, %v for an unknown one", algorithm, a, c)
		}
	}
}

// leastAllocated returns the lowest number of allocations and of bytes in 100 runs of a function. An average would vary,
// because the race detector makes sync.Pool drop items at random.
func leastAllocated(run func()) [2]uint64 {
	least := [2]uint64{math.MaxUint64, math.MaxUint64}
	for range 100 {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		run()
		runtime.ReadMemStats(&after)
		least = [2]uint64{min(least[0], after.Mallocs-before.Mallocs), min(least[1], after.TotalAlloc-before.TotalAlloc)}
	}
	return least
}

// wrongAnswer checks a user's wrong password, with the algorithm of a challenge.
func wrongAnswer(t testing.TB, challenge int, user string) func() {
	t.Helper()
	s := server(t, start())
	req := request(phone, line, answer(t, s.Challenges(phone, line, false)[challenge:], user, "guess", 1))
	ha1 := map[Algorithm][]byte{SHA256: HA1("alice", realm, "wonder", SHA256), MD5: HA1("alice", realm, "wonder", MD5)}
	return func() {
		if v := s.Check(req, func(u string, a Algorithm) ([]byte, bool) { return ha1[a], u == "alice" }); v.Code != Wrong {
			t.Errorf("%s: %d", user, v.Code)
		}
	}
}

func BenchmarkWrong(b *testing.B) {
	for _, user := range []string{"alice", "carol"} {
		b.Run(map[string]string{"alice": "known", "carol": "unknown"}[user], func(b *testing.B) {
			check := wrongAnswer(b, 0, user)
			b.ReportAllocs()
			for range b.N {
				check()
			}
		})
	}
}

// A node that takes over the address does not know which nonce counts were used, so it sends a new challenge.
func TestTargetAsksAgain(t *testing.T) {
	c := start()
	first := server(t, c)
	good := answer(t, first.Challenges(phone, line, false), "alice", "wonder", 1)
	if got := first.Check(request(phone, line, good), users); got.Code != Good {
		t.Fatalf("got %d", got.Code)
	}
	c.at = c.at.Add(time.Second)
	target := server(t, c)
	for range 100 {
		if got := target.Check(request(phone, line, good), users); got.Code != Stale {
			t.Fatalf("a replay on the failover target: %d, want stale", got.Code)
		}
	}
}

// No nonce count is accepted twice, in whatever order the counts arrive.
func TestCounts(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		u := &use{}
		seen := map[uint32]bool{}
		for range 200 {
			n := rapid.Uint32Range(1, 300).Draw(t, "count")
			if taken := u.take(n); taken && seen[n] {
				t.Fatalf("count %d was good twice", n)
			} else if !taken && !seen[n] && u.high-n < 64 {
				t.Fatalf("count %d was refused at its first use", n)
			}
			seen[n] = true
		}
	})
}

// The table of used nonces is limited, and a forgotten nonce cannot be replayed.
func TestForgetting(t *testing.T) {
	c := start()
	s := server(t, c)
	var all [][]string
	for range 3 {
		c.at = c.at.Add(time.Second)
		all = append(all, answer(t, s.Challenges(phone, line, false), "alice", "wonder", 1))
	}
	for _, a := range all {
		if got := s.Check(request(phone, line, a), users); got.Code != Good {
			t.Fatalf("got %d", got.Code)
		}
	}
	for i := range maxUsed { // others fill the memory
		u := &use{made: c.at, mac: [macSize]byte{byte(i), byte(i >> 8), byte(i >> 16)}}
		s.used[u.mac], s.old = u, append(s.old, u)
	}
	for i, a := range all {
		if got := s.Check(request(phone, line, a), users); got.Code == Good {
			t.Errorf("answer %d was played back", i)
		}
	}
	if len(s.old) > maxUsed || len(s.used) > maxUsed {
		t.Errorf("%d nonces are remembered", len(s.old))
	}
}

func TestAnswer(t *testing.T) {
	challenge := func(algorithm, qop string) string {
		return fmt.Sprintf(`Digest realm="trunk", nonce="n", algorithm=%s, qop="%s"`, algorithm, qop)
	}
	ours := Credentials{User: "u", Password: "p", Realm: "trunk"}
	for _, tt := range []struct {
		name       string
		challenges []string
		want       string // algorithm; empty: none
	}{
		{"the best", []string{challenge("MD5", "auth"), challenge("SHA-256", "auth, auth-int"), challenge("SHA-512-256", "auth")}, "SHA-512-256"},
		{"what we know", []string{challenge("AKAv1-MD5", "auth"), challenge("MD5", "auth")}, "MD5"},
		{"nothing known", []string{challenge("AKAv1-MD5", "auth"), "Basic realm=x"}, ""},
		{"another realm", []string{strings.Replace(challenge("MD5", "auth"), "trunk", "victim", 1)}, ""},
		{"only auth-int", []string{challenge("MD5", "auth-int")}, ""},
		{"none", nil, ""},
	} {
		value, err := Answer(tt.challenges, ours, "INVITE", "sip:x", 1)
		if tt.want == "" {
			if !errors.Is(err, ErrChallenge) {
				t.Errorf("%s: %q, %v", tt.name, value, err)
			}
			continue
		}
		if err != nil || !strings.Contains(value, "algorithm="+tt.want) || strings.Contains(value, "p\"") {
			t.Errorf("%s: %q, %v", tt.name, value, err)
		}
	}
}

// An unknown user costs the same work as a known one.
func BenchmarkCheck(b *testing.B) {
	for _, user := range []string{"alice", "nobody"} {
		b.Run(user, func(b *testing.B) {
			s := server(b, start())
			bad := request(phone, line, answer(b, s.Challenges(phone, line, false), user, "guess", 1))
			for b.Loop() {
				if s.Check(bad, users).Code != Wrong {
					b.Fatal("not refused")
				}
			}
		})
	}
}

func FuzzCheck(f *testing.F) {
	c := start()
	s := server(f, c)
	f.Add(answer(f, s.Challenges(phone, line, false), "alice", "guess", 1)[0])
	f.Add(`Digest username="a",nc=ffffffff`)
	f.Fuzz(func(t *testing.T, value string) {
		if got := s.Check(request(phone, line, []string{value}), users); got.Code == Good {
			t.Errorf("%q was good", value)
		}
	})
}
