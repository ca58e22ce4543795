package directory

import (
	"cmp"
	"fmt"
	"strings"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/schema"
)

const maxDomains = 100_000

// Domain is a SIP domain that belongs to one tenant. Its name is the realm of its phones' passwords. User names and
// extensions need to be unique only within a domain.
type Domain struct {
	Name    string
	Account string // the tenant: a customer, or a reseller whose customers share the domain
	Note    string
}

// DomainEntity describes the SIP domain as an entity.
var DomainEntity = core.Entity{
	Kind: core.SubjectDomain, Path: "/domains", Key: "name",
	Help: "A SIP domain gives the phones of one tenant their own realm, user names and extensions",
	New:  func(id string) core.Record { return &Domain{Name: id} },
}

var domainRef = schema.Ref("domain")

// Subject implements [core.Record].
func (m *Domain) Subject() core.Subject { return core.Subject{Kind: core.SubjectDomain, ID: m.Name} }

// Describe implements [core.Record].
func (m *Domain) Describe(d *schema.Description) {
	d.Group("tenant")
	schema.Add(d, 1, "account", &m.Account, core.AccountRef,
		"Only phones of this account can be in the domain. If the account is a reseller, the phones of its customers can be in the domain too").
		Label("Tenant account").Required()
	schema.Add(d, 19, "note", &m.Note, core.LongText,
		"Free text for your own use. It has no effect on calls").
		Label("Internal note").Basic()
}

// Fields implements [core.Encodable].
func (m *Domain) Fields(c *wire.Codec) {
	core.WireName(c, &m.Name)
	schema.Wire(c, m)
	c.Extra().End()
}

func validDomain(name string) error {
	_, isIP := core.ParseIP(name)
	if !core.IsName(name) || isIP || name != strings.ToLower(name) || strings.Contains(name, "_") || strings.Contains("."+name+".", "..") {
		return fmt.Errorf("%q is not a domain name: write it in lower case, like pbx.example.com", name)
	}
	return nil
}

// DomainAt returns the SIP domain that a host in a SIP URI names, or "" if the host is not one of our domains.
func (s *State) DomainAt(host string) string {
	if m := s.domains.Get(strings.ToLower(strings.TrimSuffix(host, "."))); m != nil {
		return m.Name
	}
	return ""
}

// HasDomains reports whether any SIP domain exists.
func (s *State) HasDomains() bool { return s.domains.Len() > 0 }

// LoginName returns the name that identifies a SIP user in the whole switch: "user@domain", or only the user name if
// the domain is empty.
func LoginName(user, domain string) string {
	if domain == "" {
		return user
	}
	return user + "@" + domain
}

// SIPUser returns the user name with which the phone authenticates.
func (p *Phone) SIPUser() string { return cmp.Or(p.User, p.Extension, p.Number) }

// Login returns the phone's [LoginName].
func (p *Phone) Login() string { return LoginName(p.SIPUser(), p.Domain) }

// inDomain reports whether a phone, which may be nil, is in a domain of its own tenant. This becomes false when the
// phone's account moves to another reseller.
func (s *State) inDomain(p *Phone) bool {
	if p == nil || p.Domain == "" {
		return false
	}
	m := s.domains.Get(p.Domain)
	return m != nil && s.ledger.InBranch(m.Account, p.Account)
}

// ShareDomain reports whether two phones are in the same SIP domain. Either phone may be nil.
func (s *State) ShareDomain(a, b *Phone) bool {
	return s.inDomain(a) && s.inDomain(b) && a.Domain == b.Domain
}

// AcceptsNumber reports whether a caller may reach phone p by dialling one of p's numbers. The caller is nil if it is
// not a phone.
func (s *State) AcceptsNumber(p *Phone, dialled string, caller *Phone) bool {
	return !p.Internal || dialled != p.Number || s.ShareDomain(p, caller)
}

// extension identifies a phone within its domain.
type extension struct{ domain, digits string }

// NumberInDomain returns the number of the phone that has the dialled extension in the caller's domain, or "" if there
// is none. The caller is nil if it is not a phone.
func (s *State) NumberInDomain(caller *Phone, dialled string) string {
	if caller == nil || caller.Domain == "" {
		return ""
	}
	if p := s.phones.Get(s.ix.extensions[extension{caller.Domain, dialled}]); s.ShareDomain(p, caller) {
		return p.Number
	}
	return ""
}

// Extension returns the extension of the phone with the number n, if that phone has one in the given domain. Otherwise
// it returns its last argument.
func (s *State) Extension(domain, n, otherwise string) string {
	if p := s.phones.Get(n); p != nil && p.Domain == domain && p.Extension != "" {
		return p.Extension
	}
	return otherwise
}

// ForgesExtension reports whether a caller number would make a call from outside look like a call from an extension in
// the domain of phone p. The account pays for the call. The payer of a forwarded call is not its caller, so such a call
// counts as coming from outside.
func (s *State) ForgesExtension(p *Phone, caller, account string, forwarded bool) bool {
	return p.Domain != "" && s.ix.extensions[extension{p.Domain, caller}] != "" &&
		(forwarded || !s.ledger.InBranch(s.domains.Get(p.Domain).Account, account))
}

// checkDomain validates the settings of a phone that concern its domain.
func (s *State) checkDomain(p *Phone) core.Outcome {
	switch other := s.ix.extensions[extension{p.Domain, p.Extension}]; {
	case p.Domain == "" && (p.Extension != "" || p.Internal):
		return core.Invalidf("domain", "is required with extension or internal")
	case p.Domain != "" && !s.inDomain(p):
		return core.Invalidf("domain", "belongs to another tenant: choose a domain of the phone's account or of its reseller")
	case len(p.Login()) > core.MaxName:
		return core.Invalidf("user", "%q is longer than %d characters: choose a shorter user name", p.Login(), core.MaxName)
	case other != "" && other != p.Number:
		return core.Reject(core.Conflict, fmt.Sprintf("another phone already has the extension %s in the domain %s", p.Extension, p.Domain))
	}
	return core.Outcome{}
}

// admitDomain rejects a new tenant that does not own all phones of the domain.
func (s *State) admitDomain(_ *core.Tx, m, old *Domain) core.Outcome {
	if old == nil || old.Account == m.Account {
		return core.Outcome{}
	}
	foreign := func(by core.Subject) bool { return !s.ledger.InBranch(m.Account, s.phones.Get(by.ID).Account) }
	if phone := s.env.FirstReferrer(m.Subject(), foreign); phone != "" {
		return core.Reject(core.Conflict, fmt.Sprintf("%s is in the domain, but does not belong to %q: remove it from the domain first", phone, m.Account))
	}
	return core.Outcome{}
}
