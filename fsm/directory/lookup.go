package directory

import (
	"errors"
	"slices"
	"strings"
	"time"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/lists"
	"tandem/fsm/number"
	"tandem/fsm/schema"
)

// Lookup is a source of information about the numbers of a call, such as the routing number of a ported callee or the
// verdict of an external blacklist. If the source is a number table, Apply reads it. If the source is a server, the
// node that received the INVITE queries it and puts the answer into calls.StartCall.
type Lookup struct {
	ID        string
	Disabled  bool
	Ingresses []string
	Prefixes  []string
	Table     string
	URL       string
	Password  string // encrypted
	Timeout   time.Duration
	Cache     time.Duration
	Required  bool
}

// MaxLookups is the maximum number of configured number lookups (for portability or blacklists). The limit exists
// because every call is checked against all of them.
const MaxLookups = 16

var (
	mappingRefs = schema.List(core.MappingRef, core.MaxRuleAccounts)
	lookupURL   = core.LongText.Checked(validLookupURL)
)

// LookupEntity describes the lookup as an entity.
var LookupEntity = core.Entity{
	Kind: core.SubjectLookup, Path: "/lookups", Key: "id",
	Help: "A lookup finds ported or blacklisted numbers in a number table, or by asking an HTTP or ENUM server",
	New:  func(id string) core.Record { return &Lookup{ID: id} },
}

// Subject implements [core.Record].
func (l *Lookup) Subject() core.Subject { return core.Subject{Kind: core.SubjectLookup, ID: l.ID} }

// Sealed returns a pointer to the encrypted password, and the name that identifies this lookup when the password is
// encrypted or decrypted.
func (l *Lookup) Sealed() (owner string, secret *string) { return "lookup " + l.ID, &l.Password }

// Describe implements [core.Record].
func (l *Lookup) Describe(d *schema.Description) {
	d.Group("calls to look up")
	schema.Add(d, 1, "disabled", &l.Disabled, schema.Bool,
		"Turn this lookup off, so that calls are routed without it").
		Label("Lookup is disabled").Basic()
	schema.Add(d, 2, "ingresses", &l.Ingresses, mappingRefs,
		"Look up only the calls from these mapping gateways").
		Label("Mapping gateways").Default("all mapping gateways and phones")
	schema.Add(d, 20, "prefixes", &l.Prefixes, core.PrefixList,
		"Look up only called numbers that start with these prefixes").
		Label("Destination prefixes").Example("1,44").Default("all numbers").Basic()
	schema.Add(d, 21, "table", &l.Table, lists.NumberTableRef,
		"The number table that maps ported numbers to their routing numbers").
		Label("Ported number table").Basic()
	d.Group("lookup server")
	schema.Add(d, 40, "url", &l.URL, lookupURL,
		"The server to query for numbers that are not in the table. Enter an HTTPS URL that contains {callee} or "+
			"{caller}, or enum://HOST/SUFFIX for an ENUM server").
		Label("Server URL").Example("https://lrn.example.com/{callee}").Basic()
	schema.Add(d, 41, "password", &l.Password, core.SealedText,
		"The secret for the lookup server. It is sent as a bearer token, or replaces {password} in the URL. It cannot be displayed after it is saved").
		Label("Access token")
	schema.Add(d, 42, "timeout", &l.Timeout, schema.Duration,
		"How long a call waits for the server's answer").
		Label("Server timeout").Default("500ms").Within(0, 2)
	schema.Add(d, 43, "cache", &l.Cache, schema.Duration,
		"How long a node reuses an answer before it asks again").
		Label("Cache lifetime").Default("3600 s").Within(0, 31*core.SecondsPerDay)
	schema.Add(d, 44, "required", &l.Required, schema.Bool,
		"Reject the call if the server does not answer. Otherwise the call is routed as dialled").
		Label("Reject calls without answer").Basic()
}

// Fields implements [core.Encodable].
func (l *Lookup) Fields(c *wire.Codec) {
	core.WireName(c, &l.ID)
	schema.Wire(c, l)
	c.Extra().End()
}

func validLookupURL(url string) error {
	scheme, rest, _ := strings.Cut(url, "://")
	host, path, _ := strings.Cut(rest, "/")
	switch {
	case host == "" || strings.ContainsAny(host, "@{?") || strings.ContainsAny(url, " #"):
	case scheme == "enum" && path != "" && !strings.ContainsAny(path, "/{?"):
		return nil
	case (scheme == "http" || scheme == "https") && (strings.Contains(path, "{callee}") || strings.Contains(path, "{caller}")):
		return nil
	}
	return errors.New("must be a URL such as https://lrn.example/dip?number={callee} or enum://192.0.2.53/e164.example")
}

func (s *State) admitLookup(_ *core.Tx, l, old *Lookup) core.Outcome {
	if old != nil && l.Password != "" && l.Password == old.Password && core.ServerOf(l.URL) != core.ServerOf(old.URL) {
		return core.Invalidf("password", "enter the password again, because you changed the server's address")
	}
	if l.Table == "" && l.URL == "" {
		return core.Invalidf("table", "enter a number table or a URL")
	}
	return core.Outcome{}
}

// HasLookups reports whether any lookup is configured.
func (s *State) HasLookups() bool { return s.lookups.Len() > 0 }

// HasRemoteLookups reports whether any lookup asks a server.
func (s *State) HasRemoteLookups() (remote bool) {
	s.lookups.Ranked().Above(nil, func(id string) bool {
		remote = s.lookups.Get(id).URL != ""
		return !remote
	})
	return remote
}

// LookupsFor visits the enabled lookups that apply to a call, in order of their names, until visit returns false.
func (s *State) LookupsFor(ingress, callee string, visit func(*Lookup) bool) {
	s.lookups.Ranked().Above(nil, func(id string) bool {
		l := s.lookups.Get(id)
		applies := !l.Disabled && number.Permitted(l.Prefixes, nil, callee) && (len(l.Ingresses) == 0 || slices.Contains(l.Ingresses, ingress))
		return !applies || visit(l)
	})
}
