// Package auth is digest authentication for SIP (RFC 8760, RFC 7616), as server
// and as client.
//
// A server's nonces are stateless, so any process with the same key can verify them. Each nonce is bound to the
// client's address and our service address, so an overheard response cannot be replayed from or to another address, on
// any node. Used nonce counts are remembered until the nonce expires.
//
// The server never sees a user's password, because it works with HA1 hashes, and it knows nothing else about users. It
// never treats an unknown user differently from a wrong password.
//
//	s, err := auth.NewServer(auth.Config{Key: key, Realm: "example.net"})
//	verdict := s.Check(auth.Request{...}, secrets)
//	if verdict.Code != auth.Good { res.Headers.Add("WWW-Authenticate", ...) } // s.Challenges
package auth

import (
	"cmp"
	"crypto/hmac"
	"crypto/md5"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"net/netip"
	"strings"
	"sync"
	"time"

	"github.com/icholy/digest"

	"tandem/sip"
)

// Algorithm is a digest algorithm, as it is written in SIP.
type Algorithm string

// The digest algorithms, strongest first (RFC 8760 section 2.3).
const (
	SHA256 Algorithm = "SHA-256"
	MD5    Algorithm = "MD5"
)

// size returns the length in bytes of the algorithm's hash.
func (a Algorithm) size() int {
	if a == SHA256 {
		return sha256.Size
	}
	return md5.Size
}

// Limits for digest authentication.
const (
	// defaultAge is the default lifetime of a nonce. It is long enough that a phone that registers every minute is not
	// challenged every time.
	defaultAge = 5 * time.Minute
	// maxUsed is the maximum number of digest nonces for which the server remembers the nonce count. When it is
	// exceeded, the oldest nonces are forgotten. To prevent replays, those nonces and all older ones are then rejected
	// as stale, and the client gets a new challenge.
	maxUsed = 100_000
	// maxHeader is the maximum length in bytes of an Authorization header.
	maxHeader = 2048
	minKey    = 16
)

// Config configures a Server. Key and Realm are required.
type Config struct {
	Key   []byte // the key for nonces, which must be the same on all nodes
	Realm string
	Age   time.Duration    // lifetime of a nonce; 0: 5 minutes
	Now   func() time.Time // nil: time.Now
}

// Server checks digests for one service address. Its methods may be called from any
// goroutine.
type Server struct {
	cfg   Config
	since time.Time // older nonces are stale, because this process does not know their counts

	mu   sync.Mutex // guards the fields below
	used map[[macSize]byte]*use
	old  []*use // used nonces, ordered by time of first use
}

// use records which nonce counts of a digest nonce have been used, so that a replayed request can be detected.
type use struct {
	mac   [macSize]byte
	made  time.Time
	highs uint64 // bit n is set if the nonce count high-n was used
	high  uint32
}

