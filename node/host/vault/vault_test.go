package vault

import (
	"errors"
	"strings"
	"testing"
)

// TestVault: a secret comes back for its owner and this key alone, and is never to
// be seen in what is stored.
func TestVault(t *testing.T) {
	v, err := New([]byte("0123456789abcdef"))
	if err != nil {
		t.Fatal(err)
	}
	other, err := New([]byte("fedcba9876543210"))
	if err != nil {
		t.Fatal(err)
	}
	const secret = "correct horse"
	sealed := v.Seal("telco", secret)
	if got, err := v.Open("telco", sealed); err != nil || got != secret {
		t.Errorf("%q, %v", got, err)
	}
	if strings.Contains(sealed, "horse") || sealed != v.Seal("telco", secret) || sealed[:12] == v.Seal("telco", "another")[:12] {
		t.Error("sealed in the clear, differently each time, or with one nonce for two secrets")
	}
	for name, open := range map[string]func() (string, error){
		"another owner": func() (string, error) { return v.Open("pbx", sealed) },
		"another key":   func() (string, error) { return other.Open("telco", sealed) },
		"cut":           func() (string, error) { return v.Open("telco", sealed[:5]) },
		"changed":       func() (string, error) { return v.Open("telco", sealed[:len(sealed)-1]+"x") },
	} {
		if got, err := open(); !errors.Is(err, ErrSealed) || got != "" {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
}
