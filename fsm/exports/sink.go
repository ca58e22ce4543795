package exports

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/fsm/schema"
	"tandem/fsm/table"
)

// The sink types. [Sink.TakesCDRs] says which of them receive CDRs.
const (
	SinkFile       = "file"
	SinkPostgres   = "postgres"
	SinkClickHouse = "clickhouse"
	SinkWebhook    = "webhook"
	SinkRADIUS     = "radius"
	SinkNATS       = "nats"
	SinkOTLP       = "otlp"
	SinkHistory    = "history"
	SinkEvents     = "events"
	SinkAudit      = "audit"
	SinkHEP        = "hep"
	SinkS3         = "s3"
	SinkBackup     = "backup"
)

// Sink is an external system that receives CDRs, events, SIP messages, recordings or a continuous backup.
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
	Region      string
	KeepDays    uint16

	Backfill bool
	Accounts []string
	Answered bool
	Slow     time.Duration
	Topics   []string
	View     string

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
	Help:  "A sink is an external system that receives CDRs, events, the audit trail or SIP messages",
	New:   func(id string) core.Record { return &Sink{ID: id} },
	Roles: sinkRoles(),
}

// sinkRoles returns a [schema.Role] for each type of sink, so that forms can offer only the settings that a type uses.
func sinkRoles() (roles []schema.Role) {
	for _, name := range sinkType.Values {
		roles = append(roles, schema.Role{Name: name, Setting: "type", Prefix: name})
	}
	return roles
}

// sinkTypes lists, for each sink type, the valid URL schemes, the required settings and the optional settings.
var sinkTypes = map[string]struct{ schemes, needs, allows string }{
	SinkFile:       {"", "node", "format backfill accounts answered view"},
	SinkPostgres:   {"postgres postgresql", "url username", "password node table backfill accounts answered view"},
	SinkClickHouse: {"https http", "url", "username password node table backfill accounts answered view"},
	SinkWebhook:    {"https http", "url", "password node backfill accounts answered view"},
	SinkRADIUS:     {"udp", "url password", "node backfill accounts answered"},
	SinkNATS:       {"nats tls", "url", "username password node subject backfill accounts answered view"},
	SinkOTLP:       {"https http", "url", "username password node backfill accounts slow"},
	SinkHistory:    {"https http", "url username password", "region"},
	SinkEvents:     {"https http", "url", "password node accounts topics"},
	SinkAudit:      {"https http", "url", "password node backfill"},
	SinkHEP:        {"udp tcp tls", "url", "password"},
	SinkS3:         {"https http", "url username password", "region"},
	SinkBackup:     {"https http", "", "url username password region node keep_days"},
}

// sinkUsers maps the name of a setting to the sink types that use it, separated by spaces.
var sinkUsers = usersOfSettings()

func usersOfSettings() map[string]string {
	users := map[string]string{}
	for _, name := range sinkType.Values {
		for setting := range strings.FieldsSeq(sinkTypes[name].needs + " " + sinkTypes[name].allows) {
			users[setting] += name + " "
		}
	}
	return users
}

var (
	sinkType     = schema.OneOf(SinkFile, SinkPostgres, SinkClickHouse, SinkWebhook, SinkRADIUS, SinkNATS, SinkOTLP, SinkEvents, SinkHEP, SinkAudit, SinkS3, SinkHistory, SinkBackup)
	backupDays   = schema.Integer[uint16]("days", 0, maxBackupDays)
	sinkFormat   = schema.OneOf("csv", "jsonl", "pipe")
	sinkView     = schema.OneOf("full", customerView)
	sinkTable    = schema.Text(maxSinkTable).Checked(validTable)
	sinkAccounts = schema.List(core.AccountRef, maxSinkAccounts)
	sinkTopics   = schema.List(schema.OneOf(core.Topics()...), len(core.Topics()))
)

// Subject implements [core.Record].
func (k *Sink) Subject() core.Subject { return core.Subject{Kind: core.SubjectSink, ID: k.ID} }

