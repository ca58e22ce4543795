package datadir

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
)

// maxKeys is the maximum number of keys in a key file, counting the current key and its predecessors.
const maxKeys = 8

// keySize is the length of the cluster's keys in bytes.
const keySize = 32

// ReadKeys reads a key file, which has one 32-byte key in hexadecimal on each line. The first key is the current key.
// The others are kept to decrypt data that was encrypted with them.
func ReadKeys(path string) ([][]byte, error) {
	b, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	return parseKeys(path, b)
}

func parseKeys(name string, b []byte) (keys [][]byte, err error) {
	for line := range strings.Lines(string(b)) {
		if line = strings.TrimSpace(line); line == "" {
			continue
		}
		key, err := hex.DecodeString(line)
		if err != nil || len(key) != keySize {
			return nil, fmt.Errorf("%s: each line must be a key of %d bytes, written as %d hex digits", name, keySize, 2*keySize)
		}
		keys = append(keys, key)
	}
	if len(keys) == 0 || len(keys) > maxKeys {
		return nil, fmt.Errorf("%s has %d keys, but must have 1 to %d", name, len(keys), maxKeys)
	}
	return keys, nil
}

// NamesKey derives the naming key from a cluster's original key. The naming key is used to compute SIP Call-IDs and
// tags. It stays the same across key rotations, because Call-IDs and tags must not change during a call. The derivation
// is one-way, so the naming key cannot decrypt backups that were encrypted with the original key.
func NamesKey(first []byte) []byte {
	mac := hmac.New(sha256.New, first)
	mac.Write([]byte("tandem names"))
	return mac.Sum(nil)
}

// readSecrets reads the cluster's keys and the naming key, which is the secret used to generate Call-IDs and tags.
// Until the first key rotation, NamesKey derives the naming key from the cluster key. Afterwards the naming key is read
// from its own file.
func readSecrets(path func(name string) string) (naming []byte, keys [][]byte, err error) {
	if keys, err = ReadKeys(path(FileClusterKey)); err != nil {
		return nil, nil, err
	}
	names, err := ReadKeys(path(FileNamesKey))
	if errors.Is(err, fs.ErrNotExist) {
		return NamesKey(keys[0]), keys, nil
	}
	if err != nil {
		return nil, nil, err
	}
	return names[0], keys, nil
}

// Secrets returns the naming key, from which Call-IDs and tags are computed, and the cluster's keys, newest first.
func (d Dir) Secrets() (naming []byte, keys [][]byte, err error) { return readSecrets(d.Path) }

// Derive derives a 16-byte key for one purpose from the cluster's secret.
func Derive(secret []byte, purpose string) []byte {
	mac := hmac.New(sha256.New, secret)
	mac.Write([]byte("tandem " + purpose))
	return mac.Sum(nil)[:16]
}

// DeriveAll applies [Derive] to each of the secrets.
func DeriveAll(secrets [][]byte, purpose string) [][]byte {
	out := make([][]byte, len(secrets))
	for i, s := range secrets {
		out[i] = Derive(s, purpose)
	}
	return out
}

// BackupKeys derives the keys that encrypt backups from the cluster's keys. Like the cluster's keys, they are ordered
// newest first.
func BackupKeys(keys [][]byte) [][]byte { return DeriveAll(keys, "backup") }

// HashKey derives the key for hashing the replicated state.
func HashKey(secret []byte) [16]byte { return [16]byte(Derive(secret, "state hash")) }

// NameKey returns a short fingerprint of a key or certificate. The key cannot be derived from the fingerprint.
func NameKey(b []byte) string {
	sum := sha256.Sum256(append([]byte("tandem name of a key "), b...))
	return hex.EncodeToString(sum[:8])
}
