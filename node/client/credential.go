package client

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"log/slog"
	"strings"
)

// Credential is an API token in plain text: "tandem_<id>_<secret>". The cluster stores only the hash of the secret.
type Credential struct {
	ID     string
	Secret string
}

// ErrCredential is returned for a string that is not an API token.
var ErrCredential = errors.New("not an API token: a token looks like tandem_<id>_<secret>")

const (
	credentialPrefix = "tandem_"
	idBytes          = 5  // the ID only identifies the token and is not secret
	secretBytes      = 32 // long enough to be impossible to guess
	maxCredential    = 256
)

// NewCredential generates a token using the system's secure random number generator.
func NewCredential() Credential {
	b := make([]byte, idBytes+secretBytes)
	_, _ = rand.Read(b) // never fails
	return Credential{ID: hex.EncodeToString(b[:idBytes]), Secret: hex.EncodeToString(b[idBytes:])}
}

// ParseCredential parses a token. If s is malformed, it returns ErrCredential, which never reveals s.
func ParseCredential(s string) (Credential, error) {
	rest, ok := strings.CutPrefix(s, credentialPrefix)
	id, secret, found := strings.Cut(rest, "_")
	if !ok || !found || id == "" || secret == "" || len(s) > maxCredential {
		return Credential{}, ErrCredential
	}
	return Credential{ID: id, Secret: secret}, nil
}

// String returns the token as it is sent. It must not be logged.
func (c Credential) String() string { return credentialPrefix + c.ID + "_" + c.Secret }

// Hash returns the SHA-256 hash of the secret, which the cluster stores instead of the secret.
func (c Credential) Hash() [32]byte { return sha256.Sum256([]byte(c.Secret)) }

// LogValue returns only the token's ID, to keep the secret out of logs.
func (c Credential) LogValue() slog.Value { return slog.StringValue(c.ID) }
