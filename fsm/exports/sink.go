package exports

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/schema"
	"tandem/fsm/table"
)

// The sink types. All except SinkEvents and SinkHEP receive CDRs.
const (
	SinkFile       = "file"
	SinkPostgres   = "postgres"
	SinkClickHouse = "clickhouse"
	SinkWebhook    = "webhook"
	SinkRADIUS     = "radius"
	SinkNATS       = "nats"
	SinkOTLP       = "otlp"
	SinkEvents     = "events"
	SinkHEP        = "hep"
)

// Sink is an external system that receives CDRs, events or SIP messages.
type Sink struct {
	ID       string
	Type     string
	URL      string
	Username string
	Password string // encrypted
	Node     string
	Paused   bool
	Note     string

	Table       string
	NATSSubject string
	Format      string

	Backfill bool
	Accounts []string
	Answered bool
	Slow     time.Duration
	Topics   []string

	Progress SinkProgress
}

// Limits on sinks. The limit on table names leaves room for suffixes within PostgreSQL's limit of 63 bytes.
const (
	maxSinks        = 32
	maxSinkAccounts = 256
	maxSinkTable    = 48
)

// SinkEntity describes the sink as an entity.
var SinkEntity = core.Entity{
	Kind: core.SubjectSink, Path: "/sinks", Key: "id",
	Help: "Other systems that receive CDRs, events or SIP messages",
	New:  func(id string) core.Record { return &Sink{ID: id} },
}

// sinkTypes lists, for each sink type, the valid URL schemes, the required settings and the optional settings.
var sinkTypes = map[string]struct{ schemes, needs, allows string }{
	SinkFile:       {"", "node", "format backfill accounts answered"},
	SinkPostgres:   {"postgres postgresql", "url username", "password node table backfill accounts answered"},
	SinkClickHouse: {"https http", "url", "username password node table backfill accounts answered"},
	SinkWebhook:    {"https http", "url", "password node backfill accounts answered"},
	SinkRADIUS:     {"udp", "url password", "node backfill accounts answered"},
	SinkNATS:       {"nats tls", "url", "username password node subject backfill accounts answered"},
	SinkOTLP:       {"https http", "url", "username password node backfill accounts slow"},
	SinkEvents:     {"https http", "url", "password node accounts topics"},
	SinkHEP:        {"udp tcp tls", "url", "password"},
}

var (
	sinkType     = schema.OneOf(SinkFile, SinkPostgres, SinkClickHouse, SinkWebhook, SinkRADIUS, SinkNATS, SinkOTLP, SinkEvents, SinkHEP)
	sinkFormat   = schema.OneOf("csv", "jsonl", "pipe")
	sinkTable    = schema.Text(maxSinkTable).Checked(validTable)
	sinkAccounts = schema.List(core.AccountRef, maxSinkAccounts)
	sinkTopics   = schema.List(schema.OneOf(core.Topics()...), len(core.Topics()))
)

// Subject implements [core.Record].
func (k *Sink) Subject() core.Subject { return core.Subject{Kind: core.SubjectSink, ID: k.ID} }

// Describe implements [core.Record].
func (k *Sink) Describe(d *schema.Description) {
	d.Group("target")
	schema.Add(d, 1, "type", &k.Type, sinkType, "What it is; events is a webhook for events, otlp gets traces, hep gets SIP messages").Required().Common()
	schema.Add(d, 2, "url", &k.URL, core.LongText, "Where it is, such as postgres://db.example.com/billing; without a password").Common()
	schema.Add(d, 3, "username", &k.Username, core.ShortText, "User at the target").Common()
	schema.Add(d, 4, "password", &k.Password, core.SealedText, "Password, token, shared secret or signing key; never shown again").Common()
	schema.Add(d, 5, "node", &k.Node, core.NameText, "The only node that delivers; files need one").Default("any").Common()
	schema.Add(d, 6, "paused", &k.Paused, schema.Bool, "Nothing is sent; CDRs wait")
	schema.Add(d, 19, "note", &k.Note, core.LongText, "Free text for people")
	d.Group("layout")
	schema.Add(d, 20, "table", &k.Table, sinkTable, "Table in PostgreSQL or ClickHouse; created if it is not there").Default("tandem_cdr")
	schema.Add(d, 21, "subject", &k.NATSSubject, core.NameText, "Subject in NATS JetStream").Default("tandem.cdr")
	schema.Add(d, 22, "format", &k.Format, sinkFormat, "Format of the hourly files").Default("csv")
	d.Group("selection")
	schema.Add(d, 30, "backfill", &k.Backfill, schema.Bool, "A new sink begins with the oldest CDR that is kept, not with the next one")
	schema.Add(d, 31, "accounts", &k.Accounts, sinkAccounts, "Only what concerns these accounts").Default("all")
	schema.Add(d, 32, "answered", &k.Answered, schema.Bool, "Only CDRs of answered calls")
	schema.Add(d, 33, "slow", &k.Slow, schema.Duration, "Calls with this post-dial delay or more are traced, besides failed ones").Default("5s")
	schema.Add(d, 34, "topics", &k.Topics, sinkTopics, "Only events of these topics").Default("all")
}

