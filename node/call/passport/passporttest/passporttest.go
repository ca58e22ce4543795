// Package passporttest is a certificate authority for tests of STIR/SHAKEN. It is not for use in the product, and
// panics if a certificate cannot be made. Start with [NewRoot].
package passporttest

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"math/big"
	"net"
	"time"
)

// Holder is a certificate with its private key.
type Holder struct {
	Key         *ecdsa.PrivateKey
	Certificate *x509.Certificate
}

// NewRoot returns a self-signed authority that is valid for a year.
func NewRoot(name string) *Holder { return (*Holder)(nil).Authority(name) }

// Authority issues the certificate of an intermediate authority.
func (h *Holder) Authority(name string) *Holder {
	return h.issue(&x509.Certificate{
		Subject: pkix.Name{CommonName: name}, NotAfter: time.Now().AddDate(1, 0, 0), IsCA: true, BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	})
}

// Signer issues an STI certificate for the service provider code 1234, which expires after the given time.
func (h *Holder) Signer(lasts time.Duration) *Holder {
	tnAuthList := pkix.Extension{Id: asn1.ObjectIdentifier{1, 3, 6, 1, 5, 5, 7, 1, 26}, Value: []byte("\x30\x08\xa0\x06\x16\x041234")}
	return h.issue(&x509.Certificate{
		Subject: pkix.Name{CommonName: "SHAKEN 1234"}, NotAfter: time.Now().Add(lasts), KeyUsage: x509.KeyUsageDigitalSignature,
		ExtraExtensions: []pkix.Extension{tnAuthList},
	})
}

// Server issues the certificate of a web server for cr.example and 127.0.0.1.
func (h *Holder) Server() *Holder {
	return h.issue(&x509.Certificate{NotAfter: time.Now().AddDate(1, 0, 0), DNSNames: []string{"cr.example"}, IPAddresses: []net.IP{{127, 0, 0, 1}}})
}

func (h *Holder) issue(c *x509.Certificate) *Holder {
	next := &Holder{Key: must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)), Certificate: c}
	if c.NotBefore = time.Now().AddDate(0, 0, -2); h == nil {
		h = next
	}
	next.Certificate = must(x509.ParseCertificate(must(x509.CreateCertificate(rand.Reader, c, h.Certificate, &next.Key.PublicKey, h.Key))))
	return next
}

// Revoke returns a revocation list in DER format. Each entry names its issuer, as in a policy administrator's list.
func (h *Holder) Revoke(revoked ...*Holder) []byte {
	list := &x509.RevocationList{Number: big.NewInt(1), ThisUpdate: time.Now(), NextUpdate: time.Now().AddDate(0, 0, 1)}
	for _, r := range revoked {
		names := must(asn1.Marshal([]asn1.RawValue{{Class: asn1.ClassContextSpecific, Tag: 4, IsCompound: true, Bytes: r.Certificate.RawIssuer}}))
		list.RevokedCertificateEntries = append(list.RevokedCertificateEntries, x509.RevocationListEntry{
			SerialNumber: r.Certificate.SerialNumber, RevocationTime: time.Now(),
			ExtraExtensions: []pkix.Extension{{Id: asn1.ObjectIdentifier{2, 5, 29, 29}, Critical: true, Value: names}},
		})
	}
	return must(x509.CreateRevocationList(rand.Reader, list, h.Certificate, h.Key))
}

// PEM returns the certificate in PEM format.
func (h *Holder) PEM() string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: h.Certificate.Raw}))
}

// KeyPEM returns the private key in PEM format.
func (h *Holder) KeyPEM() string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: must(x509.MarshalECPrivateKey(h.Key))}))
}

// TLS returns the configuration of a TLS server with this certificate.
func (h *Holder) TLS() *tls.Config {
	return &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{h.Certificate.Raw}, PrivateKey: h.Key}}}
}

func must[T any](v T, err error) T {
	if err != nil {
		panic("passporttest: " + err.Error())
	}
	return v
}
