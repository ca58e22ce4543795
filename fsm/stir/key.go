package stir

import (
	"errors"
	"fmt"
	"strings"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/schema"
)

// Limits on keys and trust lists.
const (
	maxKeys       = 1000
	maxTrustLists = 32
	maxCRLs       = 8
	maxKeyPEM     = 4 << 10  // bytes of a private key as the operator enters it
	maxChain      = 16 << 10 // bytes of a certificate with its issuers
	maxBundle     = 96 << 10 // bytes of the certificates of one trust list
)

// KeyRef is the type of a setting that names a signing key.
var KeyRef = schema.Ref("signing key")

var (
	privateKey = core.SealedText.Sized(maxKeyPEM).Formatted("pem")
	chainPEM   = pemText(maxChain)
	bundlePEM  = pemText(maxBundle)
	httpsURL   = schema.Text(core.MaxRaw).Checked(ValidURL)
	crlURLs    = schema.List(httpsURL, maxCRLs)
)

// SigningKey is a private key with which the switch signs calls, together with its STI certificate.
type SigningKey struct {
	ID          string
	Key         string // encrypted
	Certificate string // PEM without line breaks
	URL         string
	Disabled    bool
	Note        string
}

// SigningKeyEntity describes the signing key as an entity.
var SigningKeyEntity = core.Entity{
	Kind: core.SubjectSigningKey, Path: "/signing-keys", Key: "id",
	Help: "A signing key signs calls with STIR/SHAKEN. To use it, select it in an account or a routing gateway",
	New:  func(id string) core.Record { return &SigningKey{ID: id} },
}

// Subject implements [core.Record].
func (k *SigningKey) Subject() core.Subject {
	return core.Subject{Kind: core.SubjectSigningKey, ID: k.ID}
}

// Sealed implements [core.SecretRecord].
func (k *SigningKey) Sealed() (owner string, secret *string) { return "signing key " + k.ID, &k.Key }

// Describe implements [core.Record].
func (k *SigningKey) Describe(d *schema.Description) {
	d.Group("key and certificate")
	schema.Add(d, 1, "private_key", &k.Key, privateKey,
		"The unencrypted P-256 private key, in PEM format. It cannot be displayed after it is saved").
		Label("Private key").Basic()
	schema.Add(d, 2, "certificate", &k.Certificate, chainPEM,
		"The STI certificate for the private key, in PEM format. An alarm is raised 30 days before it expires").
		Label("STI certificate").Example("-----BEGIN CERTIFICATE-----MIIB...-----END CERTIFICATE-----").Required().Bulky()
	schema.Add(d, 3, "url", &k.URL, httpsURL,
		"The public HTTPS address from which other carriers download the certificate (x5u)").
		Label("Certificate URL").Example("https://cr.example.com/1234.pem").Required()
	schema.Add(d, 4, "disabled", &k.Disabled, schema.Bool,
		"Stop signing with this key. The calls that would use it are sent unsigned").
		Label("Key is disabled").Basic()
	schema.Add(d, 10, "note", &k.Note, core.LongText,
		"Free text for your own use. It has no effect on calls").
		Label("Internal note")
}

// Fields implements [core.Encodable].
func (k *SigningKey) Fields(c *wire.Codec) {
	core.WireName(c, &k.ID)
	schema.Wire(c, k)
	c.Extra().End()
}

func admitSigningKey(_ *core.Tx, k, _ *SigningKey) core.Outcome {
	if k.Key == "" {
		return core.Invalidf("private_key", "enter the private key that belongs to the certificate")
	}
	return core.Outcome{}
}

// TrustList is a set of certificate authorities whose STI certificates we accept, such as the trust list of one
// country.
type TrustList struct {
	ID           string
	Certificates string // PEM without line breaks
	CRLs         []string
	Disabled     bool
	Note         string
}

// TrustListEntity describes the trust list as an entity.
var TrustListEntity = core.Entity{
	Kind: core.SubjectTrustList, Path: "/trust-lists", Key: "id",
	Help: "A trust list holds the STI root certificates against which the STIR/SHAKEN signatures of calls are verified",
	New:  func(id string) core.Record { return &TrustList{ID: id} },
}

// Subject implements [core.Record].
func (r *TrustList) Subject() core.Subject {
	return core.Subject{Kind: core.SubjectTrustList, ID: r.ID}
}

// Describe implements [core.Record].
func (r *TrustList) Describe(d *schema.Description) {
	d.Group("trusted authorities")
	schema.Add(d, 1, "certificates", &r.Certificates, bundlePEM,
		"The root certificates of the STI certificate authorities, in PEM format").
		Label("Root certificates").Example("-----BEGIN CERTIFICATE-----MIIB...-----END CERTIFICATE-----").Required().Bulky()
	schema.Add(d, 2, "crls", &r.CRLs, crlURLs,
		"The HTTPS addresses of the certificate revocation lists (CRLs) for these authorities. A signature fails "+
			"verification if its certificate is on one of the lists").
		Label("Revocation list URLs").Example("https://pa.example.com/sti.crl").Default("no revocation check").Basic()
	schema.Add(d, 3, "disabled", &r.Disabled, schema.Bool,
		"Stop trusting these authorities").
		Label("List is disabled").Basic()
	schema.Add(d, 10, "note", &r.Note, core.LongText,
		"Free text for your own use. It has no effect on calls").
		Label("Internal note").Basic()
}

// Fields implements [core.Encodable].
func (r *TrustList) Fields(c *wire.Codec) {
	core.WireName(c, &r.ID)
	schema.Wire(c, r)
	c.Extra().End()
}

// ValidURL returns an error unless url is an HTTPS URL that an Identity header can carry without escaping.
func ValidURL(url string) error {
	scheme, host := core.SchemeAndHost(url)
	unsafe := func(r rune) bool { return r <= ' ' || r > '~' || strings.ContainsRune(`"<>\#`, r) }
	if scheme != "https" || host == "" || strings.Contains(host, "@") || len(url) > core.MaxRaw || strings.ContainsFunc(url, unsafe) {
		return errors.New("must be an HTTPS URL such as https://cr.example.com/1234.pem")
	}
	return nil
}

// pemText returns the type of a setting that holds PEM blocks. Line breaks are removed, because a setting is one line.
func pemText(limit int) *schema.Type[string] {
	shape := schema.Shape{Kind: schema.KindString, Max: int64(limit), Format: "pem"}
	oneLine := strings.NewReplacer("\r", "", "\n", "", "\t", "")
	return schema.Scalar(shape, func(c *wire.Codec, v *string) { c.String(v, limit) },
		func(s string) string { return s },
		func(s string) (string, error) { return oneLine.Replace(s), nil },
	).Checked(func(s string) error {
		switch {
		case len(s) > limit:
			return fmt.Errorf("too long: %d bytes, but the limit is %d", len(s), limit)
		case !strings.Contains(s, "-----BEGIN"), schema.CheckText(s) != nil:
			return errors.New("must be the contents of a PEM file, which starts with -----BEGIN CERTIFICATE-----")
		case strings.Contains(s, "PRIVATE KEY"):
			return errors.New("contains a private key: enter only the certificates here")
		}
		return nil
	})
}
