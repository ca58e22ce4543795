package fsm

import (
	"slices"

	"tandem/cluster/wire"
	"tandem/fsm/access"
	"tandem/fsm/alarms"
	"tandem/fsm/cards"
	"tandem/fsm/certificates"
	"tandem/fsm/checkout"
	"tandem/fsm/core"
	"tandem/fsm/dids"
	"tandem/fsm/directory"
	"tandem/fsm/exports"
	"tandem/fsm/fonts"
	"tandem/fsm/fraud"
	"tandem/fsm/headers"
	"tandem/fsm/ivr"
	"tandem/fsm/ledger"
	"tandem/fsm/lists"
	"tandem/fsm/menu"
	"tandem/fsm/rates"
	"tandem/fsm/schema"
	"tandem/fsm/sounds"
	"tandem/fsm/stir"
)

// entities lists all types of configuration record. Where possible, a type comes after the types that it refers to.
var entities = []core.Entity{
	lists.NumberTableEntity,
	lists.AreaEntity,
	lists.NumberGroupEntity,
	lists.NumberListEntity,
	stir.SigningKeyEntity,
	stir.TrustListEntity,
	rates.CalendarEntity,
	alarms.ChannelEntity,
	alarms.AlarmRuleEntity,
	rates.RateTableEntity,
	ledger.AccountEntity,
	rates.ExchangeRateEntity,
	fraud.FraudRuleEntity,
	lists.NetworkListEntity,
	directory.GatewayGroupEntity,
	directory.TimeRuleEntity,
	headers.RuleEntity,
	directory.RoutingGatewayEntity,
	directory.MappingGatewayEntity,
	directory.LookupEntity,
	directory.DomainEntity,
	directory.PhoneEntity,
	ledger.PackageEntity,
	ledger.SubscriptionEntity,
	exports.SinkEntity,
	certificates.Entity,
	checkout.ProviderEntity,
	access.TokenEntity,
	sounds.Entity,
	fonts.Entity,
	menu.Entity,
	ivr.AccessNumberEntity,
	dids.Entity,
	cards.BatchEntity,
	cards.BoundNumberEntity,
	access.RoleEntity,
	access.IdentityProviderEntity,
	access.UserEntity,
	exports.LetterheadEntity,
	exports.ReportScheduleEntity,
}

// Entities returns the record types that have a collection in the API. Records can be created in this order without
// referring to a missing record.
func Entities() []core.Entity {
	return slices.DeleteFunc(slices.Clone(entities), func(e core.Entity) bool { return e.Path == "" })
}

// EntityOf returns the description of the record type that k identifies, such as accounts. It returns nil if k does not
// identify such a type.
func EntityOf(k core.SubjectKind) *core.Entity {
	for i := range entities {
		if entities[i].Kind == k {
			return new(entities[i])
		}
	}
	return nil
}

// blankOf returns an empty record of the subject's type, or nil if the subject is not a record.
func blankOf(about core.Subject) core.Record {
	if about.Kind == core.SubjectParameter {
		return &core.SetParameter{Name: about.ID}
	}
	if e := EntityOf(about.Kind); e != nil {
		return e.New(about.ID)
	}
	return nil
}

// EntityNamed returns the entity with the given name, or nil if there is none.
func EntityNamed(name string) *core.Entity { return EntityOf(core.SubjectKindNamed(name)) }

// Record returns a copy of the record that the subject identifies, or nil if it does not exist.
func (s *State) Record(about core.Subject) core.Record { return s.env.Record(about) }

// Records returns copies of up to limit records of entity e whose IDs sort after the given ID, in ID order.
func (s *State) Records(e *core.Entity, after string, limit int) []core.Record {
	return s.env.Store(e.Kind).Page(after, limit)
}

// IDs returns up to limit IDs of the records of one entity that sort after the given ID, in order.
func (s *State) IDs(kind core.SubjectKind, after string, limit int) []string {
	return s.env.Store(kind).IDs(after, limit)
}

// VisitRecords calls visit for each of the given records that exists. It makes no copies, so the function must not change or
// keep the record.
func (s *State) VisitRecords(kind core.SubjectKind, ids []string, visit func(core.Record)) {
	s.env.Store(kind).Visit(ids, visit)
}

// Referrers returns the set of records whose settings refer to a record. The caller must not change the set, or use it
// after the current log entry.
func (s *State) Referrers(to core.Subject) map[core.Subject]struct{} { return s.env.ReferrersOf(to) }

// Try returns the record that a [Put] would store, or nil if its settings are invalid. It changes nothing.
func (s *State) Try(b *Put) core.Record {
	r, _ := s.env.Store(b.Record.Subject().Kind).Try((*core.Update)(b))
	return r
}

// EachRecord calls f for every record of one entity, in no particular order. The function must not change or keep the record.
func (s *State) EachRecord(kind core.SubjectKind, f func(core.Record)) { s.env.EachOf(kind, f) }

