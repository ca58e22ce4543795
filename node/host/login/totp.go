package login

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha1"
	"encoding/base32"
	"encoding/binary"
	"fmt"
	"time"
)

// The TOTP parameters that all authenticator apps assume: SHA-1, six digits and 30-second steps.
const (
	stepSeconds = 30
	secretBytes = 20
)

// NewSecret returns a random secret for an authenticator app, encoded in base32.
func NewSecret() string {
	key := make([]byte, secretBytes)
	_, _ = rand.Read(key) // never fails
	return base32.StdEncoding.EncodeToString(key)
}

// Code returns the one-time code that an authenticator app shows at the given time, or "" if the secret is malformed.
func Code(secret string, at time.Time) string {
	key, err := base32.StdEncoding.DecodeString(secret)
	if err != nil || len(key) != secretBytes {
		return ""
	}
	mac := hmac.New(sha1.New, key)
	mac.Write(binary.BigEndian.AppendUint64(nil, uint64(at.Unix()/stepSeconds)))
	sum := mac.Sum(nil)
	truncated := binary.BigEndian.Uint32(sum[sum[len(sum)-1]&0x0f:]) & 0x7fffffff // RFC 4226 section 5.3
	return fmt.Sprintf("%06d", truncated%1_000_000)
}

// Step verifies a one-time code and returns its time step, or 0 if the code is wrong. The app's clock may be off by one
// step (RFC 6238 section 5.2).
func Step(secret, code string, now time.Time) uint64 {
	for _, off := range []time.Duration{1, 0, -1} {
		at := now.Add(off * stepSeconds * time.Second)
		if code != "" && hmac.Equal([]byte(Code(secret, at)), []byte(code)) {
			return uint64(at.Unix() / stepSeconds)
		}
	}
	return 0
}
