package fsm

import (
	"slices"

	"tandem/cluster/wire"
	"tandem/fsm/schema"
)

// Record is an object with settings that operators can change.
type Record interface {
	schema.Record
	// Subject returns the kind and ID of the record.
	Subject() Subject
}

// Entity describes a kind of record that operators create, change and delete with [Put] and [Delete]. The API, the
// command line, configuration files and the manual are all derived from the Entity and from the description of its
// settings.
type Entity struct {
	Kind SubjectKind
	Name string // name shown to users and used in references
	Path string // API collection path; empty if it has dedicated operations
	Key  string // name of the ID field in JSON and in files
	Help string
	// store holds a [store] but is declared as any. The store type refers to State, so with that type the compiler
	// would instantiate all tables again in every package that reads a description, adding 20 MB of code each time.
	store any
}

// entities lists all entities. Where possible, an entity comes after the entities that it refers to.
var entities = []Entity{
	numberTableEntity,
	areaEntity,
	numberGroupEntity,
	numberListEntity,
	calendarEntity,
	channelEntity,
	alarmRuleEntity,
	rateTableEntity,
	accountEntity,
	exchangeRateEntity,
	fraudRuleEntity,
	networkListEntity,
	gatewayGroupEntity,
	timeRuleEntity,
	routingEntity,
	mappingEntity,
	lookupEntity,
	phoneEntity,
	packageEntity,
	subscriptionEntity,
	sinkEntity,
	tokenEntity,
	soundEntity,
	userEntity,
	letterheadEntity,
	reportScheduleEntity,
}

// Entities returns the entities that have a collection in the API, in an order in which
// they can be created.
func Entities() []Entity {
	return slices.DeleteFunc(slices.Clone(entities), func(e Entity) bool { return e.Path == "" })
}

// Entity returns the entity of kind k, or nil if there is none.
func (k SubjectKind) Entity() *Entity { return findEntity(func(e Entity) bool { return e.Kind == k }) }

// EntityNamed returns the entity with the given name, or nil if there is none.
func EntityNamed(name string) *Entity {
	return findEntity(func(e Entity) bool { return e.Name == name })
}

func findEntity(match func(Entity) bool) *Entity {
	if i := slices.IndexFunc(entities, match); i >= 0 {
		return new(entities[i])
	}
	return nil
}

// New returns a record with the given ID and all settings zero. It is not inlined, for the reason given at
// Entity.store.
//
//go:noinline
func (e *Entity) New(id string) Record { return e.store.(store).blank(id) }

// Fields returns the settings of a new record.
func (e *Entity) Fields() schema.Fields { return schema.Of(e.New("")) }

// Record returns a copy of the record that the subject identifies, or nil if it does not exist.
func (s *State) Record(about Subject) Record {
	if e := about.Kind.Entity(); e != nil {
		return e.store.(store).get(s, about.ID)
	}
	if p := s.params.get(about.ID); p != nil && about.Kind == SubjectParameter {
		return &SetParameter{Name: about.ID, Value: p.Value}
	}
	return nil
}

// Records returns copies of up to limit records of entity e whose IDs sort after the given ID, in ID order.
func (s *State) Records(e *Entity, after string, limit int) []Record {
	return e.store.(store).page(s, after, limit)
}

// RecordsOf is like [State.Records], but returns only the given account itself and the records that refer to it.
func (s *State) RecordsOf(account string, e *Entity, after string, limit int) (out []Record) {
	var ids []string
	if e.Kind == SubjectAccount && account > after && s.accounts.get(account) != nil {
		ids = append(ids, account)
	}
	for by := range s.ix.referrers[reference{SubjectAccount.String(), account}] {
		if by.Kind == e.Kind && by.ID > after {
			ids = append(ids, by.ID)
		}
	}
	slices.Sort(ids)
	for _, id := range ids[:min(len(ids), limit)] {
		out = append(out, e.store.(store).get(s, id))
	}
	return out
}

// Put creates a record or changes its settings. It preserves the fields that the state machine maintains, and any
// secrets that the command does not provide.
type Put struct {
	Record Record // must belong to an [Entity]
	// Only lists the numbers of the settings to change, in which case the record must already exist. If Only is empty,
	// all settings are changed.
	Only []uint16
}

// maxSettings is the maximum number of settings in one record.
const maxSettings = 1024

// Patch returns a command that changes only the given settings of a record. The other settings keep the values that
// they have when the command is applied. At least one setting must be given.
func Patch(about Subject, settings schema.Fields) *Put {
	b := &Put{Record: about.blank()}
	fields := schema.Of(b.Record)
	for _, f := range settings {
		fields.Numbered(f.Number).Take(f)
		b.Only = append(b.Only, f.Number)
	}
	return b
}

// changes reports whether the command writes setting f to the record.
func (b *Put) changes(f *schema.Field) bool {
	if len(b.Only) > 0 {
		return slices.Contains(b.Only, f.Number)
	}
	return !f.Secret || f.IsSet()
}

// Delete deletes a record, provided that no other record refers to it. Live calls continue with the settings that they
// have copied from it.
type Delete struct {
	Entity SubjectKind
	ID     string
}

// Kind returns [KindPut].
func (*Put) Kind() Kind { return KindPut }

// Kind returns [KindDelete].
func (*Delete) Kind() Kind { return KindDelete }

func (b *Put) fields(c *wire.Codec) {
	var about Subject
	if b.Record != nil {
		about = b.Record.Subject()
	}
	if recordName(c, &about.Kind, &about.ID); c.Err() != nil {
		return
	}
	if c.Decoding() {
		b.Record = about.blank()
	}
	schema.Wire(c, b.Record)
	wire.Slice(c, &b.Only, maxSettings, (*wire.Codec).U16)
	c.Extra().End()
}

func (b *Delete) fields(c *wire.Codec) {
	recordName(c, &b.Entity, &b.ID)
	c.Extra().End()
}

func recordName(c *wire.Codec, kind *SubjectKind, id *string) {
	if wire.Enum(c, kind, subjectKinds-1); kind.Entity() == nil {
		c.Fail("%s is no entity: %w", *kind, wire.ErrMalformed)
	}
	name(c, id)
}
