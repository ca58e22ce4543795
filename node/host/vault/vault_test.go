package vault

import (
	"errors"
	"strings"
	"testing"
)

// TestVault checks that a secret can be decrypted only with the right owner and key, and never appears in the stored
// value.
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

// Two nodes seal the parts of one message. After a rotation, only the keys of their envelopes are sealed again.
func TestEnvelopes(t *testing.T) {
	old, newest := []byte("0123456789abcdef"), []byte("fedcba9876543210")
	v, _ := New(old)
	keys, sealed := make([]string, 2), make([][]byte, 2)
	for i, part := range []string{"first part", "second part"} {
		if keys[i], sealed[i] = v.NewEnvelope("message").Seal([]byte(part)); strings.Contains(string(sealed[i]), "part") {
			t.Errorf("%q is readable", sealed[i])
		}
	}
	rotating, _ := New(newest, old)
	rotated, _ := New(newest)
	if _, err := rotated.OpenParts("message", keys, sealed); !errors.Is(err, ErrSealed) {
		t.Errorf("opened with another key: %v", err)
	}
	for i := range keys {
		keys[i], _ = rotating.Reseal("message", keys[i])
	}
	if parts, err := rotated.OpenParts("message", keys, sealed); err != nil || string(parts[0])+", "+string(parts[1]) != "first part, second part" {
		t.Errorf("%q, %v", parts, err)
	}
	if _, err := rotated.OpenParts("another message", keys, sealed); !errors.Is(err, ErrSealed) {
		t.Errorf("opened for another owner: %v", err)
	}
}
