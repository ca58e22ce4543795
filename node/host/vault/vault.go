// Package vault seals (encrypts) the secrets in the replicated state: passwords for gateways, which the cluster must be
// able to recover, and the digest hashes that verify the passwords of phones and customers. The state, its snapshots
// and its backups are widely readable, but only a holder of the cluster's key can read a sealed value. SIP messages
// that one node relays for another are sealed too.
//
// The same secret of the same owner is sealed to the same value on every node, so that a repeated request has identical
// content. The package never stores or logs a secret.
//
//	v, err := vault.New(key)
//	sealed := v.Seal("gateway telco", password)
//	password, err := v.Open("gateway telco", sealed)
//	err = v.Use(newest, key) // while the cluster's key is being rotated
//	again, stale := v.Reseal("gateway telco", sealed)
package vault

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"sync/atomic"
)

// ErrSealed means that a secret cannot be decrypted. It was encrypted with an unknown key, or it belongs to a different
// object.
var ErrSealed = errors.New("vault: encrypted with a different key or for a different object")

// Vault encrypts and decrypts secrets. The zero value is not usable. A Vault is safe for concurrent use.
type Vault struct {
	locks atomic.Pointer[[]lock] // the first key encrypts; all keys decrypt
	salt  string                 // see Salted
}

// lock holds the two things that are derived from one vault key: the cipher, and the HMAC key that generates nonces.
type lock struct {
	aead  cipher.AEAD
	names []byte // HMAC key from which nonces are derived
}

// New returns a vault with the given keys, as set by [Vault.Use]. Each key has 16, 24 or 32 bytes and must be the same
// on all nodes.
func New(keys ...[]byte) (*Vault, error) {
	v := &Vault{}
	return v, v.Use(keys...)
}

// Salted returns a vault with the present keys, whose sealed secrets never equal those of any other vault. Comparing them
// therefore does not reveal whether two secrets are the same.
func (v *Vault) Salted() *Vault {
	salted := &Vault{salt: rand.Text()}
	salted.locks.Store(v.locks.Load())
	return salted
}

// Use replaces the keys. From then on, the first key is used for sealing and all keys are tried for opening.
func (v *Vault) Use(keys ...[]byte) error {
	if len(keys) == 0 {
		return errors.New("vault: no key")
	}
	locks := make([]lock, len(keys))
	for i, key := range keys {
		block, err := aes.NewCipher(key)
		if err != nil {
			return fmt.Errorf("vault: %w", err)
		}
		aead, err := cipher.NewGCM(block)
		if err != nil {
			return fmt.Errorf("vault: %w", err)
		}
		locks[i] = lock{aead: aead, names: sum(key, "nonces")}
	}
	v.locks.Store(&locks)
	return nil
}

// Seal encrypts a secret for an owner. The nonce is a keyed hash of the owner and the secret, so it repeats only if the
// whole input repeats.
func (v *Vault) Seal(owner, secret string) string {
	l := (*v.locks.Load())[0]
	nonce := sum(l.names, v.salt+owner, secret)[:l.aead.NonceSize()]
	return string(l.aead.Seal(nonce, nonce, []byte(secret), []byte(owner)))
}

// Open decrypts a sealed secret. It returns ErrSealed if no key fits or the owner is wrong.
func (v *Vault) Open(owner, sealed string) (string, error) {
	secret, _, err := v.open(owner, sealed)
	return secret, err
}

// Reseal re-encrypts a sealed secret with the newest key. The second result is true if the input was encrypted with an
// older key. A value that cannot be decrypted is returned unchanged.
func (v *Vault) Reseal(owner, sealed string) (again string, stale bool) {
	secret, key, err := v.open(owner, sealed)
	if err != nil || key == 0 {
		return sealed, false
	}
	return v.Seal(owner, secret), true
}

func (v *Vault) open(owner, sealed string) (secret string, key int, err error) {
	for i, l := range *v.locks.Load() {
		n := l.aead.NonceSize()
		if len(sealed) < n {
			break
		}
		if b, err := l.aead.Open(nil, []byte(sealed[:n]), []byte(sealed[n:]), []byte(owner)); err == nil {
			return string(b), i, nil
		}
	}
	return "", 0, ErrSealed
}

// sum returns the HMAC-SHA256 of the texts, each prefixed with its length.
func sum(key []byte, texts ...string) []byte {
	mac := hmac.New(sha256.New, key)
	for _, text := range texts {
		fmt.Fprintf(mac, "%d:%s", len(text), text)
	}
	return mac.Sum(nil)
}
