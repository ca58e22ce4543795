package vault

import "crypto/rand"

// Envelope encrypts large data with its own random key. Only that key is encrypted with the cluster's key, so rotating
// the cluster's key does not require the data to be encrypted again.
type Envelope struct {
	vault *Vault
	owner string
	key   []byte
	inner *Vault
}

// NewEnvelope returns an [Envelope] that encrypts data with a new random key. The data can be decrypted only by giving
// the same owner name.
func (v *Vault) NewEnvelope(owner string) *Envelope {
	e := &Envelope{vault: v, owner: owner, key: make([]byte, 32)}
	rand.Read(e.key)        // never fails
	e.inner, _ = New(e.key) // the key has a valid size
	return e
}

// Seal encrypts one part of the data with the envelope's data key. It also returns that key in encrypted form, which
// must be stored with the encrypted parts.
func (e *Envelope) Seal(part []byte) (key string, sealed []byte) {
	return e.vault.Seal(e.owner, string(e.key)), []byte(e.inner.Seal(e.owner, string(part)))
}

// OpenParts decrypts data that was encrypted in parts with one or more [Envelope] values. The argument keys holds the
// encrypted key of each Envelope. OpenParts returns ErrSealed if a key or a part cannot be decrypted.
func (v *Vault) OpenParts(owner string, keys []string, sealed [][]byte) (parts [][]byte, _ error) {
	var opened [][]byte
	for _, key := range keys {
		plain, err := v.Open(owner, key)
		if err != nil {
			return nil, err
		}
		opened = append(opened, []byte(plain))
	}
	inner, err := New(opened...)
	if err != nil {
		return nil, ErrSealed
	}
	for _, part := range sealed {
		plain, err := inner.Open(owner, string(part))
		if err != nil {
			return nil, err
		}
		parts = append(parts, []byte(plain))
	}
	return parts, nil
}
