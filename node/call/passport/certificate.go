package passport

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/x509"
	"encoding/asn1"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"

	"tandem/fsm/core"
)

// Blocks returns the contents of the PEM blocks whose type ends with the given text, such as "PRIVATE KEY". Unlike
// encoding/pem, it also accepts PEM from which the line breaks have been removed. A damaged block is returned as nil.
func Blocks(text, kind string) (blocks [][]byte) {
	for _, block := range strings.Split(text, "-----BEGIN ")[1:] {
		name, rest, _ := strings.Cut(block, "-----")
		body, _, _ := strings.Cut(rest, "-----END ")
		if strings.HasSuffix(name, kind) {
			der, err := base64.StdEncoding.DecodeString(strings.Join(strings.Fields(body), ""))
			if err != nil {
				der = nil
			}
			blocks = append(blocks, der)
		}
	}
	return blocks
}

// tnAuthList identifies the certificate extension that says whose calls a key may sign (RFC 8226 section 9).
var tnAuthList = asn1.ObjectIdentifier{1, 3, 6, 1, 5, 5, 7, 1, 26}

// Certificates parses the certificates in a PEM text. It returns an error if there is none, or if one is damaged.
func Certificates(text string) (all []*x509.Certificate, _ error) {
	for i, der := range Blocks(text, "CERTIFICATE") {
		c, err := x509.ParseCertificate(der)
		if err != nil {
			return nil, fmt.Errorf("certificate %d is damaged: %w", i+1, err)
		}
		c.UnhandledCriticalExtensions = slices.DeleteFunc(c.UnhandledCriticalExtensions, tnAuthList.Equal)
		all = append(all, c)
	}
	if len(all) == 0 {
		return nil, errors.New("contains no certificate in PEM format")
	}
	return all, nil
}

// Signer returns the key and the service provider code of an STI certificate. It returns an error for a certificate
// that cannot sign calls.
func Signer(c *x509.Certificate) (key *ecdsa.PublicKey, code string, _ error) {
	key, _ = c.PublicKey.(*ecdsa.PublicKey)
	if key == nil || key.Curve != elliptic.P256() || c.KeyUsage != 0 && c.KeyUsage&x509.KeyUsageDigitalSignature == 0 {
		return nil, "", errors.New("is not an STI certificate: it has no P-256 key for digital signatures")
	}
	for _, e := range c.Extensions {
		var entries []asn1.RawValue
		if !e.Id.Equal(tnAuthList) {
			continue
		}
		if _, err := asn1.Unmarshal(e.Value, &entries); err != nil || len(entries) == 0 {
			break
		}
		if _, err := asn1.UnmarshalWithParams(entries[0].FullBytes, &code, "explicit,tag:0,ia5"); err == nil && core.IsName(code) {
			return key, code, nil
		}
	}
	return nil, "", errors.New("is not an STI certificate: it has no service provider code (TNAuthList)")
}

// PrivateKey parses an unencrypted P-256 key in PEM format (SEC 1 or PKCS #8). The error never quotes the text.
func PrivateKey(text string) (*ecdsa.PrivateKey, error) {
	for _, der := range Blocks(text, "PRIVATE KEY") {
		key, err := x509.ParseECPrivateKey(der)
		if err != nil {
			parsed, _ := x509.ParsePKCS8PrivateKey(der)
			key, _ = parsed.(*ecdsa.PrivateKey)
		}
		if key != nil && key.Curve == elliptic.P256() {
			return key, nil
		}
	}
	return nil, errors.New("must be an unencrypted P-256 private key in PEM format")
}
