// Package login verifies sign-in credentials: passwords (argon2id, RFC 9106) and one-time codes (TOTP, RFC 6238).
//
// The package only computes and never stores anything. The state machine decides which users are locked out and which
// codes have already been used.
//
//	stored := login.Hash(password)
//	ok := login.Verify(stored, password)
package login

import (
	"crypto/rand"
	"crypto/subtle"
	"encoding/base64"
	"fmt"
	"strings"

	"golang.org/x/crypto/argon2"
)

// The argon2id parameters that OWASP recommends. One hash takes a few tens of milliseconds on one core.
const (
	memoryKiB = 19 << 10
	passes    = 2
	saltBytes = 16
	hashBytes = 32
)

// Hash returns a salted hash of a password for storage, in the PHC string format.
func Hash(password string) string {
	salt := make([]byte, saltBytes)
	_, _ = rand.Read(salt) // never fails
	return hash(password, salt)
}

func hash(password string, salt []byte) string {
	key, text := argon2.IDKey([]byte(password), salt, passes, memoryKiB, 1, hashBytes), base64.RawStdEncoding.EncodeToString
	return fmt.Sprintf("$argon2id$v=%d$m=%d,t=%d,p=1$%s$%s", argon2.Version, memoryKiB, passes, text(salt), text(key))
}

// Verify reports whether password matches the stored hash. It takes just as long if stored is empty, so that timing
// does not reveal which users exist.
func Verify(stored, password string) bool {
	var salt []byte
	if parts := strings.Split(stored, "$"); len(parts) == 6 {
		salt, _ = base64.RawStdEncoding.DecodeString(parts[4]) // a damaged salt matches nothing
	}
	return subtle.ConstantTimeCompare([]byte(hash(password, salt)), []byte(stored)) == 1
}
