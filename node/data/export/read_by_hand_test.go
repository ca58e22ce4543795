package export

import (
	"encoding/binary"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"github.com/google/go-cmp/cmp"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/cards"
	"tandem/fsm/core"
	"tandem/fsm/invoices"
	"tandem/fsm/ledger"
)

// example returns the files that the manual shows.
func example(t *testing.T) map[string]string {
	files, page := map[string]string{}, must(os.ReadFile("../../../cmd/tandem/manual/export.md"))(t)
	for _, m := range regexp.MustCompile("`([a-z_/]+\\.jsonl?)`[^`]*\n\n *```\n([^`]+)```").FindAllSubmatch(page, -1) {
		files[string(m[1])] = string(m[2])
	}
	return files
}

func written(t *testing.T, files map[string]string) string {
	dir := t.TempDir()
	for name, content := range files {
		must(0, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700))(t)
		must(0, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600))(t)
	}
	return dir
}

func TestExampleOfTheManual(t *testing.T) {
	s := must(imported(t, written(t, example(t)), ""))(t)
	amount := func(text string) billing.Amount { return must(billing.ParseAmount(text))(t) }
	funds := func(account string) billing.Amount { return s.state.Ledger.FindAccount(account).Balance.Funds }
	if funds("acme") != amount("-69") || funds("bob") != amount("12.5") || s.state.Invoices.OpenAmount("acme") != amount("69") {
		t.Errorf("acme has %s with %s open, and bob has %s", funds("acme"), s.state.Invoices.OpenAmount("acme"), funds("bob"))
	}
	if next := s.state.Invoices.NextNumbers(); !slices.Equal(next, []string{"INV-2027-000154"}) {
		t.Errorf("the next numbers are %v", next)
	}
	if counts := s.state.Counts(); counts.CDRs != 1 || s.store.MissingRows() > 0 || len(s.rows()) != int(counts.CDRs+counts.Transfers+counts.Changes) {
		t.Errorf("the history has %d rows of %+v", len(s.rows()), counts)
	}
	if day, _ := s.state.Ledger.Horizon(); day != 0 {
		t.Errorf("the records before %s count as expired", core.FormatDate(day))
	}
	s.must(&cards.Redeem{PIN: s.state.Cards.HashPIN("483920174655"), Account: "bob"})
	if r := s.apply(&cards.Redeem{PIN: s.state.Cards.HashPIN("551872093341"), Account: "bob"}); r.Code == core.OK || funds("bob") != amount("22.5") {
		t.Errorf("a card that was not sold gives %s, and bob has %s", r.Code, funds("bob"))
	}
	s.must(&invoices.SetNumbers{Confirm: true})
	s.must(&invoices.Credit{Account: "acme", Invoice: "INV-2027-000151", Reason: "goodwill", Net: amount("10")})
	s.must(&ledger.TopUp{Account: "acme", Amount: amount("57.10")})
	if open := s.state.Invoices.OpenAmount("acme"); open != 0 || funds("acme") != 0 {
		t.Errorf("after a credit note and a payment, acme has %s with %s open", funds("acme"), open)
	}
	s.at = s.at.Add(time.Hour)
	name, _ := s.export()
	if diff := cmp.Diff(s.records(), must(imported(t, name, passphrase))(t).records()); diff != "" {
		t.Errorf("after another export:\n%s", diff)
	}
}

func TestFilesAsEditorsSaveThem(t *testing.T) {
	want := must(imported(t, written(t, example(t)), ""))(t).records()
	for name, convert := range map[string]func(string) string{
		"BOM and CRLF": func(s string) string { return "\ufeff" + strings.ReplaceAll(s, "\n", "\r\n\r\n") },
		"no line end":  strings.TrimSpace,
		"UTF-16": func(s string) string {
			return string(must(binary.Append(nil, binary.LittleEndian, utf16.Encode([]rune("\ufeff"+s))))(t))
		},
	} {
		files := example(t)
		for file := range files {
			files[file] = convert(files[file])
		}
		files[".DS_Store"] = "\x00"
		if diff := cmp.Diff(want, must(imported(t, written(t, files), ""))(t).records()); diff != "" {
			t.Errorf("%s:\n%s", name, diff)
		}
	}
}

