// Package certificates owns the TLS certificates that the cluster obtains by ACME (RFC 8555): their settings, the
// issued certificate with its encrypted key, and the time of the next order.
//
// It never talks to a certificate authority and never parses a certificate. One node places the order and reports the
// result with [Ordered], so that every node can present the certificate.
package certificates

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/schema"
	"tandem/fsm/table"
)

// Limits on certificates.
const (
	// MaxChain is the maximum size of an issued certificate and its intermediate certificates, in bytes of DER.
	MaxChain = 32 << 10
	// MaxKey is the maximum size of an encrypted private key, in bytes.
	MaxKey = 2048

	maxCertificates = 32
	maxNames        = 50
)

// A failed order is retried after firstRetry, and each further failure doubles the delay up to longestRetry. This makes
// five attempts in the first hour, which is how many failed validations Let's Encrypt allows.
const (
	firstRetry   = 2 * time.Minute
	longestRetry = 6 * time.Hour
)

// LetsEncrypt is the directory URL of the default certificate authority.
const LetsEncrypt = "https://acme-v02.api.letsencrypt.org/directory"

// The values of Certificate.Only.
const (
	SIP     = "sip"
	Console = "console"
)

// Certificate is a TLS certificate that the cluster obtains and renews automatically.
type Certificate struct {
	ID          string
	Names       []string // DNS names, in lower case
	AcceptTerms bool
	Email       string
	Directory   string // URL of the ACME server; empty means LetsEncrypt
	ECDSA       bool   // use an ECDSA P-256 key instead of an RSA key of 2,048 bits
	Only        string // SIP or Console; empty means both

	// The state machine maintains the following fields. An fsm.Put does not change them.
	Issued    Issued    // zero until the first order succeeds
	Revision  uint64    // log index of the last change to the settings that an order depends on
	NextOrder core.Time // zero means at once
	Failures  uint32    // consecutive failed orders
	Error     string    // why the last order failed; empty if it succeeded
}

// Issued is a certificate that a certificate authority has issued, with its encrypted private key.
type Issued struct {
	Chain   string // concatenated certificates in DER, the leaf first
	Key     string // private key in PKCS #8, encrypted for the owner that [Certificate.Sealed] returns
	Expires core.Time
	Account string // thumbprint of the ACME account key that placed the order (RFC 7638)
}

// Fields implements [core.Encodable].
func (i *Issued) Fields(c *wire.Codec) {
	c.String(&i.Chain, MaxChain)
	c.String(&i.Key, MaxKey)
	wire.Int(c, &i.Expires)
	core.WireName(c, &i.Account)
}

// Entity describes the certificate as an entity.
var Entity = core.Entity{
	Kind: core.SubjectCertificate, Path: "/certificates", Key: "id",
	Help: "A certificate secures SIP over TLS and the console. The cluster obtains and renews it by ACME, for example " +
		"from Let's Encrypt",
	New: func(id string) core.Record { return &Certificate{ID: id} },
}

var (
	dnsNames     = schema.List(core.LongText.Checked(validName), maxNames)
	directoryURL = core.LongText.Checked(validDirectory)
	service      = schema.OneOf(SIP, Console).Captioned("SIP", "Console and API")
)

// Subject implements [core.Record].
func (c *Certificate) Subject() core.Subject {
	return core.Subject{Kind: core.SubjectCertificate, ID: c.ID}
}

// Describe implements [core.Record].
func (c *Certificate) Describe(d *schema.Description) {
	d.Group("certificate order")
	schema.Add(d, 1, "names", &c.Names, dnsNames,
		"The certificate is valid for these names. Each name must resolve to nodes of this cluster, and those nodes "+
			"need http.acme_listen in their configuration file").
		Label("Host names").Example("sip.example.com,console.example.com").Required()
	schema.Add(d, 2, "accept_terms", &c.AcceptTerms, schema.Bool,
		"Agree to the terms of service of the certificate authority. No certificate can be ordered without this").
		Label("Accept the terms").Basic()
	schema.Add(d, 3, "email", &c.Email, core.MailAddress,
		"The certificate authority may send notices to this address").
		Label("Contact address").Example("noc@example.com").Basic()
	schema.Add(d, 4, "directory", &c.Directory, directoryURL,
		"Order the certificate from the ACME server with this directory URL").
		Label("ACME server").Example("https://acme-staging-v02.api.letsencrypt.org/directory").Default("Let's Encrypt")
	schema.Add(d, 5, "ecdsa", &c.ECDSA, schema.Bool,
		"Use an ECDSA key instead of an RSA key. TLS handshakes then need less CPU time, but some older devices cannot connect").
		Label("Use ECDSA key")
	schema.Add(d, 6, "only", &c.Only, service,
		"Present the certificate only on the SIP ports, or only on the port of the console and the API").
		Label("Use only for").Default("both")
}

