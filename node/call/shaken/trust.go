package shaken

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/stir"
	"tandem/node/call/passport"
	"tandem/node/host/outbound"
)

// Limits on the caches of downloaded files. Sizes are in bytes.
const (
	maxCachedCertificates = 4096
	maxCertificateSize    = 32 << 10
	maxCachedCRLs         = 256 // as many as the trust lists can name
	maxCRLSize            = 8 << 20
)

// trust is one version of the settings for verification, with the files that were downloaded under these settings.
type trust struct {
	lists       []stir.TrustList
	private     []core.Prefix
	authorities []authority
	roots       []*x509.Certificate // of all authorities

	transport    func() *http.Transport
	certificates *cache[certificateFile]
	crls         *cache[revocationList]
}

// authority is an enabled trust list in parsed form.
type authority struct {
	id    string
	roots *x509.CertPool
	ends  time.Time // when its last root expires
	crls  []string
}

// current returns the settings for verification. A change of the trust lists or of the allowed networks empties the
// caches, so that the change takes effect at once.
func (s *Service) current() (t *trust, params core.StirParams) {
	var lists []stir.TrustList
	s.state.View(func(st *fsm.State) { lists, params = st.Stir.TrustLists(), st.Params().Stir })
	same := func(a, b stir.TrustList) bool {
		return a.ID == b.ID && a.Certificates == b.Certificates && a.Disabled == b.Disabled && slices.Equal(a.CRLs, b.CRLs)
	}
	old := s.trust.Load()
	if old != nil && slices.EqualFunc(old.lists, lists, same) && slices.Equal(old.private, params.Private) {
		return old, params
	}
	s.trust.CompareAndSwap(old, s.newTrust(lists, params.Private)) // concurrent calls must share one cache
	return s.trust.Load(), params
}

func (s *Service) newTrust(lists []stir.TrustList, private []core.Prefix) *trust {
	t := &trust{
		lists: lists, private: private,
		certificates: newCache(maxCachedCertificates, maxCertificateSize, parseCertificates),
		crls:         newCache(maxCachedCRLs, maxCRLSize, parseRevocationList),
	}
	t.crls.expires = func(l *revocationList) time.Time { return l.nextUpdate }
	for _, list := range lists {
		roots, err := passport.Certificates(list.Certificates) // the API has validated them
		if err != nil || list.Disabled {
			continue
		}
		a := authority{id: list.ID, roots: x509.NewCertPool(), crls: list.CRLs}
		for _, root := range roots {
			if a.roots.AddCert(root); root.NotAfter.After(a.ends) {
				a.ends = root.NotAfter
			}
		}
		t.authorities, t.roots = append(t.authorities, a), append(t.roots, roots...)
	}
	t.transport = sync.OnceValue(func() *http.Transport {
		// The system's roots only authenticate web servers here. They never make a signer trusted.
		servers, err := x509.SystemCertPool()
		if err != nil {
			servers = x509.NewCertPool()
		}
		for _, root := range t.roots {
			servers.AddCert(root)
		}
		// No proxy is used, because a proxy would connect to private addresses on our behalf.
		transport := outbound.Transport(outbound.Config{Policy: outbound.Public(private), Dial: s.dial, TLS: &tls.Config{RootCAs: servers}, Timeout: downloadTimeout})
		transport.DisableCompression, transport.MaxResponseHeaderBytes = true, maxCertificateSize
		return transport
	})
	return t
}

// revocationList holds the CRLs of one file.
type revocationList struct {
	revoked    map[revoked]bool
	signed     []signedCRL
	nextUpdate time.Time   // the earliest time by which an issuer has promised a newer list; zero if none has
	authentic  atomic.Bool // all signatures have been verified
}

// signedCRL is a CRL with its signature (RFC 5280 section 5.1).
type signedCRL struct {
	Content   crlContent
	Algorithm pkix.AlgorithmIdentifier
	Signature asn1.BitString
}

// crlAlgorithms holds the signature algorithms by their object identifiers (RFC 4055, RFC 5758).
var crlAlgorithms = map[string]x509.SignatureAlgorithm{
	"1.2.840.10045.4.3.2": x509.ECDSAWithSHA256, "1.2.840.10045.4.3.3": x509.ECDSAWithSHA384, "1.2.840.10045.4.3.4": x509.ECDSAWithSHA512,
	"1.2.840.113549.1.1.11": x509.SHA256WithRSA, "1.2.840.113549.1.1.12": x509.SHA384WithRSA, "1.2.840.113549.1.1.13": x509.SHA512WithRSA,
}

