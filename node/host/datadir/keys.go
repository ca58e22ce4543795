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
			return nil, fmt.Errorf("%s: want %d bytes as %d hex digits on each line", name, keySize, 2*keySize)
		}
		keys = append(keys, key)
	}
	if len(keys) == 0 || len(keys) > maxKeys {
		return nil, fmt.Errorf("%s: %d keys, want 1 to %d", name, len(keys), maxKeys)
	}
	return keys, nil
}

// NamesKey derives the naming key from a cluster's original key. The naming key is used to compute the Call-IDs and
// tags of calls. These cannot change during a call, so the naming key stays the same across key rotations. It is a
// one-way derivation, so it cannot decrypt the backups that were encrypted with the original key.
func NamesKey(first []byte) []byte {
	mac := hmac.New(sha256.New, first)
	mac.Write([]byte("tandem names"))
	return mac.Sum(nil)
}

// readSecrets reads the cluster's keys and the naming key, from which Call-IDs and tags are computed. The naming key
// has its own file after the first key rotation; until then it is derived with NamesKey.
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

// NameKey returns an identifier for a key or a certificate that reveals nothing about its contents.
func NameKey(b []byte) string {
	sum := sha256.Sum256(append([]byte("tandem name of a key "), b...))
	return hex.EncodeToString(sum[:8])
}
