// Package invoices owns invoices and credit notes: the charges that wait for an invoice, the number series, the
// allocation of payments, reminders, and the locking of overdue accounts.
//
// The ledger reports every transfer and payment of a customer through [ledger.Invoices]. For each customer, this
// equation therefore holds after every command:
//
//	balance - arrears = unallocated payments - charges without an invoice - open amounts of invoices
//
// The package never reads CDRs and sends nothing. A node renders a [Document], mails it, and reports the result with
// [AdvanceMail].
package invoices

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/exports"
	"tandem/fsm/fonts"
	"tandem/fsm/ledger"
	"tandem/fsm/rates"
	"tandem/fsm/table"
)

// Limits on the size of the state. A document with a few lines takes about 1 kB of memory, and each further line about
// 100 bytes.
const (
	// At maxDocuments, or at maxDocumentsEach for one account, no document is issued until older ones are deleted. The
	// charges wait for a later invoice.
	maxDocuments     = 500_000
	maxDocumentsEach = 2000
	maxResold        = maxDocuments / 2 // of all resellers together, so that they cannot stop the operator's invoices
	// maxItemised limits the waiting and invoiced lines in the cluster, and maxItemisedEach limits the waiting lines of
	// one account. At either limit, new destinations and fees share the general line of their kind.
	maxItemised     = 3_000_000
	maxItemisedEach = 500
	// maxSeriesEach is the number of prefixes under which one seller can issue documents.
	maxSeriesEach = 200
	// maxZones is the number of time zones that accounts can use. The time zone database has about 600.
	maxZones = 1000
)

// State holds the documents, and the charges and payments that are on no document yet.
type State struct {
	env     *core.Env
	rates   *rates.State
	ledger  *ledger.State
	exports *exports.State
	fonts   *fonts.State

	customers table.Table[string, Customer]
	charges   table.Table[chargeKey, accrual]
	documents table.Table[uint64, Document]
	series    table.Table[seriesKey, series]
	mails     table.Table[uint64, Mail]
	zones     table.Table[string, core.Zone]

	ix indexes
}

// indexes are derived from the tables. They are not part of a snapshot, so they must not depend on the order in which
// the records were written.
type indexes struct {
	newest       uint64              // ID of the document that was issued last
	numbers      map[string]uint64   // document IDs by number
	byAccount    map[string][]uint64 // document IDs by account, in ascending order
	itemised     int                 // waiting and invoiced lines that have a label
	resold       int                 // documents that resellers have issued
	lineShares   core.Shares         // of itemised
	resoldShares core.Shares         // of resold
	failing      map[string]struct{} // customers whose scheduled invoice could not be issued
	visits       core.Schedule[string]
	settled      core.Schedule[uint64] // documents with no open amount, by their time of issue
}

// New returns an empty state and adds its tables to env.
func New(env *core.Env, rates *rates.State, ledger *ledger.State, exports *exports.State, fonts *fonts.State) *State {
	s := &State{env: env, rates: rates, ledger: ledger, exports: exports, fonts: fonts}
	s.customers = table.Add(&env.Tables, table.Shape[string, Customer]{
		Kind: core.RecordInvoiceCustomer, Value: (*Customer).Fields, Order: strings.Compare,
		Key: func(k *string, c *wire.Codec) { core.WireName(c, k) },
	})
	s.charges = table.Add(&env.Tables, table.Shape[chargeKey, accrual]{
		Kind: core.RecordInvoiceCharge, Key: (*chargeKey).Fields, Value: (*accrual).Fields, Order: chargeKey.compare, Paged: true,
	})
	s.documents = table.Add(&env.Tables, table.Shape[uint64, Document]{
		Kind: core.RecordInvoice, Key: core.WireSerial, Value: (*Document).Fields, Paged: true,
		Order: func(a, b uint64) int { return cmp.Compare(b, a) }, // lists show the newest document first
	})
	s.series = table.Add(&env.Tables, table.Shape[seriesKey, series]{
		Kind: core.RecordInvoiceSeries, Key: (*seriesKey).Fields, Value: (*series).Fields, Order: seriesKey.compare, Paged: true,
	})
	s.mails = table.Add(&env.Tables, table.Shape[uint64, Mail]{
		Kind: core.RecordInvoiceMail, Key: core.WireSerial, Value: (*Mail).Fields, Order: cmp.Compare[uint64], Paged: true,
	})
	s.zones = table.Add(&env.Tables, core.ByName(core.RecordInvoiceZone, (*core.Zone).Fields))
	return s
}

