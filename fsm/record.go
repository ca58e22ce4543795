package fsm

import (
	"slices"

	"tandem/cluster/wire"
	"tandem/fsm/schema"
)

// Record is something whose settings operators change.
type Record interface {
	schema.Record
	// Subject returns its kind and its name.
	Subject() Subject
}

// Entity is a kind of record that operators create, change and remove by [Put] and
// [Delete]. The API, the command line, files and the manual know it by this entry and by
// the description of its settings.
type Entity struct {
	Kind SubjectKind
	Name string // as people and references call it
	Path string // of its collection in the API; empty: it has operations of its own
	Key  string // what the name of a record is called in JSON and in files
	Help string
	// store is a [store]. With that type, which mentions State, the compiler would instantiate
	// all tables anew in each package that reads a description: 20 MB of code each time.
	store any
}

// entities stand behind those that they refer to, where that is possible.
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

// Entity returns the entity of a kind, or nil.
func (k SubjectKind) Entity() *Entity { return findEntity(func(e Entity) bool { return e.Kind == k }) }

// EntityNamed returns the entity of a name, or nil.
func EntityNamed(name string) *Entity {
	return findEntity(func(e Entity) bool { return e.Name == name })
}

func findEntity(match func(Entity) bool) *Entity {
	if i := slices.IndexFunc(entities, match); i >= 0 {
		return new(entities[i])
	}
	return nil
}

// New returns a record whose settings are all zero. It is not inlined for the sake of
// Entity.store.
//
//go:noinline
func (e *Entity) New(id string) Record { return e.store.(store).blank(id) }

// Fields returns the settings of a new record.
func (e *Entity) Fields() schema.Fields { return schema.Of(e.New("")) }

// Record returns a copy of the record that a subject names, or nil.
func (s *State) Record(about Subject) Record {
	if e := about.Kind.Entity(); e != nil {
		return e.store.(store).get(s, about.ID)
	}
	if p := s.params.get(about.ID); p != nil && about.Kind == SubjectParameter {
		return &SetParameter{Name: about.ID, Value: p.Value}
	}
	return nil
}

// Records returns copies of at most limit records of an entity behind a name, by name.
func (s *State) Records(e *Entity, after string, limit int) []Record {
	return e.store.(store).page(s, after, limit)
}

// RecordsOf is [State.Records] for those that are an account, or name it.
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

// Put creates a record or changes its settings. What the state counts in the record stays,
// and so do its secrets unless they are given.
type Put struct {
	Record Record // of an [Entity]
	// Only are the numbers of the settings that change, in a record that has to be there.
	// Empty: all of them.
	Only []uint16
}

// maxSettings bounds the settings of one record.
const maxSettings = 1024

// Patch returns the command that changes some settings, at least one, of a record, and
// leaves the others as they are when it is applied.
func Patch(about Subject, settings schema.Fields) *Put {
	b := &Put{Record: about.blank()}
	fields := schema.Of(b.Record)
	for _, f := range settings {
		fields.Numbered(f.Number).Take(f)
		b.Only = append(b.Only, f.Number)
	}
	return b
}

// changes reports whether the command gives one of its settings to the record.
func (b *Put) changes(f *schema.Field) bool {
	if len(b.Only) > 0 {
		return slices.Contains(b.Only, f.Number)
	}
	return !f.Secret || f.IsSet()
}

// Delete removes a record that no other one names. Live calls go on with what they have
// copied from it.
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
