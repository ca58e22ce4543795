package backup

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
)

// saltSize is the length in bytes of the salt that gives each file its own encryption key.
const saltSize = 16

// secrecy encrypts or decrypts the frames of one file. The nonce of each frame is its position in the file, so frames
// cannot be dropped or reordered without detection.
type secrecy struct {
	aead  cipher.AEAD
	place uint64
}

// nameOf returns an identifier for key that reveals nothing about the key.
func nameOf(key []byte) string { return hex.EncodeToString(keyed(key, "name")[:8]) }

// keyNamed returns the key with the given identifier.
func keyNamed(keys [][]byte, name string) ([]byte, error) {
	for _, key := range keys {
		if nameOf(key) == name {
			return key, nil
		}
	}
	return nil, fmt.Errorf("%w, or needs a key from before or after a rotation: the key %q is not in cluster.key", ErrForeign, name)
}

func keyed(key []byte, purpose string) []byte {
	mac := hmac.New(sha256.New, key)
	mac.Write([]byte("tandem backup " + purpose))
	return mac.Sum(nil)
}

// newSalt returns a random salt, encoded in hexadecimal.
func newSalt() string {
	b := make([]byte, saltSize)
	rand.Read(b) // never fails (crypto/rand)
	return hex.EncodeToString(b)
}

// newSecrecy returns the cipher for one file, using a key derived from key and salt.
func newSecrecy(key []byte, salt string) (*secrecy, error) {
	block, err := aes.NewCipher(keyed(key, "file "+salt))
	if err != nil {
		return nil, err
	}
	aead, err := cipher.NewGCM(block)
	return &secrecy{aead: aead}, err
}

func (s *secrecy) nonce() []byte {
	n := make([]byte, s.aead.NonceSize())
	binary.BigEndian.PutUint64(n, s.place)
	s.place++
	return n
}

func (s *secrecy) seal(kind uint8, payload []byte) []byte {
	return s.aead.Seal(nil, s.nonce(), payload, []byte{kind})
}

func (s *secrecy) open(kind uint8, sealed []byte) ([]byte, error) {
	return s.aead.Open(nil, s.nonce(), sealed, []byte{kind})
}