// Describe implements [core.Record].
func (k *Sink) Describe(d *schema.Description) {
	d.Group("target system")
	schema.Add(d, 1, "type", &k.Type, sinkType,
		"The kind of target system. Most types receive CDRs, but these receive other data: \"events\" (events, by "+
			"webhook), \"audit\" (the audit trail, by webhook), \"otlp\" (call traces), \"hep\" (SIP messages and RTCP), \"s3\" "+
			"(recordings), \"backup\" (a continuous backup of the cluster) and \"history\" (the sealed history as Parquet files)").
		Label("Target type").Required()
	schema.Add(d, 2, "url", &k.URL, core.LongText,
		"The address of the target system, without a password").
		Label("Target URL").Example("postgres://db.example.com/billing").For(sinkUsers["url"]).Basic()
	schema.Add(d, 3, "username", &k.Username, core.ShortText,
		"The user name for signing in to the target system").
		Label("User name").For(sinkUsers["username"]).Basic()
	schema.Add(d, 4, "password", &k.Password, core.SealedText,
		"The password, token, shared secret or signing key. It cannot be displayed after it is saved").
		Label("Password or key").For(sinkUsers["password"]).Basic()
	schema.Add(d, 5, "node", &k.Node, core.NameText,
		"Send the data only from this node. Required if the sink's type is \"file\": the files are then written on "+
			"this node").
		Label("Sending node").Example("n1").Default("any node").For(sinkUsers["node"]).Basic()
	schema.Add(d, 6, "paused", &k.Paused, schema.Bool,
		"Send nothing for now. CDRs are kept and sent after the pause").
		Label("Sending is paused")
	schema.Add(d, 19, "note", &k.Note, core.LongText,
		"Free text for your own use. It has no effect on calls").
		Label("Internal note")
	d.Group("storage format")
	schema.Add(d, 20, "table", &k.Table, sinkTable,
		"The table that receives the CDRs. It is created if it does not exist").
		Label("Database table").Example("cdrs").Default("tandem_cdr").For(sinkUsers["table"])
	schema.Add(d, 21, "subject", &k.NATSSubject, core.NameText,
		"The JetStream subject under which CDRs are published").
		Label("NATS subject").Example("billing.cdr").Default("tandem.cdr").For(sinkUsers["subject"])
	schema.Add(d, 22, "format", &k.Format, sinkFormat,
		"The format of the hourly CDR files").
		Label("File format").Default("csv").For(sinkUsers["format"])
	schema.Add(d, 23, "region", &k.Region, core.NameText,
		"The region of the S3 bucket. Requests are signed for this region").
		Label("S3 region").Example("eu-central-1").Default("us-east-1").For(sinkUsers["region"])
	schema.Add(d, 25, "keep_days", &k.KeepDays, backupDays,
		"The number of days that a restore can go back, at most 30. Erased personal data stays in the backup for this long").
		Label("Days of backup").Default("7").For(sinkUsers["keep_days"])
	d.Group("what to send")
	schema.Add(d, 30, "backfill", &k.Backfill, schema.Bool,
		"When the sink is created, first send the CDRs that are already stored. If the sink's type is \"audit\", it"+
			" first sends the last 20,000 changes in the audit trail").
		Label("Send existing data").For(sinkUsers["backfill"])
	schema.Add(d, 31, "accounts", &k.Accounts, sinkAccounts,
		"Send only data about these accounts").
		Label("Only these accounts").Default("all accounts").For(sinkUsers["accounts"])
	schema.Add(d, 32, "answered", &k.Answered, schema.Bool,
		"Do not send the CDRs of unanswered calls").
		Label("Answered calls only").For(sinkUsers["answered"])
	schema.Add(d, 33, "slow", &k.Slow, schema.Duration,
		"Also trace calls whose post-dial delay is at least this long. Failed calls are always traced").
		Label("Slow call threshold").Default("5s").For(sinkUsers["slow"])
	schema.Add(d, 34, "topics", &k.Topics, sinkTopics,
		"Send only events with these topics").
		Label("Event topics").Default("all topics").For(sinkUsers["topics"])
	schema.Add(d, 35, "view", &k.View, sinkView,
		"With \"customer\", send only the calls of the chosen customers, and leave empty the columns that a customer must not "+
			"see, such as the carrier and the cost").
		Label("View of CDRs").Default("full").For(sinkUsers["view"])
}

const customerView = "customer"

// ForCustomer reports whether the sink receives the customer's view of CDRs.
func (k *Sink) ForCustomer() bool { return k.View == customerView }

// NeedsLevel implements [core.Levelled].
func (k *Sink) NeedsLevel() core.Gate {
	if k.View != "" {
		return core.LevelCustomerCDRs
	}
	return 0
}

