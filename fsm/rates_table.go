package fsm

import (
	"fmt"
	"strconv"

	"tandem/billing"
	"tandem/chaos/plant"
	"tandem/cluster/wire"
	"tandem/fsm/schema"
)

// RateTable is a named set of rates. The rates themselves are stored in its versions.
type RateTable struct {
	ID       string
	Currency string
	Rounding billing.Rounding
	Calendar string // defines periods and time zone; empty means TIME_ZONE
	Split    bool   // charge each part of a call by its own period, not by the call's start
	Agent    string // reseller that may change the rates
	Layout   string // how to parse rate decks for this table; opaque to Apply

	// The state machine maintains the following fields. A [Put] does not change them.
	Active   uint64 // active version; 0 if there is none yet
	Rows     uint32 // row count of the active version
	Previous uint64 // previous version, kept for a one-step rollback
	Since    Time   // when Active replaced Previous; 0 after a rollback, which is retroactive
	Pending  []PendingRates
	Changed  uint64 // log index of the last change to its rates
}

// PendingRates is a rate table version that is scheduled to take effect automatically at From.
type PendingRates struct {
	Version uint64
	From    Time
}

var rateTableEntity = Entity{
	Kind: SubjectRateTable, Name: "rate table", Path: "/rate-tables", Key: "id",
	Help:  "A price list; its rates are imported",
	store: storeOf(maxRateTables, validName, func(s *State) table[string, RateTable] { return s.prices }),
}

// Subject implements [Record].
func (t *RateTable) Subject() Subject { return Subject{SubjectRateTable, t.ID} }

func (t *RateTable) key() *string { return &t.ID }

// Describe implements [Record].
func (t *RateTable) Describe(d *schema.Description) {
	d.Group("prices")
	schema.Add(d, 1, "currency", &t.Currency, currencyCode, "Currency of its prices (ISO 4217), such as USD").Required()
	schema.Add(d, 2, "rounding", &t.Rounding, feeRounding, "How durations and fees are rounded").Default("as the system's parameters say")
	schema.Add(d, 3, "calendar", &t.Calendar, calendarRef, "Calendar that names periods and has the time zone").Common().Default("TIME_ZONE, no names")
	schema.Add(d, 4, "split", &t.Split, schema.Bool, "Calls that go on into other hours are charged by parts, not by their start")
	schema.Add(d, 10, "agent", &t.Agent, accountRef, "The reseller that sets its prices, for its customers").Default("none")
	d.Group("import")
	schema.Add(d, 20, "deck", &t.Layout, deckLayout, "How its files are read, where they do not say it themselves")
}

func (t *RateTable) fields(c *wire.Codec) {
	name(c, &t.ID)
	schema.Wire(c, t)
	c.Uint(&t.Active)
	c.U32(&t.Rows)
	c.Uint(&t.Previous)
	wire.Slice(c, &t.Pending, maxPending, each)
	c.Uint(&t.Changed)
	x := c.Extra()
	wire.Add(&x, 1, &t.Since, wire.Int)
	x.End()
}

var (
	deckLayout        = schema.Opaque("DeckLayout", maxDetail)
	feeRounding       = schema.Object("Rounding", "/", 3, describeRounding).Checked(func(r billing.Rounding) error { return billing.Rate{Rounding: r}.Validate() })
	roundingThreshold = schema.Integer[uint16]("ms", 0, 999)
	roundingMode      = schema.Enum[billing.RoundingMode]("half-up", "up", "down", "half-even")
	// billing.Rounding stores the number of decimals to drop, but users specify the number of decimals to keep.
	keptDecimals = schema.Scalar(schema.Shape{Kind: schema.KindInteger, Title: "uint8", Max: 6}, (*wire.Codec).U8,
		func(drop uint8) string { return strconv.Itoa(billing.Rounding{Drop: drop}.Decimals()) },
		func(text string) (uint8, error) {
			n, err := strconv.ParseInt(text, 10, 8)
			r, bad := billing.NewRounding(0, n, billing.HalfUp)
			if err != nil || bad != nil {
				return 0, fmt.Errorf("%q: want 0 to 6", text)
			}
			return r.Drop, nil
		})
)

func describeRounding(r *billing.Rounding, d *schema.Description) {
	schema.Add(d, 1, "threshold_ms", &r.ThresholdMillis, roundingThreshold, "Fraction of a second from which a duration is rounded up; 1 bills every started second").Default("50")
	schema.Add(d, 2, "decimals", &r.Drop, keptDecimals, "Decimals of fees").Required()
	schema.Add(d, 3, "mode", &r.Mode, roundingMode, "What becomes of further decimals").Required()
}

func (t *RateTable) admit(s *State, old *RateTable) Result {
	if old == nil {
		return Result{}
	}
	if old.Currency != t.Currency {
		if user := s.ix.referrers.first(t.Subject(), nil); user != "" {
			return refuse(Conflict, fmt.Sprintf("rate table %q is used by %s: its currency stays", t.ID, user))
		}
	}
	if user := s.outsider(t); user != "" {
		return refuse(Conflict, fmt.Sprintf("rate table %q is used by %s, which is not below agent %q", t.ID, user, t.Agent))
	}
	priced := old.Active != 0 || len(old.Pending) > 0
	if k := s.calendars.get(old.Calendar); priced && old.Calendar != t.Calendar && k != nil && len(k.Periods) > 0 {
		return refuse(Conflict, fmt.Sprintf("rate table %q may have prices by the periods of calendar %q: it stays", t.ID, old.Calendar))
	}
	if old.Calendar != t.Calendar && !plant.On(plant.StaleImport) {
		s.dropUnfinished(old, 0) // their periods were checked against the old calendar
	}
	return Result{}
}

func (t *RateTable) release(s *State) Result {
	for _, v := range s.versionsOf(t.ID) {
		s.dropVersion(v)
	}
	return Result{}
}