// Reindex builds the indexes from the tables. It must be called after the tables have been loaded.
func (s *State) Reindex(_ *core.Tx) {
	s.ix = indexes{
		numbers: map[string]uint64{}, byAccount: map[string][]uint64{}, failing: map[string]struct{}{},
		visits: core.NewSchedule(strings.Compare), settled: core.NewSchedule(cmp.Compare[uint64]),
	}
	s.series.Each(func(_ seriesKey, n *series) { s.ix.newest += n.Last })
	ids := s.documents.Keys()
	for i := range ids {
		s.ix.add(s.documents.Get(ids[len(ids)-1-i]))
	}
	s.customers.Each(func(id string, c *Customer) {
		s.ix.countLines(c.Branch, int(c.Itemised))
		if at := c.nextVisit(); at != 0 {
			s.ix.visits.Add(at, id)
		}
		if c.Error != "" {
			s.ix.failing[id] = struct{}{}
		}
	})
}

// count adds a document to the counters (n = 1) or subtracts it (n = -1).
func (x *indexes) count(d *Document, n int) {
	if x.countLines(d.Branch, n*d.itemised()); d.Reseller != "" {
		x.resold += n
		x.resoldShares.Add(d.Branch, n)
	}
}

func (x *indexes) countLines(branch string, n int) {
	x.itemised += n
	x.lineShares.Add(branch, n)
}

func (x *indexes) add(d *Document) {
	x.numbers[d.Number] = d.ID
	x.byAccount[d.Account] = append(x.byAccount[d.Account], d.ID)
	x.count(d, 1)
	if d.Open() == 0 {
		x.settled.Add(d.At, d.ID)
	}
}

// Verify checks the loaded records for faults that would make a command panic.
func (s *State) Verify() error {
	first := ""
	s.customers.Each(func(id string, c *Customer) {
		if s.ledger.FindAccount(id) == nil {
			first = core.MinNonEmpty(first, fmt.Sprintf("the invoice data of account %s has no account", id))
		}
		for _, open := range c.Open {
			if s.documents.Get(open) == nil {
				first = core.MinNonEmpty(first, fmt.Sprintf("open invoice %d of account %s does not exist", open, id))
			}
		}
	})
	s.documents.Each(func(id uint64, d *Document) {
		if d.ID != id || len(d.Credited) > 0 && len(d.Credited) != len(d.Totals) {
			first = core.MinNonEmpty(first, fmt.Sprintf("the stored data of invoice %d is invalid", id))
		}
	})
	s.mails.Each(func(id uint64, _ *Mail) {
		if s.documents.Get(id) == nil {
			first = core.MinNonEmpty(first, fmt.Sprintf("a mail waits for invoice %d, which does not exist", id))
		}
	})
	if first != "" {
		return errors.New(first)
	}
	return nil
}

// Bounds returns the usage of the limits on the size of the state.
func (s *State) Bounds() []core.Bound {
	return []core.Bound{
		{Name: "invoices", Used: s.documents.Len(), Most: maxDocuments},
		{Name: "itemised_invoice_lines", Used: s.ix.itemised, Most: maxItemised},
		{Name: "account_time_zones", Used: s.zones.Len(), Most: maxZones},
	}
}

// Command is a command of this package that operators send.
type Command interface {
	core.Body
	// Subject returns the customer account that the command is about, or the cluster.
	Subject() core.Subject
	apply(tx *core.Tx, s *State) core.Outcome
}

// Apply applies an operator's command. Result.Count is the ID of the document that it has issued or queued for mailing.
func (s *State) Apply(tx *core.Tx, b Command) core.Outcome { return b.apply(tx, s) }

func accountSubject(id string) core.Subject { return core.Subject{Kind: core.SubjectAccount, ID: id} }
