package fsm

import (
	"bytes"
	"cmp"
	"strings"

	"tandem/billing"
	"tandem/cluster/wire"
	"tandem/fsm/fraud"
	"tandem/fsm/numtable"
)

// recordKind identifies the type of a record in snapshots and in the state hash. Numbers are never reused.
type recordKind uint8

const (
	recordHeader recordKind = 1 + iota
	recordAccount
	recordHouse
	recordMapping
	recordRouting
	recordRateTable
	recordRateVersion
	recordRateChunk
	recordNumberList
	recordBlacklistEntry
	recordWindow
	recordParameter
	recordToken
	recordMember
	recordCall
	recordEnded
	recordResult
	recordAdminKey
	recordAddress
	recordDay
	recordPackage
	recordPurchase
	recordPhone
	recordBinding
	recordRateChange
	recordCalendar
	recordEnd // ends a snapshot, so that truncation can be detected
	recordAudited
	recordRevision
	recordNumberGroup
	recordMeter
	recordPayment
	recordGatewayGroup
	recordTimeRule
	recordExchangeRate
	recordFraudRule
	recordActivity
	recordIncident
	recordNetworkList
	recordUser
	recordSubscription
	recordExternal
	recordSound
	recordChannel
	recordAlarmRule
	recordSymptom
	recordAlarm
	recordAlarmEvent
	recordDelivery
	recordAlarmTotals
	recordNumberTable
	recordNumberChunk
	recordArea
	recordLookup
	recordSketchPage
	recordLetterhead
	recordReportSchedule
	recordSink
)

// build creates the tables. Snapshots contain the tables in this order.
func (s *State) build() {
	s.accounts = addTable(s, text(recordAccount, (*Account).fields))
	s.houses = addTable(s, shape[houseKey, billing.Balance]{
		kind: recordHouse, key: (*houseKey).fields,
		value: func(b *billing.Balance, c *wire.Codec) { balance(c, b) },
		order: func(a, b houseKey) int {
			return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.Currency, b.Currency))
		},
	})
	s.mappings = addTable(s, text(recordMapping, (*MappingGateway).fields))
	s.routings = addTable(s, text(recordRouting, (*RoutingGateway).fields))
	s.prices = addTable(s, text(recordRateTable, (*RateTable).fields))
	s.versions = addTable(s, shape[versionKey, rateVersion]{
		kind: recordRateVersion, key: (*versionKey).fields, value: (*rateVersion).fields, order: versionKey.compare,
	})
	s.chunks = addTable(s, shape[chunkKey, rateChunk]{
		kind: recordRateChunk, key: (*chunkKey).fields, value: (*rateChunk).fields, order: chunkKey.compare,
	})
	s.lists = addTable(s, text(recordNumberList, (*NumberList).fields))
	s.blacklist = addTable(s, shape[fraud.Key, BlacklistEntry]{
		kind: recordBlacklistEntry, key: numberKey, value: (*BlacklistEntry).fields, order: fraud.Key.Compare, paged: true,
	})
	s.windows = addTable(s, shape[fraud.Key, fraud.Window]{
		kind: recordWindow, key: numberKey, value: (*fraud.Window).Fields, order: fraud.Key.Compare,
	})
	s.params = addTable(s, text(recordParameter, (*parameter).fields))
	s.tokens = addTable(s, text(recordToken, (*Token).fields))
	s.sounds = addTable(s, text(recordSound, (*Sound).fields))
	s.members = addTable(s, shape[NodeID, Member]{
		kind: recordMember, value: (*Member).fields, order: cmp.Compare[NodeID],
		key: func(n *NodeID, c *wire.Codec) { node(c, n) },
	})
	s.calls = addTable(s, shape[CallID, Call]{
		kind: recordCall, key: (*CallID).fields, value: (*Call).fields, order: CallID.compare,
	})
	s.ended = addTable(s, shape[CallID, tombstone]{
		kind: recordEnded, key: (*CallID).fields, value: (*tombstone).fields, order: CallID.compare,
	})
	s.results = addTable(s, shape[resultKey, Result]{
		kind: recordResult, key: (*resultKey).fields, value: (*Result).fields,
		order: func(a, b resultKey) int { return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(a.Seq, b.Seq)) },
	})
	s.keys = addTable(s, shape[string, adminResult]{
		kind: recordAdminKey, value: (*adminResult).fields, order: strings.Compare,
		key: func(k *string, c *wire.Codec) { c.String(k, maxKey) },
	})
	s.addresses = addTable(s, text(recordAddress, (*Address).fields))
	s.days = addTable(s, shape[int32, Day]{
		kind: recordDay, value: (*Day).fields, order: cmp.Compare[int32],
		key: func(n *int32, c *wire.Codec) { i32(c, n) },
	})
	s.packages = addTable(s, text(recordPackage, (*Package).fields))
	s.purchases = addTable(s, shape[purchaseKey, Purchase]{
		kind: recordPurchase, key: (*purchaseKey).fields, value: (*Purchase).fields, order: purchaseKey.compare,
	})
	s.phones = addTable(s, shape[string, Phone]{
		kind: recordPhone, value: (*Phone).fields, order: strings.Compare, paged: true,
		key: func(k *string, c *wire.Codec) { digits(c, k) },
	})
	s.bindings = addTable(s, shape[bindingKey, Binding]{
		kind: recordBinding, key: (*bindingKey).fields, value: (*Binding).fields, order: bindingKey.compare,
	})
	s.changes = addTable(s, shape[changeKey, rateChange]{
		kind: recordRateChange, key: (*changeKey).fields, value: (*rateChange).fields, order: changeKey.compare,
	})
	s.calendars = addTable(s, text(recordCalendar, (*Calendar).fields))
	s.trail = addTable(s, shape[uint64, Audited]{
		kind: recordAudited, value: (*Audited).fields, order: cmp.Compare[uint64],
		key: func(n *uint64, c *wire.Codec) { c.Uint(n) },
	})
	s.revisions = addTable(s, shape[Subject, revision]{
		kind: recordRevision, key: (*Subject).fields, value: (*revision).fields, order: Subject.compare,
	})
	s.groups = addTable(s, text(recordNumberGroup, (*NumberGroup).fields))
	s.meters = addTable(s, shape[meterKey, meter]{kind: recordMeter, key: (*meterKey).fields, value: (*meter).fields, order: meterKey.compare})
	s.payments = addTable(s, shape[uint64, Payment]{
		kind: recordPayment, value: (*Payment).fields, order: cmp.Compare[uint64],
		key: func(n *uint64, c *wire.Codec) { c.Uint(n) },
	})
	s.users = addTable(s, text(recordUser, (*User).fields))
	s.subscriptions = addTable(s, text(recordSubscription, (*Subscription).fields))
	s.externals = addTable(s, shape[CallID, external]{kind: recordExternal, key: (*CallID).fields, value: (*external).fields, order: CallID.compare})
	s.buildRouting()
	s.buildAlarms()
	s.buildReports()
	s.sinks = addTable(s, text(recordSink, (*Sink).fields))
}

