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
	"tandem/fsm/stir"
	"tandem/fsm/table"
)

// Lookup is a source of information about the numbers of a call, such as the routing number of a ported callee or the
// verdict of an external blacklist. If the source is a number table, Apply reads it. If the source is a server, the
// node that received the INVITE queries it and puts the answer into calls.StartCall.
type Lookup struct {
	ID              string
	Disabled        bool
	MappingGateways []string
	Prefixes        []string
	Table           string
	URL             string
	Password        string // encrypted
	Timeout         time.Duration
	Cache           time.Duration
	Required        bool

	RoutingFrom RoutingSource // for SIP servers
	Signs       bool          // the SIP server is a signing service
	Block       []string      // the categories that block a call
	Rewrite     Rewriting
}

// RoutingSource says where the Contact of a SIP server's redirect has the routing number.
type RoutingSource uint8

// The values of RoutingSource.
const (
	RoutingAuto RoutingSource = iota // the parameter rn if there is one, and otherwise the user part
	RoutingParameter
	RoutingUser
	RoutingNone
)

// Rewriting is the set of numbers that a lookup server may replace.
type Rewriting uint8

// The members of a Rewriting.
const (
	RewriteCaller Rewriting = 1 << iota
	RewriteCallee
)

// BySIP reports whether the lookup's server is asked with a SIP INVITE.
func (l *Lookup) BySIP() bool { return strings.HasPrefix(l.URL, "sip:") }

// HideURLs implements [core.URLRecord].
func (l *Lookup) HideURLs() { l.URL = core.HideURL(l.URL) }

// MaxLookups is the maximum number of configured number lookups (for portability or blacklists). The limit exists
// because every call is checked against all of them.
const MaxLookups = 16

var (
	mappingRefs   = schema.List(core.MappingRef, core.MaxRuleAccounts)
	lookupURL     = core.LongText.Checked(validLookupURL)
	routingSource = schema.Enum[RoutingSource]("auto", "rn", "user", "none").
			Captioned("Automatic", "Parameter rn", "User part", "No routing number")
	rewriting = schema.Enum[Rewriting]("none", "caller", "callee", "both").
			Captioned("No number", "The caller", "The callee", "Both numbers")
	categoryList = schema.List(core.NameText, stir.MaxCategories)
)

// LookupEntity describes the lookup as an entity.
var LookupEntity = core.Entity{
	Kind: core.SubjectLookup, Path: "/lookups", Key: "id",
	Help: "A lookup finds ported or blacklisted numbers in a number table, or by asking an HTTP, ENUM or SIP server",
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
	schema.Add(d, 2, "mapping_gateways", &l.MappingGateways, mappingRefs,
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
			"{caller}, enum://HOST/SUFFIX for an ENUM server, or sip:HOST:PORT for a SIP redirect server").
		Label("Server URL").Example("https://lrn.example.com/{callee}").Basic()
	schema.Add(d, 41, "password", &l.Password, core.SealedText,
		"The secret for the lookup server. It is sent as a bearer token, or replaces {password} in the URL. "+
			"A SIP server gets it by digest authentication. It cannot be displayed after it is saved").
		Label("Access token")
	schema.Add(d, 42, "timeout", &l.Timeout, schema.Duration,
		"How long a call waits for the server's answer").
		Label("Server timeout").Default("500ms").Within(0, 2)
	schema.Add(d, 43, "cache", &l.Cache, schema.Duration,
		"How long a node reuses an answer before it asks again").
		Label("Cache lifetime").Default("3600 s; no caching for a SIP server").Within(0, 31*core.SecondsPerDay)
	schema.Add(d, 44, "required", &l.Required, schema.Bool,
		"Reject the call if the server does not answer. Otherwise the call is routed as dialled").
		Label("Reject calls without answer").Basic()
	d.Group("server's answer")
	schema.Add(d, 150, "routing_from", &l.RoutingFrom, routingSource,
		"Where the Contact header of a SIP server's redirect has the routing number. The value \"auto\" uses the "+
			"parameter rn if there is one, and otherwise the user part").
		Label("Read routing number from").Default("auto")
	schema.Add(d, 151, "signs", &l.Signs, schema.Bool,
		"The SIP server is a STIR/SHAKEN signing service. The Identity header of its redirect is added to unsigned calls").
		Label("Server signs calls")
	schema.Add(d, 152, "block_categories", &l.Block, categoryList,
		"Reject a call if the HTTP server puts it into one of these categories. If the server returns a bit mask, enter the values of the bits").
		Label("Blocked categories").Example("spam,fraud").Default("none")
	schema.Add(d, 153, "rewrite", &l.Rewrite, rewriting,
		"The numbers that the HTTP server may replace, with the fields caller and callee of its answer").
		Label("Numbers the server may rewrite").Default("none")
}

