package rates

import (
	"fmt"
	"strconv"

	"tandem/billing"
	"tandem/chaos/plant"
	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/schema"
	"tandem/fsm/table"
)

const maxPending = 8 // scheduled versions per rate table

// RateTable is a named set of rates. The rates themselves are stored in its versions.
type RateTable struct {
	ID       string
	Currency string
	Rounding billing.Rounding
	Calendar string // defines periods and time zone; empty means TIME_ZONE
	Split    bool   // change the price mid-call when the call crosses into another period
	Reseller string // reseller that may change the rates
	Layout   string // import profile for the rate decks of this table; opaque to Apply

	PricedCaller PricedCaller
	Jurisdiction JurisdictionBasis
	NoticeDays   uint16 // days of notice that a price increase needs

	// The state machine maintains the following fields. An fsm.Put does not change them.
	Active   uint64    // active version; 0 if there is none yet
	Rows     uint32    // row count of the active version
	Previous uint64    // previous version, kept for a one-step rollback
	Since    core.Time // when Active replaced Previous; 0 after a rollback, which applies retroactively
	Pending  []PendingRates
	Changed  uint64 // log index of the last change to its rates
	Notice   Notice

	LockGroups    Groups // the origin groups of the locks that were set by hand
	LocksByCaller bool   // one of these locks has had a class
}

// PricedCaller says which header a carrier takes the caller from when it charges by origin.
type PricedCaller uint8

// The values of PricedCaller.
const (
	AssertedCaller PricedCaller = iota // P-Asserted-Identity if the carrier receives it, and otherwise From
	FromCaller
)

// JurisdictionBasis says which number determines the state of a ported callee.
type JurisdictionBasis uint8

// The values of JurisdictionBasis.
const (
	ByRoutingNumber JurisdictionBasis = iota
	ByDialledNumber
)

// PendingRates is a rate table version that is scheduled to take effect automatically at From.
type PendingRates struct {
	Version uint64
	From    core.Time
}

// Fields implements [core.Encodable].
func (p *PendingRates) Fields(c *wire.Codec) {
	c.Uint(&p.Version)
	wire.Int(c, &p.From)
	c.Extra().End()
}

// RateTableEntity describes the rate table as an entity.
var RateTableEntity = core.Entity{
	Kind: core.SubjectRateTable, Path: "/rate-tables", Key: "id",
	Help: "A rate table holds the prices of calls by prefix. Fill it by importing a rate deck",
	New:  func(id string) core.Record { return &RateTable{ID: id} },
}

// Subject implements [core.Record].
func (t *RateTable) Subject() core.Subject {
	return core.Subject{Kind: core.SubjectRateTable, ID: t.ID}
}

// Describe implements [core.Record].
func (t *RateTable) Describe(d *schema.Description) {
	d.Group("pricing rules")
	schema.Add(d, 1, "currency", &t.Currency, core.CurrencyCode,
		"The ISO 4217 currency of all rates in the table").
		Label("Rate currency").Example("USD").Required()
	schema.Add(d, 2, "rounding", &t.Rounding, feeRounding,
		"How this table rounds talk time and fees. For example, 50/4/up means that a partial second of at least "+
			"50 ms is billed as a full second, that fees have 4 decimals, and that fees are rounded up").
		Label("Rounding rules").Example("50/4/up").Default("the system's billing parameters")
	schema.Add(d, 3, "calendar", &t.Calendar, core.CalendarRef,
		"The calendar that supplies the time zone and named periods, such as peak and off-peak").
		Label("Calendar for periods").Default("the system time zone, no named periods").Basic()
	schema.Add(d, 4, "split", &t.Split, schema.Bool,
		"If a call spans several periods, such as peak and off-peak, charge each part at the rate of its period. "+
			"Otherwise, the rate at the start applies to the whole call").
		Label("Split calls across periods")
	schema.Add(d, 10, "reseller", &t.Reseller, core.AccountRef,
		"The reseller that may edit this table and assign it to its customers").
		Label("Owned by reseller").Naming("reseller")
	d.Group("rate deck import")
	schema.Add(d, 20, "deck", &t.Layout, deckLayout,
		"The import profile, in JSON. It stores how to read the columns and notes of this table's rate decks, and each import updates it").
		Label("Import profile").Example(`{"increments":"60/60"}`)
	d.Group("prices by caller")
	schema.Add(d, 200, "priced_caller", &t.PricedCaller, pricedCaller,
		"In a carrier's rate table: the header from which the carrier reads the caller when it charges by origin or "+
			"jurisdiction. The value \"pai\" uses P-Asserted-Identity if we send that header, and otherwise From").
		Label("Carrier reads caller from").Default("pai")
	schema.Add(d, 201, "jurisdiction", &t.Jurisdiction, jurisdictionBasis,
		"Which number decides the US state of a ported callee: its routing number (LRN) or the dialled number").
		Label("Jurisdiction follows").Default("lrn")
	d.Group("rate notices")
	schema.Add(d, 270, "notice_days", &t.NoticeDays, noticeDays,
		"Reject any change of rates that would make a call more expensive within this many days. Decreases can still take effect at once").
		Label("Notice period for increases").Example("7").Default("no notice period").Basic()
}

