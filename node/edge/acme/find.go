package acme

import (
	"bytes"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"

	"tandem/fsm/certificates"
	"tandem/fsm/core"
)

// parsed caches the usable form of an issued certificate.
type parsed struct {
	from        certificates.Issued
	certificate *tls.Certificate
}

// Find returns an issued certificate for a service, which is [certificates.SIP] or [certificates.Console]. If name is
// not empty, the certificate must be valid for that host name. If several certificates fit, Find returns the one whose
// ID sorts first. It returns nil if none fits.
func (s *Service) Find(service, name string) *tls.Certificate {
	for _, c := range s.all() {
		if c.Issued.Chain == "" || c.Only != "" && c.Only != service {
			continue
		}
		cached, _ := s.parsed.Load(c.ID)
		p, _ := cached.(*parsed)
		if p == nil || p.from != c.Issued {
			certificate, err := s.open(&c)
			if err != nil { // a node that missed a key rotation cannot decrypt the key yet
				s.Log.Debug("a certificate cannot be used", "certificate", c.ID, "err", err)
				continue
			}
			p = &parsed{c.Issued, certificate}
			s.parsed.Store(c.ID, p)
		}
		if name == "" || p.certificate.Leaf.VerifyHostname(name) == nil {
			return p.certificate
		}
	}
	return nil
}

// seal checks the certificate that an authority has issued for c, and returns it with the private key encrypted.
func (s *Service) seal(c *certificates.Certificate, chain [][]byte, key crypto.Signer) (none certificates.Issued, _ error) {
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return none, err
	}
	owner, _ := c.Sealed()
	next := *c
	next.Issued = certificates.Issued{Chain: string(bytes.Join(chain, nil)), Key: s.Vault.Seal(owner, string(der))}
	if size := len(next.Issued.Chain); size > certificates.MaxChain {
		return none, fmt.Errorf("the issued certificate chain has %d bytes, but the limit is %d", size, certificates.MaxChain)
	}
	certificate, err := s.open(&next)
	for i := 0; err == nil && i < len(c.Names); i++ {
		err = certificate.Leaf.VerifyHostname(c.Names[i])
	}
	if err != nil {
		return none, fmt.Errorf("the issued certificate is invalid: %w", err)
	}
	next.Issued.Expires = core.Time(certificate.Leaf.NotAfter.UnixMicro())
	return next.Issued, nil
}

// open decrypts and parses the issued certificate of c.
func (s *Service) open(c *certificates.Certificate) (*tls.Certificate, error) {
	owner, sealed := c.Sealed()
	der, err := s.Vault.Open(owner, *sealed)
	if err != nil {
		return nil, err
	}
	key, err := x509.ParsePKCS8PrivateKey([]byte(der))
	if err != nil {
		return nil, err
	}
	chain, err := x509.ParseCertificates([]byte(c.Issued.Chain))
	if err != nil {
		return nil, err
	}
	type publicKey interface{ Equal(crypto.PublicKey) bool }
	if signer, ok := key.(crypto.Signer); !ok || len(chain) == 0 || !signer.Public().(publicKey).Equal(chain[0].PublicKey) {
		return nil, errors.New("the certificate does not match the private key")
	}
	certificate := &tls.Certificate{PrivateKey: key, Leaf: chain[0]}
	for _, link := range chain {
		certificate.Certificate = append(certificate.Certificate, link.Raw)
	}
	return certificate, nil
}