// Fields implements [core.Encodable].
func (l *Lookup) Fields(c *wire.Codec) {
	core.WireName(c, &l.ID)
	schema.Wire(c, l)
	c.Extra().End()
}

// SIPServer is the address of a SIP redirect server.
type SIPServer struct{ User, HostPort, Transport string }

// ParseSIPServer parses a lookup URL of the form sip:[USER@]HOST[:PORT][;transport=udp|tcp|tls].
func ParseSIPServer(url string) (server SIPServer, _ error) {
	rest, transport, named := strings.Cut(strings.TrimPrefix(url, "sip:"), ";transport=")
	server.HostPort, server.Transport = rest, transport
	if !named {
		server.Transport = "udp"
	}
	if user, host, found := strings.Cut(rest, "@"); found {
		server.User, server.HostPort = user, host
	}
	_, notAddress := core.ParseAddr(server.HostPort)
	if notAddress != nil && validHostAndPort(server.HostPort) != nil || server.User != "" && !core.IsName(server.User) ||
		!slices.Contains(sipTransport.Values, server.Transport) {
		return server, errors.New("must be a SIP URI such as sip:lrn.example.com or sip:user@192.0.2.7:5060;transport=tcp")
	}
	return server, nil
}

// server returns the part of the lookup's URL that says who receives the password.
func (l *Lookup) server() string {
	if l.BySIP() {
		return l.URL
	}
	return core.ServerOf(l.URL)
}

func validLookupURL(url string) error {
	if strings.HasPrefix(url, "sip:") {
		return core.ParsedBy(ParseSIPServer)(url)
	}
	scheme, rest, _ := strings.Cut(url, "://")
	host, path, _ := strings.Cut(rest, "/")
	switch {
	case host == "" || strings.ContainsAny(host, "@{?") || strings.ContainsAny(url, " #"):
	case scheme == "enum" && path != "" && !strings.ContainsAny(path, "/{?"):
		return nil
	case (scheme == "http" || scheme == "https") && (strings.Contains(path, "{callee}") || strings.Contains(path, "{caller}")):
		return nil
	}
	return errors.New("must be a URL such as https://lrn.example/dip?number={callee}, enum://192.0.2.53/e164.example or sip:lrn.example")
}

func (s *State) admitLookup(_ *core.Tx, l, old *Lookup) core.Outcome {
	if old != nil && l.Password != "" && l.Password == old.Password && l.server() != old.server() {
		return core.Invalidf("password", "enter the password again, because you changed the server's address")
	}
	switch byHTTP := strings.HasPrefix(l.URL, "http"); {
	case l.Table == "" && l.URL == "":
		return core.Invalidf("table", "enter a number table or a URL")
	case l.Signs && (!l.BySIP() || l.Cache != 0 || l.Table != ""):
		return core.Invalidf("signs", "a signing service needs a sip: URL, and can have neither a cache lifetime nor a number table")
	case l.RoutingFrom != RoutingAuto && !l.BySIP():
		return core.Invalidf("routing_from", "works only with a sip: URL")
	case len(l.Block) > 0 && !byHTTP:
		return core.Invalidf("block_categories", "works only with an HTTP server")
	case l.Rewrite != 0 && !byHTTP:
		return core.Invalidf("rewrite", "works only with an HTTP server")
	}
	return core.Outcome{}
}

// HasLookups reports whether any lookup is configured.
func (s *State) HasLookups() bool { return s.lookups.Len() > 0 }

// HasRemoteLookups reports whether any lookup asks a server.
func (s *State) HasRemoteLookups() (remote bool) {
	table.Ranked(s.lookups).Above(nil, func(id string) bool {
		remote = s.lookups.Get(id).URL != ""
		return !remote
	})
	return remote
}

// LookupsFor visits the enabled lookups that apply to a call, in order of their names, until visit returns false.
func (s *State) LookupsFor(mappingGateway, callee string, visit func(*Lookup) bool) {
	table.Ranked(s.lookups).Above(nil, func(id string) bool {
		l := s.lookups.Get(id)
		applies := !l.Disabled && number.Permitted(l.Prefixes, nil, callee) && (len(l.MappingGateways) == 0 || slices.Contains(l.MappingGateways, mappingGateway))
		return !applies || visit(l)
	})
}