// revoked identifies a certificate by its issuer's name in DER form and its serial number.
type revoked struct{ issuer, serial string }

// certificateIssuer identifies the CRL entry extension that names the issuer of this entry and of the following entries
// (RFC 5280 section 5.3.3). A policy administrator uses it to publish one list for all authorities.
var certificateIssuer = asn1.ObjectIdentifier{2, 5, 29, 29}

// crlContent is the signed part of a CRL (RFC 5280 section 5.1). The parser in crypto/x509 rejects version 1, which
// OpenSSL writes unless its configuration has a CRL number.
type crlContent struct {
	Raw        asn1.RawContent
	Version    int `asn1:"optional"`
	Algorithm  pkix.AlgorithmIdentifier
	Issuer     asn1.RawValue
	ThisUpdate time.Time
	NextUpdate time.Time                 `asn1:"optional"`
	Revoked    []pkix.RevokedCertificate `asn1:"optional"`
}

// parseRevocationList parses a CRL in PEM or DER format. See also [revocationList.signedBy].
func parseRevocationList(body []byte) (*revocationList, error) {
	blocks := passport.Blocks(string(body), "CRL")
	if blocks == nil {
		blocks = [][]byte{body}
	}
	list := revocationList{revoked: map[revoked]bool{}}
	for _, der := range blocks {
		var crl signedCRL
		if _, err := asn1.Unmarshal(der, &crl); err != nil {
			return nil, errFormat
		}
		issuer := string(crl.Content.Issuer.FullBytes)
		for _, entry := range crl.Content.Revoked {
			for _, e := range entry.Extensions {
				var names []asn1.RawValue
				if !e.Id.Equal(certificateIssuer) {
					continue
				}
				if _, err := asn1.Unmarshal(e.Value, &names); err != nil || len(names) == 0 {
					return nil, errFormat
				}
				issuer = string(names[0].Bytes)
			}
			list.revoked[revoked{issuer, entry.SerialNumber.String()}] = true
		}
		if next := crl.Content.NextUpdate; !next.IsZero() && (list.nextUpdate.IsZero() || next.Before(list.nextUpdate)) {
			list.nextUpdate = next
		}
		crl.Content.Revoked = nil
		list.signed = append(list.signed, crl)
	}
	return &list, nil
}

// signedBy reports whether each CRL is signed by a certificate of a trust list, or by an authority in a validated chain.
func (l *revocationList) signedBy(trusted, chain []*x509.Certificate) bool {
	if l.authentic.Load() {
		return true
	}
	for _, crl := range l.signed {
		signs := func(c *x509.Certificate) bool {
			return bytes.Equal(c.RawSubject, crl.Content.Issuer.FullBytes) &&
				c.CheckSignature(crlAlgorithms[crl.Algorithm.Algorithm.String()], crl.Content.Raw, crl.Signature.RightAlign()) == nil
		}
		if !slices.ContainsFunc(trusted, signs) && !slices.ContainsFunc(chain, func(c *x509.Certificate) bool { return c.IsCA && signs(c) }) {
			return false
		}
	}
	l.authentic.Store(true)
	return true
}

// outdated reports whether a newer list was due before the given time.
func (l *revocationList) outdated(at time.Time) bool {
	return !l.nextUpdate.IsZero() && at.After(l.nextUpdate)
}

// OutdatedLists returns the trust lists that have an outdated revocation list, each with the time at which a newer list was due.
// A revocation list counts only after a download has failed to replace it. A nil Service has none.
func (s *Service) OutdatedLists() map[string]time.Time {
	if s == nil || s.trust.Load() == nil {
		return nil
	}
	t, _ := s.current()
	due := map[string]time.Time{}
	t.crls.mu.Lock()
	defer t.crls.mu.Unlock()
	for _, a := range t.authorities {
		for _, url := range a.crls {
			if e, found := t.crls.files.Peek(url); found && e.file != nil && e.file.outdated(e.tried) {
				due[a.id] = e.file.nextUpdate
			}
		}
	}
	return due
}

func (l *revocationList) hasAny(chain []*x509.Certificate) bool {
	return slices.ContainsFunc(chain, func(c *x509.Certificate) bool {
		return l.revoked[revoked{string(c.RawIssuer), c.SerialNumber.String()}]
	})
}