// Fields implements [core.Encodable].
func (t *RateTable) Fields(c *wire.Codec) {
	core.WireName(c, &t.ID)
	schema.Wire(c, t)
	c.Uint(&t.Active)
	c.U32(&t.Rows)
	c.Uint(&t.Previous)
	wire.Slice(c, &t.Pending, maxPending, core.WireEach)
	c.Uint(&t.Changed)
	x := c.Extra()
	wire.Add(&x, 1, &t.Since, wire.Int)
	wire.Add(&x, 70, &t.Notice, core.WireEach)
	wire.AddSlice(&x, 290, (*[]Group)(&t.LockGroups), MaxGroups, core.WireEach)
	wire.Add(&x, 291, &t.LocksByCaller, (*wire.Codec).Bool)
	x.End()
}

var (
	noticeDays        = schema.Integer[uint16]("days", 0, 365)
	deckLayout        = schema.Opaque("DeckLayout", core.MaxDetail)
	feeRounding       = schema.Object("Rounding", "/", 3, describeRounding).Checked(validRounding)
	pricedCaller      = schema.Enum[PricedCaller]("pai", "from").Captioned("P-Asserted-Identity, or else From", "From")
	jurisdictionBasis = schema.Enum[JurisdictionBasis]("lrn", "dialled").Captioned("The routing number (LRN)", "The dialled number")
	roundingThreshold = schema.Integer[uint16]("ms", 0, 999)
	roundingMode      = schema.Enum[billing.RoundingMode]("half-up", "up", "down", "half-even")
	// billing.Rounding stores the number of decimals to drop, but users specify the number of decimals to keep.
	keptDecimals = schema.Scalar(schema.Shape{Kind: schema.KindInteger, Title: "uint8", Max: 6}, (*wire.Codec).U8,
		func(drop uint8) string { return strconv.Itoa(billing.Rounding{Drop: drop}.Decimals()) },
		func(text string) (uint8, error) {
			n, err := strconv.ParseInt(text, 10, 8)
			r, bad := billing.NewRounding(0, n, billing.HalfUp)
			if err != nil || bad != nil {
				return 0, fmt.Errorf("%q must be a number from 0 to 6", text)
			}
			return r.Drop, nil
		})
)

func validRounding(r billing.Rounding) error { return billing.Rate{Rounding: r}.Validate() }

func describeRounding(r *billing.Rounding, d *schema.Description) {
	schema.Add(d, 1, "threshold_ms", &r.ThresholdMillis, roundingThreshold,
		"Round a partial second up to a full second if it has at least this many milliseconds. Enter 1 to bill "+
			"every started second").
		Label("Round-up threshold").Default("50")
	schema.Add(d, 2, "decimals", &r.Drop, keptDecimals,
		"Fees are rounded to this many decimal places").
		Label("Decimals of fees").Required()
	schema.Add(d, 3, "mode", &r.Mode, roundingMode,
		"The direction in which fees are rounded").
		Label("Rounding mode").Required()
	schema.Add(d, 4, "unit", &r.Unit, core.MoneyAmount,
		"Round fees to a multiple of this amount, instead of to a number of decimal places").
		Label("Fee unit").Example("0.05")
}