// Fields implements [core.Encodable].
func (k *Sink) Fields(c *wire.Codec) {
	core.WireName(c, &k.ID)
	schema.Wire(c, k)
	k.Progress.Fields(c)
}

// Sealed implements [core.SecretRecord]. The returned owner name is needed to decrypt the password. It includes the
// URL, so that nobody can obtain the password by pointing the sink at their own server.
func (k *Sink) Sealed() (owner string, secret *string) {
	return "sink " + k.ID + " " + k.URL, &k.Password
}

// TakesCDRs reports whether the sink receives CDRs, in which case its cursor is a CDR sequence number.
func (k *Sink) TakesCDRs() bool { return k.Type != SinkEvents && k.Type != SinkHEP }

func (s *State) admitSink(_ *core.Tx, k, old *Sink) core.Outcome {
	if old != nil && old.Type != k.Type {
		return core.Invalidf("type", "the cursor belongs to a %s sink: create another sink", old.Type)
	}
	if r := k.checkType(); r.Code != core.OK {
		return r
	}
	if m := s.members.FindMember(core.NodeID(k.Node)); k.Node != "" && (old == nil || old.Node != k.Node) && (m == nil || m.Witness) {
		return core.Invalidf("node", "%q is no full node of this cluster", k.Node)
	}
	switch {
	case old == nil:
		k.Progress = SinkProgress{Epoch: s.env.Now, Cursor: s.firstCursor(k)}
	case old.URL != k.URL && k.Password != "" && old.Password == k.Password:
		return core.Invalidf("password", "give it again with a new url: it is sent only to where it was meant for")
	default:
		k.Progress.Error, k.Progress.FailingSince = "", 0 // the new settings have not failed yet
	}
	return core.Outcome{}
}

// checkType rejects a sink that lacks a setting required by its type, has a setting that its type would ignore, or has
// the wrong URL scheme.
func (k *Sink) checkType() core.Outcome {
	t := sinkTypes[k.Type]
	among := func(words, word string) bool { return slices.Contains(strings.Fields(words), word) }
	for _, f := range schema.Of(k) {
		switch needed := among(t.needs, f.Name); {
		case needed && !f.IsSet():
			return core.Invalidf(f.Name, "is required for type %s", k.Type)
		case !needed && f.IsSet() && !among("type paused note "+t.allows, f.Name):
			return core.Invalidf(f.Name, "means nothing for type %s", k.Type)
		}
	}
	if scheme, _, _ := strings.Cut(k.URL, "://"); k.URL != "" && !among(t.schemes, scheme) {
		return core.Invalidf("url", "type %s wants %s://HOST", k.Type, strings.ReplaceAll(t.schemes, " ", "://HOST or "))
	}
	return core.Outcome{}
}

// validSinkName is like [core.ValidName], but also rejects a leading dot, as in "..", because the name is used as a
// directory name.
func validSinkName(s string) error {
	if strings.HasPrefix(s, ".") {
		return fmt.Errorf("%q: must not begin with a dot", s)
	}
	return core.ValidName(s)
}

// validTable accepts only table names that need no quoting in SQL.
func validTable(s string) error {
	if s == "" || s[0] < 'a' || strings.Trim(s, "abcdefghijklmnopqrstuvwxyz0123456789_") != "" {
		return fmt.Errorf("%q: a small letter, then small letters, digits and _", s)
	}
	return nil
}

// Sink returns a sink by its name.
func (s *State) Sink(id string) (Sink, bool) { return table.Copy(s.sinks, id) }

// Sinks returns all sinks, sorted by ID.
func (s *State) Sinks() []Sink { return table.Page(s.sinks, "", maxSinks) }