// NewServer returns a Server.
func NewServer(cfg Config) (*Server, error) {
	if len(cfg.Key) < minKey {
		return nil, errors.New("auth: Key is too short")
	}
	if cfg.Realm == "" {
		return nil, errors.New("auth: Realm is empty")
	}
	if cfg.Age == 0 {
		cfg.Age = defaultAge
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	return &Server{cfg: cfg, since: cfg.Now().Truncate(time.Millisecond), used: map[[macSize]byte]*use{}}, nil
}

// Realm is the server's realm.
func (s *Server) Realm() string { return s.cfg.Realm }

// Code is the outcome of a check.
type Code uint8

// The outcomes of a credentials check.
const (
	Good     Code = iota
	Missing       // no credentials for this realm
	Stale         // the nonce is no longer valid; not the user's fault
	Wrong         // unknown user, wrong password, or a replayed response
	Unusable      // credentials that cannot be read, or that are for another request
	Barred        // not checked because of Request.Barred; the same response may be sent again
)

// Verdict is the result of a check.
type Verdict struct {
	Code Code
	User string // the user name in the credentials; verified only if Code is Good
	// Algorithm is the algorithm that the client used, or empty if it is unknown.
	Algorithm Algorithm
}

// Request holds the parts of a SIP request that a digest check needs.
type Request struct {
	Method        string
	URI           string   // the Request-URI
	Authorization []string // all values of Authorization, or of Proxy-Authorization
	Realm         string   // the realm that the credentials must name; empty means the server's realm
	Source        netip.Addr
	Local         netip.Addr // service address at which the request arrived
	// Barred, if not nil, is called when a request has credentials with a nonce that we issued. If it returns true, the
	// check fails with the code Barred, even if the password is right.
	Barred func(user string) bool
}

// Secrets returns a user's HA1 hash (RFC 7616 section 3.4.2). It returns false if the user is unknown or has no hash
// for the algorithm.
type Secrets func(user string, algorithm Algorithm) (ha1 []byte, ok bool)

// Check verifies the credentials of a request. It takes the same time for unknown users as for known ones.
func (s *Server) Check(r Request, secrets Secrets) (v Verdict) {
	c, verdict := s.credentials(&r)
	if c == nil {
		return verdict
	}
	algorithm := MD5
	switch {
	case c.Algorithm == "" || strings.EqualFold(c.Algorithm, string(MD5)):
	case strings.EqualFold(c.Algorithm, string(SHA256)):
		algorithm = SHA256
	default:
		return Verdict{Code: Unusable, User: c.Username}
	}
	v = Verdict{User: c.Username, Algorithm: algorithm}
	ha1, known := secrets(c.Username, algorithm)
	if !known {
		ha1 = make([]byte, algorithm.size()) // hash a dummy value, so that an unknown user takes as long
	}
	want, err := digest.Digest(&digest.Challenge{
		Realm: c.Realm, Nonce: c.Nonce, Algorithm: string(algorithm), QOP: qopOf(c),
	}, digest.Options{Method: r.Method, URI: c.URI, Count: c.Nc, Cnonce: c.Cnonce, A1: hex.EncodeToString(ha1), Username: c.Username})
	if err != nil {
		v.Code = Unusable
		return v
	}
	right := subtle.ConstantTimeCompare([]byte(want.Response), []byte(strings.ToLower(c.Response))) == 1
	made, mac, ours := s.read(c.Nonce, r.Source, r.Local)
	switch {
	case !ours: // the sender never received our challenge, so its address may be forged
		v.Code = Stale
	case r.Barred != nil && r.Barred(c.Username):
		v.Code = Barred
	case !known || !right:
		v.Code = Wrong
	case made.Before(s.since) || s.cfg.Now().Sub(made) > s.cfg.Age:
		v.Code = Stale
	default:
		v.Code = s.spend(mac, made, c)
	}
	return v
}

// credentials returns the request's credentials for our realm and for the request's URI. If there are no usable
// credentials, it returns nil and a verdict that says why.
func (s *Server) credentials(r *Request) (*digest.Credentials, Verdict) {
	for _, value := range r.Authorization {
		if len(value) > maxHeader {
			return nil, Verdict{Code: Unusable}
		}
		if !digest.IsDigest(value) {
			continue // another scheme; the client is challenged for Digest (RFC 7235 section 3.1)
		}
		c, err := digest.ParseCredentials(value)
		if err != nil {
			return nil, Verdict{Code: Unusable}
		}
		if c.Realm != cmp.Or(r.Realm, s.cfg.Realm) {
			continue
		}
		// RFC 7616 section 3.4.6: compare leniently, because proxies rewrite the URI and phones spell it differently.
		if !sip.SameURI(c.URI, r.URI) || c.Username == "" || c.QOP != "" && c.QOP != "auth" || c.QOP != "" && (c.Nc <= 0 || c.Cnonce == "") {
			return nil, Verdict{Code: Unusable, User: c.Username}
		}
		return c, Verdict{}
	}
	return nil, Verdict{Code: Missing}
}

func qopOf(c *digest.Credentials) []string {
	if c.QOP == "" {
		return nil
	}
	return []string{c.QOP}
}

// spend records that a nonce was used with a count. Without qop, a nonce can be used only once.
func (s *Server) spend(mac [macSize]byte, made time.Time, c *digest.Credentials) Code {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.forget()
	u := s.used[mac]
	if u == nil {
		if made.Before(s.since) {
			return Stale // the nonce has just been forgotten
		}
		u = &use{mac: mac, made: made}
		s.used[mac] = u
		s.old = append(s.old, u)
	} else if c.QOP == "" {
		return Stale
	}
	if !u.take(uint32(c.Nc)) {
		return Wrong
	}
	return Good
}

// take marks a nonce count as used and reports whether it was unused. Counts may arrive slightly out of order. A count
// that is 64 or more below the highest count so far is treated as used.
func (u *use) take(n uint32) bool {
	const window = 64
	switch {
	case n > u.high:
		if step := n - u.high; step < window {
			u.highs = u.highs<<step | 1
		} else {
			u.highs = 1
		}
		u.high = n
		return true
	case u.high-n >= window, u.highs>>(u.high-n)&1 == 1:
		return false
	}
	u.highs |= 1 << (u.high - n)
	return true
}

// forget drops expired nonces, and also the oldest ones if there are more than maxUsed.
func (s *Server) forget() {
	now := s.cfg.Now()
	drop := 0
	for drop < len(s.old) && (now.Sub(s.old[drop].made) > s.cfg.Age || len(s.old)-drop >= maxUsed) {
		u := s.old[drop]
		delete(s.used, u.mac)
		if now.Sub(u.made) <= s.cfg.Age && !u.made.Before(s.since) {
			s.since = u.made.Add(time.Millisecond)
		}
		drop++
	}
	s.old = s.old[drop:]
}

// Challenges returns one WWW-Authenticate value for each of the given algorithms. If no algorithm is given, it offers
// all algorithms, strongest first.
func (s *Server) Challenges(source, local netip.Addr, stale bool, offered ...Algorithm) []string {
	return s.ChallengesIn("", source, local, stale, offered...)
}

// ChallengesIn is like Challenges, but names the given realm. An empty realm means the server's realm.
func (s *Server) ChallengesIn(realm string, source, local netip.Addr, stale bool, offered ...Algorithm) []string {
	nonce := s.nonce(s.cfg.Now(), source, local)
	if len(offered) == 0 {
		offered = []Algorithm{SHA256, MD5}
	}
	values := make([]string, 0, len(offered))
	for _, a := range offered {
		c := digest.Challenge{Realm: cmp.Or(realm, s.cfg.Realm), Nonce: nonce, Stale: stale, Algorithm: string(a), QOP: []string{"auth"}}
		values = append(values, c.String())
	}
	return values
}

// Sizes in bytes of the parts of a nonce: a time in milliseconds, a random salt and a MAC. The salt gives phones behind
// one address different nonces. The MAC covers the time, the salt, the addresses and the realm.
const (
	timeSize  = 8
	saltSize  = 6
	stampSize = timeSize + saltSize
	macSize   = 16
)

func (s *Server) nonce(at time.Time, source, local netip.Addr) string {
	b := binary.BigEndian.AppendUint64(make([]byte, 0, stampSize+macSize), uint64(at.UnixMilli()))
	b = b[:stampSize]
	rand.Read(b[timeSize:]) // never fails
	mac := s.mac(b, source, local)
	return base64.RawURLEncoding.EncodeToString(append(b, mac[:]...))
}

// read verifies that we issued the nonce for the given source and local IP addresses. It also returns the time at which
// the nonce was issued.
func (s *Server) read(nonce string, source, local netip.Addr) (made time.Time, mac [macSize]byte, ours bool) {
	b, err := base64.RawURLEncoding.DecodeString(nonce)
	if err != nil || len(b) != stampSize+macSize {
		return made, mac, false
	}
	mac = s.mac(b[:stampSize], source, local)
	made = time.UnixMilli(int64(binary.BigEndian.Uint64(b)))
	return made, mac, hmac.Equal(mac[:], b[stampSize:])
}

func (s *Server) mac(stamp []byte, source, local netip.Addr) (out [macSize]byte) {
	h := hmac.New(sha256.New, s.cfg.Key)
	h.Write(stamp)
	for _, a := range []netip.Addr{source, local} {
		ip := a.As16()
		h.Write(ip[:])
	}
	h.Write([]byte(s.cfg.Realm))
	copy(out[:], h.Sum(nil))
	return out
}

// HA1 returns the hash that a server stores instead of a password.
func HA1(user, realm, password string, a Algorithm) []byte {
	return sum(a, user+":"+realm+":"+password)
}
