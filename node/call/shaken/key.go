package shaken

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"slices"

	"tandem/fsm"
	"tandem/fsm/stir"
	"tandem/node/call/passport"
	"tandem/node/host/certs"
	"tandem/node/host/vault"
)

// signingKey is a stored signing key in parsed form.
type signingKey struct {
	stir.SigningKey
	certificate *x509.Certificate // nil if it cannot be parsed
	private     *ecdsa.PrivateKey // nil if it cannot be decrypted, or does not belong to the certificate
}

// Seal parses a private key in PEM format, and stores it in k in encrypted form.
func Seal(secrets *vault.Vault, k *stir.SigningKey, text string) error {
	key, err := passport.PrivateKey(text)
	if err != nil {
		return err
	}
	raw, err := key.Bytes()
	if err != nil {
		return fmt.Errorf("encode private key: %w", err)
	}
	owner, sealed := k.Sealed()
	*sealed = secrets.Seal(owner, string(raw))
	return nil
}

// Open returns the certificate and the decrypted private key of a signing key. It returns an error if they cannot sign
// calls together. The error's text is about the certificate.
func Open(secrets *vault.Vault, k *stir.SigningKey) (*x509.Certificate, *ecdsa.PrivateKey, error) {
	chain, err := passport.Certificates(k.Certificate)
	if err != nil {
		return nil, nil, err
	}
	public, _, err := passport.Signer(chain[0])
	if err != nil {
		return chain[0], nil, err
	}
	owner, sealed := k.Sealed()
	raw, err := secrets.Open(owner, *sealed)
	if err != nil {
		return chain[0], nil, errors.New("has no usable private key: enter the private key too")
	}
	private, err := ecdsa.ParseRawPrivateKey(elliptic.P256(), []byte(raw))
	if err != nil || !private.PublicKey.Equal(public) {
		return chain[0], nil, errors.New("does not belong to the private key: enter the matching key and certificate together")
	}
	return chain[0], private, nil
}

// signingKey returns the current version of a signing key, or nil if the key has been deleted.
func (s *Service) signingKey(id string) *signingKey {
	var stored stir.SigningKey
	var found bool
	if s.state.View(func(st *fsm.State) { stored, found = st.Stir.SigningKey(id) }); !found {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	key := s.keys[id]
	if key == nil || key.SigningKey != stored || key.private == nil { // the key of the vault may have arrived since
		key = &signingKey{SigningKey: stored}
		key.certificate, key.private, _ = Open(s.vault, &stored) // a key that is unusable is counted when it is needed
		s.keys[id] = key
	}
	return key
}

// Certificates returns the expiry times of the enabled signing keys and trust lists. A trust list expires with its
// last root, because the lists that authorities publish often contain roots that are being retired.
func (s *Service) Certificates() (all []certs.Certificate) {
	var stored []stir.SigningKey
	s.state.View(func(st *fsm.State) { stored = st.Stir.SigningKeys() })
	s.mu.Lock()
	maps.DeleteFunc(s.keys, func(id string, _ *signingKey) bool { // do not keep a deleted key in memory
		return !slices.ContainsFunc(stored, func(k stir.SigningKey) bool { return k.ID == id })
	})
	s.mu.Unlock()
	for _, k := range stored {
		if key := s.signingKey(k.ID); key != nil && !key.Disabled && key.certificate != nil {
			all = append(all, certs.Certificate{Name: "signing key " + k.ID, Ends: key.certificate.NotAfter})
		}
	}
	trust, _ := s.current()
	for _, list := range trust.authorities {
		all = append(all, certs.Certificate{Name: "trust list " + list.id, Ends: list.ends})
	}
	return all
}
