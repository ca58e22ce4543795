package export

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"tandem/cluster/wire"
	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/cards"
	"tandem/fsm/core"
	"tandem/fsm/history"
	"tandem/fsm/invoices"
	"tandem/fsm/ledger"
	"tandem/fsm/schema"
	"tandem/fsm/table"
)

// Files that were written by hand have no counters and no house accounts. Their lines are therefore not stored as
// they are, but turned into the commands that an operator would send, which also validate them.

// byHand lists the kinds that can be written by hand, in the order in which they are applied.
var byHand = []table.Kind{
	recordParameter, core.RecordRateTable, core.RecordLetterhead, core.RecordAccount, core.RecordCardBatch, core.RecordCard,
	core.RecordInvoice, core.RecordInvoiceSeries,
}

// importer names the import in the audit trail and in the ledger.
const importer = "import"

// addDefaults adds the records of a new cluster.
func (r *reader) addDefaults() error {
	var image bytes.Buffer
	_, err := fsm.New(fsm.Config{}).Snapshot().WriteTo(&image)
	for rest := image.Bytes(); err == nil && len(rest) > 0; {
		var f wire.Frame
		if f, rest, err = wire.ReadFrame(rest, table.FrameVersion); err == nil && r.kinds[table.Kind(f.Kind)] != nil {
			k := r.kinds[table.Kind(f.Kind)]
			err = cmp.Or(k.load(f.Payload), r.keep(k))
		}
	}
	return err
}

// handApplier applies the lines of hand-written files to a state.
type handApplier struct {
	*reader
	state    *fsm.State
	batches  map[string][]cards.Card
	pins     map[core.Hash]int // the line of each PIN
	invoices []invoiceLine
}

type invoiceLine struct {
	invoices.Document
	line int
}

func (r *reader) applyByHand(state *fsm.State) error {
	h := &handApplier{reader: r, state: state, batches: map[string][]cards.Card{}, pins: map[core.Hash]int{}}
	for _, number := range byHand {
		k := r.kinds[number]
		err := r.lines(k.file(), func(line []byte) error {
			if err := k.get(&r.decoder, line); err != nil {
				return err
			}
			if _, err := k.payload(); err != nil {
				return fmt.Errorf("a value is too long or out of range: %w", err)
			}
			return h.record(k)
		})
		switch {
		case err != nil:
		case number == core.RecordCard:
			err = h.sellCards(k)
		case number == core.RecordInvoice:
			err = h.carryInvoices(k)
		}
		if err != nil {
			return err
		}
	}
	if age := core.DayOf(state.At()) - r.firstDay; r.historyInLines() && int64(age) >= int64(state.Params().CDRDays) {
		return fmt.Errorf("%s has CDRs that are %d days old, and the cluster would delete them: leave them out, or raise CDR_DAYS_KEPT in parameters.jsonl",
			linesFile(history.CDRs), age)
	}
	return nil
}

func (h *handApplier) record(k *kind) error {
	switch v := k.value.(type) {
	case *cards.Card:
		return h.card(v)
	case *invoices.Document:
		h.invoices = append(h.invoices, invoiceLine{*v, h.line})
		return nil
	case core.Record:
		return h.object(k, v)
	}
	key := reflect.ValueOf(k.key).Elem()
	if k.Kind == recordParameter {
		return h.apply(fsm.Anyway, &core.SetParameter{Name: key.String(), Value: k.record().FieldByName("Value").String()})
	}
	return h.series(key.FieldByName("Reseller").String(), key.FieldByName("Prefix").String(), k.record().FieldByName("Last").Uint())
}

// series continues a series of numbers. It rejects a series that no document would use, because the seller's next
// invoice would then start again from 1.
func (h *handApplier) series(reseller, prefix string, last uint64) error {
	customer, today := &ledger.Account{Reseller: reseller}, core.DayOf(h.state.At())
	var used []string
	for _, day := range []int32{today, today - int32(core.DateOf(today).YearDay())} { // this year and last year
		used = append(used, h.state.Invoices.PrefixFor(customer, false, day), h.state.Invoices.PrefixFor(customer, true, day))
	}
	if !slices.Contains(used, prefix) {
		return at("key.prefix", fmt.Errorf("the seller's letterhead gives the prefixes %q and %q, not %q: set its invoice_prefix or credit_prefix in %s",
			used[0], used[1], prefix, h.kinds[core.RecordLetterhead].file()))
	}
	next := fmt.Sprintf("%s%06d", strings.TrimPrefix(reseller+"."+prefix, "."), last+1)
	if err := h.apply(fsm.Anyway, &invoices.SetNumbers{Next: []string{next}}); err != nil {
		return err
	}
	if !slices.Contains(h.state.Invoices.NextNumbers(), next) {
		return at("last", errors.New("must be at least 1, and not lower than the number of an invoice in invoices.jsonl"))
	}
	return nil
}