func (s *State) buildRouting() {
	s.gatewayGroups = addTable(s, text(recordGatewayGroup, (*GatewayGroup).fields))
	s.timeRules = addTable(s, text(recordTimeRule, (*TimeRule).fields))
	s.exchangeRates = addTable(s, text(recordExchangeRate, (*ExchangeRate).fields))
	s.fraudRules = addTable(s, text(recordFraudRule, (*FraudRule).fields))
	s.activities = addTable(s, shape[watchKey, fraud.Activity]{
		kind: recordActivity, key: (*watchKey).fields, value: (*fraud.Activity).Fields, order: watchKey.compare,
	})
	s.incidents = addTable(s, shape[watchKey, Incident]{
		kind: recordIncident, key: (*watchKey).fields, value: (*Incident).fields, order: watchKey.compare,
	})
	s.networkLists = addTable(s, text(recordNetworkList, (*NetworkList).fields))
	s.numberTables = addTable(s, text(recordNumberTable, (*NumberTable).fields))
	s.numberChunks = addTable(s, shape[chunkKey, numtable.Chunk]{
		kind: recordNumberChunk, key: (*chunkKey).fields, value: numberChunk, order: chunkKey.compare,
	})
	s.areas = addTable(s, text(recordArea, (*Area).fields))
	s.lookups = addTable(s, text(recordLookup, (*Lookup).fields))
	s.sketch = addTable(s, shape[uint32, fraud.SketchPage]{
		kind: recordSketchPage, value: (*fraud.SketchPage).Fields, order: cmp.Compare[uint32],
		key: func(n *uint32, c *wire.Codec) { c.U32(n) },
	})
}

// addTable creates a table and includes it in the state's hash and snapshots.
func addTable[K comparable, V any](s *State, of shape[K, V]) table[K, V] {
	t := newTable(of)
	s.tables = append(s.tables, t)
	return t
}

// text returns the shape of a table whose records are keyed by name.
func text[V any](kind recordKind, value func(*V, *wire.Codec)) shape[string, V] {
	return shape[string, V]{
		kind: kind, value: value, order: strings.Compare, paged: true,
		key: func(k *string, c *wire.Codec) { name(c, k) },
	}
}

func (id CallID) compare(o CallID) int { return bytes.Compare(id[:], o[:]) }

func (id *CallID) fields(c *wire.Codec) { c.Fixed(id[:]) }

func (h *header) fields(c *wire.Codec) {
	c.Fixed(h.HashKey[:])
	wire.Int(c, &h.At)
	c.U16(&h.Level)
	c.Uint(&h.CDRs)
	c.Uint(&h.Transfers)
	c.Fixed(h.Link[:])
	i32(c, &h.Horizon)
	c.Fixed(h.Forgotten[:])
	wire.Slice(c, &h.Generations, maxGenerations, func(c *wire.Codec, g *generation) { g.fields(c) })
	x := c.Extra()
	wire.AddSlice(&x, 1, &h.Removals, maxRemovals, each[Removal])
	wire.Add(&x, 2, &h.Changes, (*wire.Codec).Uint)
	wire.Add(&x, 3, &h.Calls, (*wire.Codec).Uint)
	x.End()
}

func (k *houseKey) fields(c *wire.Codec) {
	raw(c, &k.Name)
	name(c, &k.Currency)
}

func numberKey(k *fraud.Key, c *wire.Codec) {
	c.U8(&k.List)
	name(c, &k.Scope)
	name(c, &k.Account)
	digits(c, &k.Number)
}

func (k *resultKey) fields(c *wire.Codec) {
	node(c, &k.Node)
	c.Uint(&k.Seq)
}

func (p *parameter) fields(c *wire.Codec) {
	detail(c, &p.Value)
	c.Extra().End()
}

func (r *adminResult) fields(c *wire.Codec) {
	wire.Int(c, &r.At)
	c.Fixed(r.Body[:])
	r.Result.fields(c)
	c.Extra().End()
}

func (t *tombstone) fields(c *wire.Codec) {
	wire.Int(c, &t.At)
	wire.Enum(c, &t.Code, lastCode)
	c.Uint(&t.CDR)
	wire.Int(c, &t.Fee)
	t.Final.optional(c)
	wire.Optional(c, &t.Last, each)
	c.Bool(&t.Left)
	c.Extra().End()
}
