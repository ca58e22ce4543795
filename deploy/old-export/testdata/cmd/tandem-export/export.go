package main

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"tandem/fsm/cards"
	"tandem/fsm/checkout"
	"tandem/fsm/core"
	"tandem/fsm/invoices"
	"tandem/fsm/ledger"
	"tandem/fsm/lists"
	"tandem/fsm/rates"
	"tandem/fsm/table"
	"tandem/fsm/voicemail"
)

// recordParameter is the kind of the system parameters, which package core does not export.
const recordParameter = core.RecordWindow + 1

type exporter struct {
	*source
	money
	out        *writer
	incomplete bool // see the flag --allow-incomplete
	notes      []string
	done       map[table.Kind]bool // the tables that have been exported
}

func (x *exporter) note(format string, args ...any) {
	x.notes = append(x.notes, fmt.Sprintf(format, args...))
}

// lose refuses to go on with a loss of money or history, unless the operator has allowed it.
func (x *exporter) lose(loss, remedy string) error {
	if !x.incomplete {
		return fmt.Errorf("%s: %s, or accept the loss with --allow-incomplete", loss, remedy)
	}
	x.note("Incomplete: %s.", loss)
	return nil
}

func (x *exporter) export(ctx context.Context) error {
	if err := x.state.Check(); err != nil {
		return fmt.Errorf("the data is inconsistent: %w", err)
	}
	calls := x.state.Counts().Calls
	if calls > 0 {
		if err := x.lose(fmt.Sprintf("%d calls were in progress, and will never be charged", calls), "let the old cluster end them first"); err != nil {
			return err
		}
	}
	x.done = map[table.Kind]bool{}
	if err := x.convertMoney(); err != nil {
		return err
	}
	if err := x.history(ctx); err != nil {
		return err
	}
	x.entities()
	x.ledger()
	x.invoices()
	x.rates()
	x.others()
	if err := x.leaveOut(); err != nil {
		return err
	}
	h := &x.env.Head
	x.notes = slices.Compact(x.notes)
	return x.out.finish(object{
		"format": 1, "level": 1, "at": value(reflect.ValueOf(h.At)), "index": x.state.Index(), "calls_in_progress": calls,
		"source":   object{"cluster": x.head.ClusterID, "node": x.head.Node, "version": "508b8565", "generation": x.head.Generation},
		"warnings": x.notes,
		"hash_key": x.out.encrypt(string(h.HashKey[:])),
		"cluster":  fields(core.Header{CDRs: h.CDRs, Transfers: h.Transfers, Changes: h.Changes, Calls: h.Calls, Generations: h.Generations}),
	})
}

// table writes the records of a table, with their keys if keyed is set. The function convert may be nil. It changes the
// line of a record, and returns false to leave the record out.
func (x *exporter) table(kind table.Kind, name string, keyed bool, convert func(key, record any, line object) bool) {
	x.done[kind] = true
	x.out.write(name+".jsonl", func(add func(object)) {
		x.each(kind, func(key, record any) {
			line, isStruct := value(reflect.ValueOf(record)).(object)
			if !isStruct {
				line = object{"value": value(reflect.ValueOf(record))}
			}
			if keyed {
				line["key"] = value(reflect.ValueOf(key))
			}
			if convert == nil || convert(key, record, line) {
				add(line)
			}
		})
	})
}

func (x *exporter) ledger() {
	x.table(core.RecordHouse, "house_accounts", true, func(_, _ any, line object) bool {
		key := line["key"].(object)
		name := key["Name"].(string)
		key["Name"] = book(name)
		return !strings.HasPrefix(name, giftBook) && !strings.HasSuffix(name, ":arrears") // the accounts hold these amounts now
	})
	x.table(core.RecordPayment, "payments", false, func(_, record any, line object) bool {
		x.payment(record.(*ledger.Payment), line)
		return true
	})
	x.table(core.RecordOnlinePayment, "online_payments", false, func(_, record any, line object) bool {
		x.onlinePayment(record.(*checkout.Payment), line)
		return true
	})
	x.table(core.RecordPurchase, "purchases", false, func(_, _ any, line object) bool {
		balance, _ := line["Balance"].(object)
		drop(balance, "Reserved")
		return true
	})
	x.table(core.RecordCard, "cards", false, func(_, record any, line object) bool {
		c := record.(*cards.Card)
		line["PIN"], line["Sold"] = x.out.encrypt(string(c.PIN[:])), sold(c)
		return true
	})
}