func (s *State) admitRateTable(_ *core.Tx, t, old *RateTable) core.Outcome {
	if old == nil {
		return core.Outcome{}
	}
	if old.Currency != t.Currency {
		if user := s.env.FirstReferrer(t.Subject(), nil); user != "" {
			return core.Reject(core.Conflict, fmt.Sprintf("rate table %q is used by %s, so its currency cannot be changed", t.ID, user))
		}
	}
	if old.Reseller != t.Reseller {
		if user := s.resellers.OutsideReferrer(t); user != "" {
			return core.Reject(core.Conflict, fmt.Sprintf("rate table %q is used by %s, which does not belong to reseller %q", t.ID, user, t.Reseller))
		}
	}
	priced := old.Active != 0 || len(old.Pending) > 0
	if k := s.calendars.Get(old.Calendar); priced && old.Calendar != t.Calendar && k != nil && len(k.Periods) > 0 {
		return core.Reject(core.Conflict, fmt.Sprintf("the calendar of rate table %q cannot be changed, because its "+
			"prices may refer to the periods of calendar %q", t.ID, old.Calendar))
	}
	if old.Calendar != t.Calendar && !plant.On(plant.StaleImport) {
		s.dropUnfinished(old, 0) // unfinished imports were validated against the old calendar
	}
	return core.Outcome{}
}

func (s *State) releaseRateTable(_ *core.Tx, t *RateTable) core.Outcome {
	for _, v := range s.versionsOf(t.ID) {
		s.dropVersion(v)
	}
	s.dropLocks(t)
	return core.Outcome{}
}

// RowsOwnedBy counts the rate table rows that belong to certain resellers, in all versions of their tables. The filter
// function receives the ID of each table's owner and returns true if the table should be counted.
func (s *State) RowsOwnedBy(match func(reseller string) bool) (rows int) {
	s.versions.Each(func(k core.VersionKey, v *rateVersion) {
		if match(s.tables.Get(k.Table).Reseller) {
			rows += int(v.Rows)
		}
	})
	return rows
}

// CountRows returns the number of rows in all versions of all tables.
func (s *State) CountRows() int { return s.ix.rateRows }

// RateTable returns a rate table's settings.
func (s *State) RateTable(id string) (RateTable, bool) { return table.Copy(s.tables, id) }

// RateTables returns up to limit rate tables whose IDs sort after the given ID, in ID order.
func (s *State) RateTables(after string, limit int) []RateTable {
	return table.Page(s.tables, after, limit)
}

// LookupRate returns the row of a rate table that applies to a call at the given time, and the version that contains
// the row. If a surcharge applies, the row includes it. ok is false if there is no such table or row. Unlike
// [State.PriceAt], it also returns a locked row, and it is safe for concurrent readers.
func (s *State) LookupRate(table string, q Query, at core.Time) (row RateRow, version uint64, ok bool) {
	var l lookup
	if !s.Reader(s.env).begin(&l, table, &q, at) {
		return RateRow{}, 0, false
	}
	var price, surcharge match
	if l.find(&price, &surcharge); price.row == nil {
		return RateRow{}, l.index.key.Version, false
	}
	var r billing.Rate
	l.terms(&r, &price, &surcharge)
	price.row.unpack(&row, price.rows.texts)
	row.Class, row.Price, row.ConnectFee, row.Sections = r.Class, r.Price, r.ConnectFee, r.Sections
	row.First, row.Next = uint16(r.First), uint16(r.Next)
	return row, l.index.key.Version, true
}

// FindRateTable returns the stored rate table, or nil. The caller must not change the table or keep the pointer after
// the current log entry has been applied.
func (s *State) FindRateTable(id string) *RateTable { return s.tables.Get(id) }
