// Package vault seals the secrets of the replicated state: passwords towards gateways, which
// the cluster has to be able to say again, and the digests that check those of phones and
// customers. Everybody reads the state, its snapshots and its backups; only a holder of the
// cluster's key reads what is sealed there. SIP that one node passes on for another is sealed
// with it, too.
//
// Equal secrets of one owner are sealed alike on every node, so that a request that
// is repeated says the same. It never keeps a secret, and never logs one.
//
//	v, err := vault.New(key)
//	sealed := v.Seal("gateway telco", password)
//	password, err := v.Open("gateway telco", sealed)
//	err = v.Use(newest, key)           // while the cluster's key changes
//	again, stale := v.Reseal("gateway telco", sealed)
package vault

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/sha256"
	"errors"
	"fmt"
	"sync/atomic"
)

// ErrSealed: what cannot be opened with this key, or belongs to somebody else.
var ErrSealed = errors.New("vault: sealed with another key, or for another owner")

// Vault seals and opens. The zero value cannot be used. It is safe for concurrent use.
type Vault struct {
	locks atomic.Pointer[[]lock] // the first one seals, all open
}

// lock is what one key is good for.
type lock struct {
	aead  cipher.AEAD
	names []byte // key of the nonces
}

// New makes a vault of keys of 16, 24 or 32 bytes, the same on all nodes.
func New(keys ...[]byte) (*Vault, error) {
	v := &Vault{}
	return v, v.Use(keys...)
}

// Use replaces the keys: the first one seals from now on, all of them open.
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

// Seal encrypts a secret of an owner. The nonce is a keyed hash of both: it repeats
// only where everything does.
func (v *Vault) Seal(owner, secret string) string {
	l := (*v.locks.Load())[0]
	nonce := sum(l.names, owner, secret)[:l.aead.NonceSize()]
	return string(l.aead.Seal(nonce, nonce, []byte(secret), []byte(owner)))
}

// Open returns a secret, or ErrSealed.
func (v *Vault) Open(owner, sealed string) (string, error) {
	secret, _, err := v.open(owner, sealed)
	return secret, err
}

// Reseal returns what a secret is sealed as with the newest key. Stale says that this is
// something else than before. What cannot be opened stays as it is.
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

// sum hashes texts with their lengths.
func sum(key []byte, texts ...string) []byte {
	mac := hmac.New(sha256.New, key)
	for _, text := range texts {
		fmt.Fprintf(mac, "%d:%s", len(text), text)
	}
	return mac.Sum(nil)
}