// Fields implements [core.Encodable].
func (c *Certificate) Fields(w *wire.Codec) {
	core.WireName(w, &c.ID)
	schema.Wire(w, c)
	c.Issued.Fields(w)
	w.Uint(&c.Revision)
	wire.Int(w, &c.NextOrder)
	w.U32(&c.Failures)
	core.WireMemo(w, &c.Error)
	w.Extra().End()
}

// Sealed implements [core.SecretRecord].
func (c *Certificate) Sealed() (owner string, secret *string) {
	return "certificate " + c.ID, &c.Issued.Key
}

// Due reports whether the certificate must be ordered at the given log time. The argument account is the thumbprint of
// the current ACME account key. That key changes with the cluster's keys, so a key rotation also replaces the
// certificate.
func (c *Certificate) Due(now core.Time, account string) bool {
	return now >= c.NextOrder || c.Failures == 0 && c.Issued.Account != account
}

func validName(s string) error {
	switch {
	case strings.Contains(s, "*"):
		return fmt.Errorf("%q is a wildcard name, which is not supported: list each host name", s)
	case !directory.IsHostName(s) || !strings.Contains(s, ".") || s != strings.ToLower(s):
		return fmt.Errorf("%q must be a host name in lower case, such as sip.example.com", s)
	}
	return nil
}

// HideURLs implements [core.URLRecord]. Some authorities give each customer its own directory.
func (c *Certificate) HideURLs() { c.Directory = core.HideURL(c.Directory) }

func validDirectory(s string) error {
	if scheme, host := core.SchemeAndHost(s); scheme != "https" || host == "" {
		return fmt.Errorf("%q must be a URL that starts with https://", s)
	}
	return nil
}

// State holds the certificates.
type State struct {
	env *core.Env
	all table.Table[string, Certificate]
}

// New returns an empty state and adds its table to env.
func New(env *core.Env) *State {
	s := &State{env: env}
	s.all = core.AddStore(env, core.RecordCertificate, Entity, core.StoreRules[Certificate]{
		Limit: maxCertificates, ValidID: core.ValidName, Admit: s.admit,
	})
	return s
}

// All returns copies of the certificates, sorted by ID.
func (s *State) All() []Certificate { return table.Page(s.all, "", maxCertificates) }

// admit schedules an order if a setting that affects the issued certificate has changed. Any change also retries a
// failed order at once. The issued certificate stays in use until the new order succeeds.
func (s *State) admit(_ *core.Tx, c, old *Certificate) core.Outcome {
	if !c.AcceptTerms {
		return core.Invalidf("accept_terms", "read and accept the terms of service of the certificate authority")
	}
	if old == nil || old.Failures > 0 || !slices.Equal(c.Names, old.Names) || c.Directory != old.Directory || c.ECDSA != old.ECDSA {
		c.Revision, c.NextOrder, c.Failures, c.Error = s.env.Index, 0, 0, ""
	}
	return core.Outcome{}
}

// Ordered reports the result of an order. Either Issued or Error is set.
type Ordered struct {
	ID       string
	Revision uint64 // the Certificate.Revision for which the order was placed
	Issued   Issued
	Error    string
}

// Kind returns [core.KindOrdered].
func (*Ordered) Kind() core.Kind { return core.KindOrdered }

// Fields implements [core.Encodable].
func (b *Ordered) Fields(c *wire.Codec) {
	core.WireName(c, &b.ID)
	c.Uint(&b.Revision)
	b.Issued.Fields(c)
	core.WireMemo(c, &b.Error)
	c.Extra().End()
}

// Ordered stores the result of an order and schedules the next order. A certificate is renewed after two thirds of its
// remaining lifetime. The result is Conflict if the settings have changed since the order was placed.
func (s *State) Ordered(_ *core.Tx, b *Ordered) core.Outcome {
	if c := s.all.Get(b.ID); c == nil || c.Revision != b.Revision {
		return core.Reject(core.Conflict, fmt.Sprintf("certificate %q was changed or deleted during the order", b.ID))
	}
	c, now := s.all.Edit(b.ID), s.env.Now
	if c.Error = b.Error; c.Error == "" && b.Issued.Expires <= now {
		c.Error = "the new certificate has already expired: check the cluster's clock"
	}
	if c.Error != "" {
		c.NextOrder = now.Add(min(firstRetry<<min(c.Failures, 16), longestRetry))
		c.Failures++
		return core.Outcome{}
	}
	c.Issued, c.Failures, c.NextOrder = b.Issued, 0, now.Add(b.Issued.Expires.Sub(now)/3*2)
	return core.Outcome{}
}