// AppendIDsOf appends the IDs of the records of one kind for which [State.BelongsTo] holds, in no particular order.
func (s *State) AppendIDsOf(ids []string, account string, kind core.SubjectKind) []string {
	if kind == core.SubjectDID {
		return append(ids, s.DIDs.Rented(account, "", dids.MaxDIDs)...)
	}
	switch a := s.Ledger.FindAccount(account); {
	case a == nil, a.Type == ledger.Carrier && kind == core.SubjectPhone: // do not search the million DIDs that may refer to a carrier
		return ids
	case kind == core.SubjectAccount:
		ids = append(ids, account)
	}
	for by := range s.env.ReferrersOf(core.Subject{Kind: core.SubjectAccount, ID: account}) {
		if by.Kind == kind {
			ids = append(ids, by.ID)
		}
	}
	return ids
}

// IDsOf is like [State.AppendIDsOf], but returns only the first IDs in order.
func (s *State) IDsOf(account string, kind core.SubjectKind, limit int) []string {
	ids := s.AppendIDsOf(nil, account, kind)
	slices.Sort(ids)
	return ids[:min(len(ids), limit)]
}

// BelongsTo reports whether a record refers to an account or is the account itself. A DID belongs only to its customer.
func (s *State) BelongsTo(account string, r core.Record) bool {
	if d, ok := r.(*dids.DID); ok {
		return d.Account == account
	}
	owner := core.Subject{Kind: core.SubjectAccount, ID: account}
	_, refers := s.env.ReferrersOf(owner)[r.Subject()]
	return refers || r.Subject() == owner
}

// RateTablesOf returns the IDs of the rate tables that an account or any of its gateways, phones and other records uses,
// sorted.
func (s *State) RateTablesOf(a *ledger.Account) []string {
	ids := []string{a.RateTable}
	for by := range s.env.ReferrersOf(a.Subject()) {
		if by.Kind == core.SubjectAccount {
			continue // a reseller's customer
		}
		if f := schema.Of(s.Record(by)).Named("rate_table"); f != nil {
			ids = append(ids, f.String())
		}
	}
	slices.Sort(ids)
	return slices.DeleteFunc(slices.Compact(ids), func(id string) bool { return id == "" })
}

// Put creates a record or changes its settings. It preserves the fields that the state machine maintains, and any
// secrets that the command does not provide.
type Put core.Update

// Kind returns [core.KindPut].
func (*Put) Kind() core.Kind { return core.KindPut }

// Fields implements [core.Encodable].
func (b *Put) Fields(c *wire.Codec) {
	var about core.Subject
	if b.Record != nil {
		about = b.Record.Subject()
	}
	if recordName(c, &about.Kind, &about.ID); c.Err() != nil {
		return
	}
	if c.Decoding() {
		b.Record = blankOf(about)
	}
	schema.Wire(c, b.Record)
	wire.Slice(c, &b.Only, core.MaxSettings, (*wire.Codec).U16)
	c.Extra().End()
}

func (s *State) put(b *Put) core.Outcome {
	kind := b.Record.Subject().Kind
	if o := s.Access.CheckRestrictionsApply(EntityOf(kind), (*core.Update)(b)); o.Code != core.OK {
		return o
	}
	if o := s.Directory.CheckReceiver(b.Record); o.Code != core.OK {
		return o
	}
	o := s.env.Store(kind).Put(s.tx, (*core.Update)(b))
	if o.Code == core.OK {
		s.DIDs.Changed(s.tx, kind)
	}
	return o
}

// Patch returns a command that changes only the given settings of a record. The other settings keep the values that
// they have when the command is applied. At least one setting must be given.
func Patch(about core.Subject, settings schema.Fields) *Put {
	b := &Put{Record: blankOf(about)}
	fields := schema.Of(b.Record)
	for _, f := range settings {
		fields.Numbered(f.Number).Take(f)
		b.Only = append(b.Only, f.Number)
	}
	return b
}

// Delete deletes a record, provided that no other record refers to it. Live calls continue with the settings that they
// have copied from it.
type Delete struct {
	Entity core.SubjectKind
	ID     string
}

// Kind returns [core.KindDelete].
func (*Delete) Kind() core.Kind { return core.KindDelete }

// Fields implements [core.Encodable].
func (b *Delete) Fields(c *wire.Codec) {
	recordName(c, &b.Entity, &b.ID)
	c.Extra().End()
}

func recordName(c *wire.Codec, kind *core.SubjectKind, id *string) {
	if wire.Enum(c, kind, core.SubjectKinds-1); EntityOf(*kind) == nil {
		c.Fail("%s is not an entity: %w", *kind, wire.ErrMalformed)
	}
	core.WireName(c, id)
}
