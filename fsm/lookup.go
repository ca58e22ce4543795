package fsm

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"

	"tandem/cluster/wire"
	"tandem/fsm/number"
	"tandem/fsm/schema"
)

// Lookup is a source of information about the numbers of a call, such as the routing number of a ported callee or the
// verdict of an external blacklist. Apply reads the lookup's number table. The node that received the INVITE queries
// the lookup's server and puts the answer into [StartCall].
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

// maxLookups limits the number of lookups, because every call checks all of them.
const maxLookups = 16

var (
	mappingRefs = schema.List(mappingRef, maxRuleAccounts)
	lookupURL   = longText.Checked(validLookupURL)
)

var lookupEntity = Entity{
	Kind: SubjectLookup, Name: "lookup", Path: "/lookups", Key: "id",
	Help:  "Ported numbers and external blacklists: a table, or a server that is asked by HTTP or ENUM",
	store: storeOf(maxLookups, validName, func(s *State) table[string, Lookup] { return s.lookups }),
}

// Subject implements [Record].
func (l *Lookup) Subject() Subject { return Subject{SubjectLookup, l.ID} }

func (l *Lookup) key() *string { return &l.ID }

// Sealed returns the owner name under which the password is encrypted, and a pointer to the password field.
func (l *Lookup) Sealed() (owner string, secret *string) { return "lookup " + l.ID, &l.Password }

// Describe implements [Record].
func (l *Lookup) Describe(d *schema.Description) {
	d.Group("who")
	schema.Add(d, 1, "disabled", &l.Disabled, schema.Bool, "It has no effect").Common()
	schema.Add(d, 2, "ingresses", &l.Ingresses, mappingRefs, "Mapping gateways whose calls are looked up").Default("all, and phones")
	d.Group("numbers")
	schema.Add(d, 20, "prefixes", &l.Prefixes, prefixList, "Prefixes of the callees that are looked up").Common().Default("all")
	schema.Add(d, 21, "table", &l.Table, numberTableRef, "Number table of ported numbers with their routing numbers").Common()
	d.Group("server")
	schema.Add(d, 40, "url", &l.URL, lookupURL, "Server for what the table lacks: https://HOST/PATH with {callee} or {caller}, or enum://HOST/SUFFIX").Common()
	schema.Add(d, 41, "password", &l.Password, sealedText, "Bearer token, or what stands for {password} in the URL; never shown again")
	schema.Add(d, 42, "timeout", &l.Timeout, schema.Duration, "Longest wait for the server").Within(0, 2).Default("500ms")
	schema.Add(d, 43, "cache", &l.Cache, schema.Duration, "How long a node keeps an answer").Within(0, 31*day).Default("an hour")
	schema.Add(d, 44, "required", &l.Required, schema.Bool, "Without an answer the call is refused, and not routed as dialled").Common()
}