func TestMistakesAreNamed(t *testing.T) {
	original := example(t)
	for _, c := range [][4]string{
		{"accounts.jsonl", `"12.50"`, `12.50`, `accounts.jsonl, line 2: state.balance.funds: must be a string in quotes`},
		{"accounts.jsonl", `"12.50"`, `"12,50"`, `accounts.jsonl, line 2: state.balance.funds: `},
		{"accounts.jsonl", `"credit"`, `"kredit"`, `accounts.jsonl, line 1: kredit: is not a field`},
		{"accounts.jsonl", `"credit": "500", `, ``, `accounts.jsonl, line 1: state.balance.funds: `},
		{"accounts.jsonl", `"id": "bob"`, `"id": "acme"`, `accounts.jsonl, line 2: account "acme" already exists`},
		{"accounts.jsonl", `"id": "bob", `, ``, `accounts.jsonl, line 2: id: is required`},
		{"accounts.jsonl", `"id": "bob"`, `"id": "bob", "id": "eve"`, `accounts.jsonl, line 2: invalid JSON`},
		{"accounts.jsonl", `"id": "bob"`, "\"name\": \"M\xfcller\", \"id\": \"bob\"", `line 2 is not UTF-8 text`},
		{"accounts.jsonl", `"funds": "12.50"}`, `"funds": "12.50"}, "arrears": "1"`, `accounts.jsonl, line 2: state: only the balance`},
		{"accounts.jsonl", `"12.50"}}}`, `"12.50"}}} {}`, `accounts.jsonl, line 2: each line must hold exactly one object`},
		{"accounts.jsonl", `"12.50"}}}`, `"12.50"}}`, `accounts.jsonl, line 2: invalid JSON`},
		{"accounts.jsonl", `"retail"`, `"wholesale"`, `accounts.jsonl, line 1: rate_table: rate table "wholesale" not found`},
		{"accounts.jsonl", `"-69.00"`, `"-60.00"`, `invoices.jsonl, line 1: totals: 69.00 is open, but the balance`},
		{"cards.jsonl", `"551872093341"`, `"483920174655"`, `cards.jsonl, line 2: pin: line 1 has the same PIN`},
		{"cards.jsonl", `"551872093341"`, `551872093341`, `cards.jsonl, line 2: pin: must be a string`},
		{"cards.jsonl", `"551872093341"`, `"5.51872E+11"`, `cards.jsonl, line 2: pin: must consist of`},
		{"cards.jsonl", `"active"`, `"sold"`, `cards.jsonl, line 1: status: "sold" must be one of inactive, active`},
		{"invoices.jsonl", `INV-2027-000151`, `2027/151`, `invoices.jsonl, line 1: number: "2027/151" must be a prefix and at least six digits`},
		{"invoices.jsonl", `"2027-01-05"`, `"05.01.2027"`, `invoices.jsonl, line 1: date: "05.01.2027" is not a date`},
		{"invoices.jsonl", `"50.00"`, `"119.00"`, `invoices.jsonl, line 1: totals: only an invoice with an open amount`},
		{"invoices.jsonl", `, "tax": "19.00"`, ``, `totals: the tax at the rate 19.00 must be 19.00`},
		{"invoices.jsonl", `{"rate": "19", "net": "100.00", "tax"`, `{"net": "100.00", "tax"`, `totals: the rate 0.00 needs exactly one total`},
		{"invoices.jsonl", `{"rate": "19", "net": "100.00", "tax": "19.00"`, `{"untaxed": true, "net": "100.00"`, `totals: only charges`},
		{"invoices.jsonl", `"net": "100.00"}]`, `"net": "90.00"}]`, `totals: the rate 19.00 needs exactly one total`},
		{"cards.jsonl", `"551872093341"`, `"5518720933410000"`, `cards.jsonl, line 2: pin: must consist of`},
		{"parameters.jsonl", `"800"`, `"1"`, `raise CDR_DAYS_KEPT`},
		{"parameters.jsonl", `"800"`, `"long"`, `parameters.jsonl, line 1: `},
		{"invoice_series.jsonl", `153`, `150`, `invoice_series.jsonl, line 1: last: must be at least 1, and not lower`},
		{"history/cdrs.jsonl", `"ended": "2027`, `"ended": "2028`, `history/cdrs.jsonl, line 1: ended: is required, and must not be in the future`},
		{"invoice_series.jsonl", `INV-2027-`, `RE-2027-`, `line 1: key.prefix: the seller's letterhead gives the prefixes "INV-2027-" and`},
		{"invoice_series.jsonl", `INV-2027-`, `INV-2027`, `line 1: key.prefix: `},
		{"letterheads.jsonl", `INV-{year}-`, `RE-{year}-`, `invoice_series.jsonl, line 1: key.prefix: `},
		{"history/cdrs.jsonl", `"account"`, `"seq": 500001, "account"`, `history/cdrs.jsonl, line 1: seq: must be 1`},
		{"acounts.jsonl", ``, `{}`, `acounts.jsonl is not a file of an export`},
		{"phones.jsonl", ``, `{}`, `phones.jsonl cannot be written by hand`},
		{"manifest.json", `1`, `0`, `manifest.json: format: must be 1`},
	} {
		files := maps.Clone(original)
		files[c[0]] = strings.Replace(files[c[0]], c[1], c[2], 1)
		if _, err := imported(t, written(t, files), ""); err == nil || !strings.Contains(err.Error(), c[3]) {
			t.Errorf("%s with %s:\ngot  %v\nwant %s", c[0], c[2], err, c[3])
		}
	}
}

// The successor of a copy must not begin to mail the original's customers, or to write to its sinks.
func TestCopyStaysACopy(t *testing.T) {
	s := must(imported(t, written(t, example(t)), ""))(t)
	s.must(&fsm.BeginBranch{ID: 7, Cause: core.BranchCopy})
	name, _ := s.export()
	if off := must(imported(t, name, passphrase))(t).state.Standing().Off; off == 0 || off != s.state.Standing().Off {
		t.Errorf("the duties %v are off", off)
	}
}
