package demo

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"time"

	"tandem/node/client"
)

// createSigningKey creates a STIR/SHAKEN key, and a trust list for that key.
func createSigningKey(ctx context.Context, c *client.Client) error {
	const note = "Self-signed example"
	certificate, key, err := selfSigned()
	if err != nil {
		return err
	}
	_, _, signing := c.PutSigningKey(ctx, "example", client.SigningKeySettings{
		PrivateKey: key, Certificate: certificate, URL: "https://cr.example.com/1234.pem", Note: note,
	})
	_, _, trusting := c.PutTrustList(ctx, "example", client.TrustListSettings{Certificates: certificate, Note: note})
	return errors.Join(signing, trusting)
}

// selfSigned returns an STI certificate for the service provider code 1234 (RFC 8226) and its key, in PEM format.
func selfSigned() (certificate, key string, _ error) {
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return "", "", err
	}
	tnAuthList := pkix.Extension{Id: asn1.ObjectIdentifier{1, 3, 6, 1, 5, 5, 7, 1, 26}, Value: []byte("\x30\x08\xa0\x06\x16\x041234")}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "SHAKEN 1234"}, NotBefore: time.Now().Add(-day), NotAfter: time.Now().AddDate(1, 0, 0),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign,
		ExtraExtensions: []pkix.Extension{tnAuthList},
	}
	signed, err := x509.CreateCertificate(rand.Reader, template, template, &private.PublicKey, private)
	if err != nil {
		return "", "", err
	}
	secret, err := x509.MarshalECPrivateKey(private)
	encode := func(kind string, der []byte) string {
		return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
	}
	return encode("CERTIFICATE", signed), encode("EC PRIVATE KEY", secret), err
}