func (l *Lookup) fields(c *wire.Codec) {
	name(c, &l.ID)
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

func (l *Lookup) admit(_ *State, old *Lookup) Result {
	if old != nil && l.Password != "" && l.Password == old.Password && serverOf(l.URL) != serverOf(old.URL) {
		return invalid("password", "give it again for the new server")
	}
	if l.Table == "" && l.URL == "" {
		return invalid("table", "a table or a url is needed")
	}
	return Result{}
}

// LookupAnswer is the response of a lookup's server for one call.
type LookupAnswer struct {
	Lookup  string
	Callee  string // number queried; a dial plan may change during the query
	Routing string // routing number; empty if the callee is not ported
	Blocked bool
	Failure string // why the query failed
}

// String returns a human-readable description of the answer.
func (a LookupAnswer) String() string {
	switch {
	case a.Blocked:
		return a.Lookup + ": blocked"
	case a.Routing != "":
		return a.Lookup + ": ported to " + a.Routing
	}
	return a.Lookup + ": " + cmp.Or(a.Failure, "neither ported nor blocked")
}

func (a *LookupAnswer) fields(c *wire.Codec) {
	name(c, &a.Lookup)
	digits(c, &a.Callee)
	digits(c, &a.Routing)
	c.Bool(&a.Blocked)
	memo(c, &a.Failure)
	c.Extra().End()
}

// Question is a query that a node must send to a lookup's server before it proposes a call.
type Question struct {
	Lookup
	Caller, Callee string
}

// Questions returns the lookup queries needed for a call that starts at the given time. Servers charge per query, so it
// returns no queries for a call that would be rejected because of its source or its numbers.
func (s *State) Questions(b *StartCall, at Time) []Question { return s.questions(b, nil, at) }

func (s *State) questions(b *StartCall, order *Dial, at Time) []Question {
	remote := false
	s.lookups.ranked().above(nil, func(id string) bool {
		remote = s.lookups.get(id).URL != ""
		return !remote
	})
	if !remote {
		return nil
	}
	s = new(*s)
	s.now = max(s.head.At, at) // log time stops in an idle cluster, but time rules need the real time
	d := &decision{call: b.Call, dryRun: true, dial: order}
	d.run(b, s.findIngress, s.applyDialPlan, s.checkEntry, s.checkBlacklist)
	return s.questionsOf(d)
}

// questionsOf returns the lookup queries for the numbers in d, or nil if d has already rejected the call.
func (s *State) questionsOf(d *decision) (all []Question) {
	if d.code != OK {
		return nil
	}
	s.eachLookup(d, func(l *Lookup) {
		if _, found := s.tableValue(l.Table, number.Bare(d.callee)); !found && l.URL != "" {
			all = append(all, Question{*l, number.Bare(d.caller), number.Bare(d.callee)})
		}
	})
	return all
}

// eachLookup calls f for each lookup that applies to the call, in order of lookup ID. It stops when the call is
// rejected.
func (s *State) eachLookup(d *decision, f func(*Lookup)) {
	if s.lookups.len() == 0 || d.flags&FlagEmergency != 0 || s.inside(d) {
		return
	}
	s.lookups.ranked().above(nil, func(id string) bool {
		l := s.lookups.get(id)
		if !l.Disabled && number.Permitted(l.Prefixes, nil, number.Bare(d.callee)) && (len(l.Ingresses) == 0 || slices.Contains(l.Ingresses, d.ingress.ID)) {
			f(l)
		}
		return d.code == OK
	})
}

// applyLookups applies the first routing number that a lookup provides. That number replaces any routing number sent by
// the customer, which could otherwise use it to choose the price. The call is rejected with NoRoute if a required
// lookup failed, and with CalleeBlocked if a lookup blocks it and it is not whitelisted.
func (s *State) applyLookups(d *decision, b *StartCall) {
	routing := ""
	s.eachLookup(d, func(l *Lookup) {
		switch a := s.answerOf(l, number.Bare(d.callee), b.Answers); {
		case a.Failure != "" && l.Required:
			d.refuse(NoRoute, "lookup %q: %s", l.ID, a.Failure)
		case a.Blocked && d.flags&FlagWhite == 0:
			d.refuse(CalleeBlocked, "blocked by lookup %q", l.ID)
		default:
			routing = cmp.Or(routing, a.Routing)
		}
	})
	if routing != "" && s.calledPhone(d.callee) == nil {
		d.ported = Porting{Routing: routing, Dipped: true}
	}
}

func (s *State) answerOf(l *Lookup, callee string, answers []LookupAnswer) LookupAnswer {
	if routing, found := s.tableValue(l.Table, callee); found || l.URL == "" {
		return LookupAnswer{Routing: routing}
	}
	for _, a := range answers {
		if a.Lookup == l.ID && a.Callee == callee && number.Valid(a.Routing) == nil {
			return a
		}
	}
	return LookupAnswer{Failure: "its server was not asked for this number"}
}
