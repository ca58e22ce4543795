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
// verdict of an external blacklist. Apply reads the lookup's number table. The node that received the INVITE queries
// the lookup's server and puts the answer into calls.StartCall.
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

// MaxLookups limits the number of lookups, because every call checks all of them.
const MaxLookups = 16

var (
	mappingRefs = schema.List(core.MappingRef, core.MaxRuleAccounts)
	lookupURL   = core.LongText.Checked(validLookupURL)
)

// LookupEntity describes the lookup as an entity.
var LookupEntity = core.Entity{
	Kind: core.SubjectLookup, Path: "/lookups", Key: "id",
	Help: "Ported numbers and external blacklists: a table, or a server that is asked by HTTP or ENUM",
	New:  func(id string) core.Record { return &Lookup{ID: id} },
}

// Subject implements [core.Record].
func (l *Lookup) Subject() core.Subject { return core.Subject{Kind: core.SubjectLookup, ID: l.ID} }

// Sealed returns a pointer to the encrypted password, and the name that identifies this lookup when the password is
// encrypted or decrypted.
func (l *Lookup) Sealed() (owner string, secret *string) { return "lookup " + l.ID, &l.Password }

// Describe implements [core.Record].
func (l *Lookup) Describe(d *schema.Description) {
	d.Group("who")
	schema.Add(d, 1, "disabled", &l.Disabled, schema.Bool, "It has no effect").Common()
	schema.Add(d, 2, "ingresses", &l.Ingresses, mappingRefs, "Mapping gateways whose calls are looked up").Default("all, and phones")
	d.Group("numbers")
	schema.Add(d, 20, "prefixes", &l.Prefixes, core.PrefixList, "Prefixes of the callees that are looked up").Common().Default("all")
	schema.Add(d, 21, "table", &l.Table, lists.NumberTableRef, "Number table of ported numbers with their routing numbers").Common()
	d.Group("server")
	schema.Add(d, 40, "url", &l.URL, lookupURL, "Server for what the table lacks: https://HOST/PATH with {callee} or {caller}, or enum://HOST/SUFFIX").Common()
	schema.Add(d, 41, "password", &l.Password, core.SealedText, "Bearer token, or what stands for {password} in the URL; never shown again")
	schema.Add(d, 42, "timeout", &l.Timeout, schema.Duration, "Longest wait for the server").Within(0, 2).Default("500ms")
	schema.Add(d, 43, "cache", &l.Cache, schema.Duration, "How long a node keeps an answer").Within(0, 31*core.SecondsPerDay).Default("an hour")
	schema.Add(d, 44, "required", &l.Required, schema.Bool, "Without an answer the call is refused, and not routed as dialled").Common()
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
	return errors.New("want such as https://lrn.example/dip?number={callee} or enum://192.0.2.53/e164.example")
}

func (s *State) admitLookup(_ *core.Tx, l, old *Lookup) core.Outcome {
	if old != nil && l.Password != "" && l.Password == old.Password && core.ServerOf(l.URL) != core.ServerOf(old.URL) {
		return core.Invalidf("password", "give it again for the new server")
	}
	if l.Table == "" && l.URL == "" {
		return core.Invalidf("table", "a table or a url is needed")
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