func (s *State) checkView(k *Sink) core.Outcome {
	carrier := func(id string) bool { a := s.ledger.FindAccount(id); return a != nil && a.Type != ledger.Customer }
	switch {
	case !k.ForCustomer():
	case len(k.Accounts) == 0 || slices.ContainsFunc(k.Accounts, carrier):
		return core.Invalidf("accounts", "must name the customers whose CDRs the sink receives, and no carrier")
	case k.Format == "pipe":
		return core.Invalidf("format", "must be csv or jsonl for the customer's view")
	}
	return core.CheckLevel(k, s.env.Head.Level)
}

// Fields implements [core.Encodable].
func (k *Sink) Fields(c *wire.Codec) {
	core.WireName(c, &k.ID)
	schema.Wire(c, k)
	k.Progress.Fields(c)
}

// HideURLs implements [core.URLRecord]. The URL of a bucket holds only names.
func (k *Sink) HideURLs() {
	if !k.HoldsFiles() && k.Type != SinkBackup {
		k.URL = core.HideURL(k.URL)
	}
}

// Sealed implements [core.SecretRecord]. The password can be decrypted only together with the sink's URL, so that
// nobody can obtain the password by pointing the sink at their own server.
func (k *Sink) Sealed() (owner string, secret *string) {
	return "sink " + k.ID + " " + k.URL, &k.Password
}

// TakesCDRs reports whether the sink receives CDRs, in which case its cursor is a CDR sequence number.
func (k *Sink) TakesCDRs() bool {
	return k.Type != SinkEvents && k.Type != SinkAudit && k.Type != SinkHEP && k.Type != SinkBackup && !k.HoldsFiles()
}

// HoldsFiles reports whether the sink is a bucket that the nodes also read from. Such a sink has no cursor.
func (k *Sink) HoldsFiles() bool { return k.Type == SinkS3 || k.Type == SinkHistory }

func (s *State) admitSink(tx *core.Tx, k, old *Sink) core.Outcome {
	if old != nil && old.Type != k.Type {
		return core.Invalidf("type", "the type of a %s sink cannot be changed: create another sink", old.Type)
	}
	if r := cmp.Or(k.checkType(), s.checkView(k)); r.Code != core.OK {
		return r
	}
	if r := s.admitHistorySink(tx, k, old); r.Code != core.OK {
		return r
	}
	if m := s.members.FindMember(core.NodeID(k.Node)); k.Node != "" && (old == nil || old.Node != k.Node) && (m == nil || m.Witness) {
		return core.Invalidf("node", "%q is not a node of this cluster, or is a witness", k.Node)
	}
	switch {
	case old == nil:
		k.Progress = s.newProgress(k)
	case old.URL != k.URL && k.Password != "" && old.Password == k.Password:
		return core.Invalidf("password", "the URL has changed, so enter the password again")
	case old.URL != k.URL && k.hasTimelines():
		k.Progress = s.newProgress(k)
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
			return core.Invalidf(f.Name, "does not apply to type %s", k.Type)
		}
	}
	if scheme, _, _ := strings.Cut(k.URL, "://"); k.URL != "" && !among(t.schemes, scheme) {
		return core.Invalidf("url", "a sink of type %s needs a URL like %s://HOST", k.Type, strings.ReplaceAll(t.schemes, " ", "://HOST or "))
	}
	if k.Type == SinkBackup {
		return k.checkBackup()
	}
	return core.Outcome{}
}

// validSinkName is like [core.ValidName], but also rejects a leading dot, as in "..", because the name is used as a
// directory name.
func validSinkName(s string) error {
	if strings.HasPrefix(s, ".") {
		return fmt.Errorf("%q must not begin with a dot", s)
	}
	return core.ValidName(s)
}

// validTable accepts only table names that need no quoting in SQL.
func validTable(s string) error {
	if s == "" || s[0] < 'a' || strings.Trim(s, "abcdefghijklmnopqrstuvwxyz0123456789_") != "" {
		return fmt.Errorf("%q must start with a lower-case letter and contain only lower-case letters, digits and _", s)
	}
	return nil
}

// Sink returns a sink by its name.
func (s *State) Sink(id string) (Sink, bool) { return table.Copy(s.sinks, id) }

// Sinks returns all sinks, sorted by ID.
func (s *State) Sinks() []Sink { return table.Page(s.sinks, "", maxSinks) }
