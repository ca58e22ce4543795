package auth

import (
	"crypto/md5"
	"crypto/sha256"
	"errors"
	"slices"
	"strings"

	"github.com/icholy/digest"
)

// sum hashes a text.
func sum(a Algorithm, text string) []byte {
	if a == SHA256 {
		h := sha256.Sum256([]byte(text))
		return h[:]
	}
	h := md5.Sum([]byte(text))
	return h[:]
}

// Credentials are our login at one trunk.
type Credentials struct {
	User, Password string
	// Realm, if not empty, is the only realm whose challenges we answer. A peer that asks for another realm may want to
	// use our response elsewhere.
	Realm string
}

// ErrChallenge means that none of a peer's challenges can be answered.
var ErrChallenge = errors.New("no challenge that can be answered")

// Answer returns the Authorization or Proxy-Authorization value for the challenges in a 401 or 407. It picks the
// strongest algorithm and uses qop if it is offered. The last argument is the nonce count (nc), which is 1 for the
// first use of a nonce.
func Answer(challenges []string, c Credentials, method, uri string, count int) (string, error) {
	best, err := choose(challenges, c.Realm)
	if err != nil {
		return "", err
	}
	return sign(best, c, method, uri, count)
}

// choose returns the strongest challenge for a realm. If realm is empty, it considers all realms.
func choose(challenges []string, realm string) (best *digest.Challenge, err error) {
	for _, value := range challenges {
		if len(value) > maxHeader || !digest.IsDigest(value) {
			continue
		}
		chal, err := digest.ParseChallenge(value)
		if err != nil || realm != "" && chal.Realm != realm {
			continue
		}
		for i, qop := range chal.QOP {
			chal.QOP[i] = strings.ToLower(strings.TrimSpace(qop))
		}
		if len(chal.QOP) > 0 && !slices.Contains(chal.QOP, "auth") { // proxies may break auth-int by editing the body
			continue
		}
		if digest.CanDigest(chal) && (best == nil || strength(chal) > strength(best)) {
			best = chal
		}
	}
	if best == nil {
		return nil, ErrChallenge
	}
	return best, nil
}

func sign(to *digest.Challenge, c Credentials, method, uri string, count int) (string, error) {
	made, err := digest.Digest(to, digest.Options{Method: method, URI: uri, Username: c.User, Password: c.Password, Count: count})
	if err != nil {
		return "", errors.Join(ErrChallenge, err)
	}
	return made.String(), nil
}

// strength ranks a challenge by the strength of its algorithm.
func strength(c *digest.Challenge) int {
	switch strings.ToUpper(c.Algorithm) {
	case "SHA-512", "SHA-512-256":
		return 3
	case "SHA-256":
		return 2
	}
	return 1
}