func (x *exporter) invoices() {
	x.table(core.RecordInvoice, "invoices", false, func(_, record any, line object) bool {
		d := record.(*invoices.Document)
		line["Branch"] = x.branchOf(d.Account)
		for i, by := range d.Settlements {
			if by.By == invoices.ByPayment {
				line["Settlements"].([]any)[i].(object)["Reference"] = x.settledBy(by.Reference)
			}
		}
		return true
	})
	x.table(core.RecordInvoiceCustomer, "invoice_customers", true, func(key, _ any, line object) bool {
		line["Branch"] = x.branchOf(key.(string))
		return true
	})
	x.table(core.RecordInvoiceCharge, "invoice_charges", true, nil)
	x.table(core.RecordInvoiceSeries, "invoice_series", true, nil)
	x.table(core.RecordInvoiceMail, "invoice_mails", true, nil)
	x.table(core.RecordInvoiceZone, "invoice_zones", false, nil)
}

// rates writes the versions of rate tables that are active, scheduled or kept for a rollback.
func (x *exporter) rates() {
	kept := func(k core.VersionKey) bool { return x.state.Rates.FindRateTable(k.Table).Activated(k.Version) }
	locks := map[core.VersionKey]bool{} // later releases look for locked prefixes only in the versions that are marked
	rowsOf := func(k core.VersionKey, record any) []rates.RateRow {
		rows := unpack(private(record, "Rows").Addr().Interface().(*rates.PackedRates))
		for i := range rows {
			locks[k] = locks[k] || rows[i].Kind == rates.KindLocked
		}
		return rows
	}
	x.done[core.RecordRateChunk] = true
	x.out.write("rates.jsonl", func(add func(object)) {
		x.each(core.RecordRateChunk, func(key, record any) {
			if k := key.(core.ChunkKey).VersionKey; kept(k) {
				for _, row := range rowsOf(k, record) {
					line := fields(row)
					line["table"], line["version"] = k.Table, k.Version
					add(line)
				}
			}
		})
	})
	x.table(core.RecordRateChange, "rate_changes", true, func(key, record any, _ object) bool {
		k := reflect.ValueOf(key).FieldByName("VersionKey").Interface().(core.VersionKey)
		rowsOf(k, record)
		return kept(k)
	})
	x.table(core.RecordRateVersion, "rate_versions", true, func(key, _ any, line object) bool {
		k := key.(core.VersionKey)
		if !kept(k) {
			x.note("An unfinished import into rate table %q is left out.", k.Table)
		}
		line["Locks"] = locks[k]
		drop(line, "Chunks")
		return kept(k)
	})
}

func (x *exporter) others() {
	x.table(recordParameter, "parameters", true, nil)
	x.table(core.RecordRevision, "revisions", true, nil)
	x.table(core.RecordBlacklistEntry, "blacklist", false, nil)
	x.table(core.RecordIncident, "fraud_incidents", false, nil)
	x.table(core.RecordExternal, "external_charges", true, nil)
	x.table(core.RecordNumberChunk, "numbers", false, func(key, _ any, line object) bool {
		k := key.(core.ChunkKey)
		line["table"], line["version"] = k.Table, k.Version
		rename(line, "value", "packed")
		t := x.state.Record(core.Subject{Kind: core.SubjectNumberTable, ID: k.Table}).(*lists.NumberTable)
		return k.Version == t.Active.Version || k.Version == t.Previous.Version
	})
	x.table(core.RecordVoicemail, "voicemail", false, func(_, record any, line object) bool {
		m := record.(*voicemail.Message)
		var keys []string
		for _, key := range m.Keys {
			keys = append(keys, x.secret(voicemail.Owner(m.Call), key))
		}
		line["Keys"] = keys
		return true
	})
}

// leaveOut names the tables that no export contains. It fails if a table is neither exported nor listed here.
func (x *exporter) leaveOut() error {
	for _, kind := range []table.Kind{
		core.RecordDay, core.RecordAudited, // the import derives them from the history
		core.RecordMember, core.RecordAddress, core.RecordResult, core.RecordAdminKey, core.RecordBinding, core.RecordMeter,
		core.RecordCall, core.RecordEnded, core.RecordCallback, core.RecordUsedSignature,
		core.RecordWindow, core.RecordSketchPage, core.RecordActivity, core.RecordAttempts,
		core.RecordSymptom, core.RecordAlarm, core.RecordAlarmEvent, core.RecordDelivery, core.RecordAlarmTotals,
	} {
		x.done[kind] = true
	}
	for kind := range x.tables() {
		if !x.done[kind] {
			return fmt.Errorf("the exporter does not know the records of kind %d", kind)
		}
	}
	x.note("Left out: recordings, traces, statistics, alarms, registrations, console sessions, password reset links and idempotency keys.")
	x.note("Blocks and fraud incidents are kept, but the counters of fraud rules, wrong PINs and route quality start again.")
	x.note("Some rules have changed, such as the default of send_identity. Read \"tandem help upgrading\" from version 0.1.0 on.")
	return nil
}
