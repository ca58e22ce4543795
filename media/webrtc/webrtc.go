// Package webrtc implements the two exchanges that precede a browser's audio: the connectivity checks of ICE, as a lite
// agent (RFC 8445 section 2.5), and the DTLS handshake that yields the SRTP keys (RFC 5764), as its server.
//
// It owns no socket and knows no media session. Pass each STUN datagram to [Answer], and the DTLS datagrams to a running
// [Handshake]. Nothing of a finished handshake is needed but its [Keys], so another node can continue a call without it.
package webrtc

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"io"
	"math/big"
	"time"

	"tandem/media/sdp"
)

// Identity is the secret from which our DTLS certificate for one party is derived. Every node derives the same
// certificate, so a new owner of a call can complete a handshake for the fingerprint that the former owner has sent.
type Identity [32]byte

// Next returns the identity that replaces this one. A new fingerprint makes a browser repeat the handshake.
func (id Identity) Next() Identity { return sha256.Sum256(id[:]) }

// Fingerprint returns the SHA-256 hash of the certificate.
func (id Identity) Fingerprint() sdp.Fingerprint {
	return fingerprint(id.Certificate().Certificate[0], sha256.Size)
}

// Certificate returns the self-signed certificate with its key. Peers check only its fingerprint (RFC 8827 section 6.5).
func (id Identity) Certificate() tls.Certificate {
	scalar := sha512.Sum512_256(id[:])
	scalar[0], scalar[31] = scalar[0]&0x7f, scalar[31]|1 // above zero and below the order of the curve
	key, err := ecdsa.ParseRawPrivateKey(elliptic.P256(), scalar[:])
	if err != nil {
		panic("webrtc: a scalar in the range of P-256 is no key: " + err.Error())
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "WebRTC"},
		NotBefore: time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC), NotAfter: time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC),
	}
	der, err := x509.CreateCertificate(nil, template, template, key.Public(), repeatable{key})
	if err != nil {
		panic("webrtc: the fixed certificate cannot be signed: " + err.Error())
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}
}

// repeatable signs without randomness (RFC 6979).
type repeatable struct{ *ecdsa.PrivateKey }

func (r repeatable) Sign(_ io.Reader, digest []byte, opts crypto.SignerOpts) ([]byte, error) {
	return r.PrivateKey.Sign(nil, digest, opts)
}

// fingerprint hashes a certificate with the SHA-2 function whose result has the given size in bytes.
func fingerprint(der []byte, size int) sdp.Fingerprint {
	h := sha256.New()
	switch size {
	case sha512.Size384:
		h = sha512.New384()
	case sha512.Size:
		h = sha512.New()
	}
	h.Write(der)
	return sdp.Fingerprint(h.Sum(nil))
}

// IsSTUN reports whether a datagram on a shared port is STUN (RFC 7983 section 7).
func IsSTUN(b []byte) bool { return len(b) > 0 && b[0] < 4 }

// IsDTLS reports whether a datagram on a shared port is DTLS.
func IsDTLS(b []byte) bool { return len(b) > 0 && b[0] >= 20 && b[0] < 64 }
