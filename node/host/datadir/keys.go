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

// maxKeys bounds a file of keys: the present one, and those that it follows.
const maxKeys = 8

// keySize is the length of the cluster's keys.
const keySize = 32

// ReadKeys reads a file of keys, 32 bytes in hex digits on a line each. The first one is
// in use, the others still open what was made with them.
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

// NamesKey derives the key that names calls from a cluster's first key. A call cannot
// change its name, so this key outlives rotations; being derived, it does not open the
// backups that the first key has encrypted.
func NamesKey(first []byte) []byte {
	mac := hmac.New(sha256.New, first)
	mac.Write([]byte("tandem names"))
	return mac.Sum(nil)
}

// readSecrets reads the cluster's keys, and the one that names calls. That has a file of
// its own from the first rotation on.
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

// Secrets returns the key that names calls and the cluster's keys, the newest one first.
func (d Dir) Secrets() (naming []byte, keys [][]byte, err error) { return readSecrets(d.Path) }

// Derive makes a key for one purpose from the cluster's secret.
func Derive(secret []byte, purpose string) []byte {
	mac := hmac.New(sha256.New, secret)
	mac.Write([]byte("tandem " + purpose))
	return mac.Sum(nil)[:16]
}

// DeriveAll is [Derive] for several secrets.
func DeriveAll(secrets [][]byte, purpose string) [][]byte {
	out := make([][]byte, len(secrets))
	for i, s := range secrets {
		out[i] = Derive(s, purpose)
	}
	return out
}

// BackupKeys are what a cluster's backups are encrypted with, the newest one first.
func BackupKeys(keys [][]byte) [][]byte { return DeriveAll(keys, "backup") }

// HashKey keys the hashes of the state.
func HashKey(secret []byte) [16]byte { return [16]byte(Derive(secret, "state hash")) }

// NameKey names a key or a certificate without saying anything about it.
func NameKey(b []byte) string {
	sum := sha256.Sum256(append([]byte("tandem name of a key "), b...))
	return hex.EncodeToString(sum[:8])
}