// apply applies a command as an operator's change.
func (h *handApplier) apply(condition fsm.Precondition, do core.Body) error {
	encoded, err := fsm.AppendBody(nil, "", do)
	if err != nil {
		return err
	}
	change := &fsm.Change{By: access.Author{Name: importer}, If: condition, Do: encoded}
	applied := h.state.Apply(h.state.Index()+1, fsm.Entry{At: h.state.At(), Commands: []core.Command{{Body: change}}})
	if result := applied.Results[0]; result.Code != core.OK {
		return errors.New(cmp.Or(result.Detail, result.Code.String()))
	}
	h.booked = append(h.booked, fsm.Applied{Index: applied.Index, CDRs: applied.CDRs, Transfers: applied.Transfers, Changes: applied.Changes})
	return nil
}

// object creates an object, and books the balance of an account as its opening balance.
func (h *handApplier) object(k *kind, r core.Record) error {
	about := r.Subject()
	put := fsm.Patch(about, k.settings.Where((*schema.Field).IsSet))
	put.Only = nil
	opening := &ledger.TopUp{Account: about.ID, Type: ledger.PaymentOpening, Memo: "opening balance", Actor: importer}
	if a, ok := r.(*ledger.Account); ok {
		opening.Amount, a.Balance.Funds = a.Balance.Funds, 0
	}
	if !bytes.Equal(core.Encode(nil, r.(core.Encodable)), core.Encode(nil, put.Record.(core.Encodable))) {
		return at(stateMember, errors.New("only the balance.funds of an account can be written by hand"))
	}
	if a, ok := put.Record.(*ledger.Account); ok && a.TimeZone != "" {
		zone, err := h.Zone(a.TimeZone, h.Now)
		if err != nil {
			return at("time_zone", fmt.Errorf("%.64q is not a time zone such as Europe/Berlin", a.TimeZone))
		}
		a.TimeZone = zone.String()
	}
	if err := h.apply(fsm.IfNew, put); err != nil || opening.Amount == 0 {
		return err
	}
	if err := h.apply(fsm.Anyway, opening); err != nil {
		return at("state.balance.funds", fmt.Errorf("%w (a customer with a debt needs credit or allow_debt)", err))
	}
	return nil
}

func (h *handApplier) card(c *cards.Card) error {
	serial := uint32(len(h.batches[c.Batch]) + 1)
	switch {
	case h.state.Record(core.Subject{Kind: core.SubjectCardBatch, ID: c.Batch}) == nil:
		return at("batch", fmt.Errorf("card batch %q not found", c.Batch))
	case c.PIN == core.Hash{}:
		return at("pin", schema.ErrMissing)
	case h.pins[c.PIN] != 0:
		return at("pin", fmt.Errorf("line %d has the same PIN", h.pins[c.PIN]))
	case c.Serial != 0 && c.Serial != serial:
		return at("serial", fmt.Errorf("must be %d, because the cards of a batch are numbered from 1 without gaps", serial))
	case serial > cards.MaxBatchSize:
		return at("batch", fmt.Errorf("a batch can have at most %d cards", cards.MaxBatchSize))
	case c.Status > cards.Active:
		return at("status", errors.New("must be active or inactive: leave out the cards that cannot be used any more"))
	case *c != cards.Card{Batch: c.Batch, Serial: c.Serial, PIN: c.PIN, Status: c.Status, Sold: c.Sold}:
		return errors.New("only batch, serial, pin, status and sold can be written by hand")
	}
	h.batches[c.Batch], h.pins[c.PIN] = append(h.batches[c.Batch], *c), h.line
	return nil
}

// sellCards generates the cards of each batch, activates the sold cards, and locks those of them that are inactive.
func (h *handApplier) sellCards(k *kind) error {
	for _, batch := range slices.Sorted(maps.Keys(h.batches)) {
		all, generate := h.batches[batch], &cards.Generate{Batch: batch}
		for _, c := range all {
			generate.PINs = append(generate.PINs, c.PIN)
		}
		err := h.apply(fsm.Anyway, generate)
		for first, end := 0, 0; first < len(all) && err == nil; first = end {
			c := all[first]
			for end < len(all) && all[end].Status == c.Status && all[end].Sold == c.Sold {
				end++
			}
			set := cards.SetStatus{Batch: batch, First: uint32(first + 1), Last: uint32(end), Status: cards.Active}
			if c.Sold || c.Status == cards.Active {
				err = h.apply(fsm.Anyway, &set)
			}
			if set.Status = c.Status; err == nil && c.Sold && c.Status == cards.Inactive {
				err = h.apply(fsm.Anyway, &set)
			}
		}
		if err != nil {
			return fmt.Errorf("%s: batch %q: %w", k.file(), batch, err)
		}
	}
	return nil
}

// carryInvoices stores the open invoices in the order of their numbers.
func (h *handApplier) carryInvoices(k *kind) error {
	slices.SortStableFunc(h.invoices, func(a, b invoiceLine) int {
		return cmp.Or(cmp.Compare(len(a.Number), len(b.Number)), strings.Compare(a.Number, b.Number))
	})
	for i := range h.invoices {
		if o := h.state.CarryInvoice(&h.invoices[i].Document); o.Code != core.OK {
			return lineError(k.file(), h.invoices[i].line, errors.New(o.Detail))
		}
	}
	return nil
}
