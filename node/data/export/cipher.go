package export

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"
)

// MinPassphrase is the minimum number of characters of a passphrase.
const MinPassphrase = 12

const (
	kdfName = "pbkdf2-sha256"
	// usualIterations is the number that OWASP recommends. maxIterations keeps a damaged manifest from blocking an import.
	usualIterations, maxIterations = 600_000, 20_000_000
	// encrypted begins the text of an encrypted value.
	encrypted = "enc:"
	// unreadable replaces a secret that the source cluster could not decrypt either.
	unreadable = "\x00unreadable"
)

// ErrPassphrase means that the passphrase of an export is missing or wrong.
var ErrPassphrase = errors.New("the passphrase is missing or wrong")

// Derivation says how the key of an export's secrets is derived from the passphrase (RFC 8018).
type Derivation struct {
	KDF        string `json:"kdf"`
	Iterations int    `json:"iterations"`
	Salt       []byte `json:"salt"`
}

// lock encrypts and decrypts the secrets of one export with AES-256-GCM. The zero value has no key.
type lock struct{ aead cipher.AEAD }

// newLock returns a lock with a new salt.
func newLock(passphrase string) (lock, Derivation, error) {
	d := Derivation{KDF: kdfName, Iterations: usualIterations, Salt: make([]byte, 16)}
	if utf8.RuneCountInString(passphrase) < MinPassphrase {
		return lock{}, d, fmt.Errorf("the passphrase needs at least %d characters", MinPassphrase)
	}
	rand.Read(d.Salt)
	l, err := d.lock(passphrase)
	return l, d, err
}

func (d Derivation) lock(passphrase string) (lock, error) {
	if d.KDF != kdfName || d.Iterations < 1 || d.Iterations > maxIterations {
		return lock{}, fmt.Errorf("secrets: kdf must be %s, with at most %d iterations", kdfName, maxIterations)
	}
	key, err := pbkdf2.Key(sha256.New, passphrase, d.Salt, d.Iterations, 32)
	if err != nil {
		return lock{}, err
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return lock{}, err
	}
	aead, err := cipher.NewGCMWithRandomNonce(block)
	return lock{aead}, err
}

func (l lock) seal(secret []byte) []byte { return l.aead.Seal(nil, nil, secret, nil) }

func (l lock) encrypt(secret []byte) string {
	return encrypted + base64.StdEncoding.EncodeToString(l.seal(secret))
}

func (l lock) decrypt(text string) ([]byte, error) {
	text, marked := strings.CutPrefix(text, encrypted)
	sealed, err := base64.StdEncoding.DecodeString(text)
	if !marked || err != nil || l.aead == nil {
		return nil, errors.New("is a secret, which only an export of Tandem can contain: set it after the import")
	}
	return l.unseal(sealed)
}

func (l lock) unseal(sealed []byte) ([]byte, error) {
	secret, err := l.aead.Open(nil, nil, sealed, nil)
	if err != nil {
		return nil, ErrPassphrase
	}
	return secret, nil
}
