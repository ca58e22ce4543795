//go:build e2e && upgrade

package e2e_test

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/cards"
	"tandem/fsm/checkout"
	"tandem/fsm/core"
	"tandem/fsm/invoices"
	"tandem/fsm/ledger"
	"tandem/fsm/number"
	"tandem/fsm/rates"
	"tandem/fsm/schema"
	"tandem/node/data/export"
	"tandem/node/data/secrets"
	"tandem/node/host/vault"
)

// TestOldRandomStates imports random states of build 508b8565, which have records of every kind. The test in
// deploy/old-export/testdata/chaos writes them as backups, together with facts about them.
func TestOldRandomStates(t *testing.T) {
	dir, seeds := t.TempDir(), envInt(t, "SEEDS", 12)
	generator := filepath.Join(filepath.Dir(os.Getenv("TANDEM_OLD")), "chaos.test")
	if out, err := exec.CommandContext(t.Context(), generator, "-test.run=WriteBackups", "-seeds", strconv.Itoa(seeds), "-backups", dir).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for seed := 1; seed <= seeds; seed++ {
		t.Run(strconv.Itoa(seed), func(t *testing.T) {
			from := filepath.Join(dir, strconv.Itoa(seed))
			var facts map[string]any
			text, err := os.ReadFile(filepath.Join(from, "facts.json"))
			succeeds(t, err)
			succeeds(t, json.Unmarshal(text, &facts))
			s := importOld(t, from, facts["calls"] != 0.0)
			delete(facts, "calls")
			compareFacts(t, facts, s)
			for _, change := range s.Access.Trail(0, int(s.Counts().Changes), nil) {
				if !change.Action.ChangesSettings() && fsm.AuditedCommand(&change) == nil {
					t.Errorf("the command %s of change %d cannot be decoded", change.Action, change.Seq)
				}
			}
			useRareRecords(t, s)
		})
	}
	names := strings.Fields("history/audit history/cdrs history/transfers blacklist cards external_charges fraud_incidents house_accounts invoices " +
		"invoice_charges invoice_customers invoice_mails invoice_series invoice_zones numbers online_payments parameters payments purchases " +
		"rates rate_changes rate_versions revisions voicemail sounds tokens")
	for _, e := range fsm.Entities() {
		if e.Kind != core.SubjectIdentityProvider && e.Kind != core.SubjectFont {
			names = append(names, strings.ToLower(strings.ReplaceAll(core.Plural(e.Name()), " ", "_")))
		}
	}
	for _, name := range names {
		if found, _ := filepath.Glob(filepath.Join(dir, "*", "export", name+".jsonl")); len(found) == 0 {
			t.Errorf("no state has %s", name)
		}
	}
}

func importOld(t *testing.T, from string, calls bool) *fsm.State {
	to, args := filepath.Join(from, "export"), []string{"--data-dir", from, "--backup", filepath.Join(from, "backup")}
	out, err := exportOld(t, to, args...)
	if calls != (err != nil) || calls != strings.Contains(out, "calls were in progress") {
		t.Fatalf("with calls in progress %t: %v\n%s", calls, err, out)
	}
	if calls {
		_, err = exportOld(t, to, append(args, "--allow-incomplete")...)
		succeeds(t, err)
	}
	for path := range checksums(t, to) {
		if text, err := os.ReadFile(path); err != nil || bytes.Contains(text, []byte("secret-path")) {
			t.Errorf("%s shows the secret of a URL: %v", path, err)
		}
	}
	files, err := export.Open(to)
	succeeds(t, err)
	defer files.Close()
	warnings := strings.Join(files.Manifest.Warnings, "\n")
	for _, account := range []string{"rare-advance", "rare-spent", "rare-expired", "rare-refund-first", "rare-restored"} {
		if !strings.Contains(warnings, strconv.Quote(account)) {
			t.Errorf("no warning names %s:\n%s", account, warnings)
		}
	}
	keys, err := vault.New(make([]byte, 32))
	succeeds(t, err)
	in, err := export.Read(t.Context(), files, export.Target{Passphrase: oldPassword, Vault: keys})
	succeeds(t, err)
	s, err := fsm.Restore(&in.Snapshot)
	succeeds(t, err)
	for _, kind := range []core.SubjectKind{core.SubjectRouting, core.SubjectUser, core.SubjectChannel, core.SubjectLookup, core.SubjectPaymentProvider} {
		var opened []string
		secrets.Convert(s.Record(core.Subject{Kind: kind, ID: "rare"}), func(owner, sealed string) string {
			secret, _ := keys.Open(owner, sealed)
			opened = append(opened, secret)
			return sealed
		})
		if !slices.Equal(opened, []string{"rare secret"}) {
			t.Errorf("the %s has the secrets %q", kind, opened)
		}
	}
	return s
}

// compareFacts checks that a state has exactly the facts of the old state, apart from the documented new names.
func compareFacts(t *testing.T, old map[string]any, s *fsm.State) {
	var now map[string]any
	text, err := json.Marshal(factsOf(s))
	succeeds(t, err)
	succeeds(t, json.Unmarshal(text, &now))
	names := strings.NewReplacer(" agent", " reseller", " is_agent", " is_reseller", " ingresses", " mapping_gateways", " ingress", " mapping_gateway",
		" advance", " advance_time")
	values := strings.NewReplacer("client", "customer", "vendor", "carrier", "agent", "reseller", "egress-", "routing-", "ingress-", "mapping-",
		"-country", "_country", "price-list", "rate-deck", `"codes"`, `"dash"`, `"code"`, `"prefix"`)
	for name, want := range old {
		got := now[names.Replace(name)]
		delete(now, names.Replace(name))
		if setting, found := got.([]any); found && strings.HasPrefix(name, "setting ") {
			// A setting has a text and an encoding. If its text is unchanged, then so must be its encoding.
			was := want.([]any)
			if setting[0] != was[0] && (setting[1] == was[1] || sameJSON(setting[0].(string), values.Replace(was[0].(string)))) {
				continue
			}
		}
		if !reflect.DeepEqual(got, want) && !(strings.HasSuffix(name, "send_identity") && got == nil && want.([]any)[0] == "disclosed") {
			t.Errorf("%s is %v instead of %v", name, got, want)
		}
	}
	for name, got := range now {
		t.Errorf("%s is %v, but was not set", name, got)
	}
}

func sameJSON(a, b string) bool {
	x, errA := schema.Decode([]byte(a))
	y, errB := schema.Decode([]byte(b))
	return a == b || errA == nil && errB == nil && reflect.DeepEqual(x, y)
}

// factsOf is the counterpart of the function with this name in deploy/old-export/testdata/chaos.
func factsOf(s *fsm.State) map[string]any {
	facts := map[string]any{"cdrs": s.Counts().CDRs, "changes": s.Counts().Changes, "payments": s.Ledger.NewestPayment()}
	facts["blocks"], facts["incidents"] = s.Counts().BlacklistEntries, len(s.Fraud.Incidents(s.At()))
	for _, p := range core.Registry() {
		if value, set := s.ParameterValue(p.Name); set {
			facts["parameter "+p.Name] = value
		}
	}
	for kind := range core.SubjectKinds {
		if e := fsm.EntityOf(kind); e != nil {
			for _, r := range s.Records(e, "", 1000) {
				for _, f := range schema.Of(r).Where(func(f *schema.Field) bool { return f.IsSet() && !f.Secret }) {
					facts["setting "+r.Subject().String()+" "+f.Path()] = []any{f.String(), f.Bytes()}
				}
			}
		}
	}
	s.Ledger.EachAccount(func(a *ledger.Account) {
		operator := append(slices.Clone(a.Layers), ledger.Layer{})[0]
		facts["money of "+a.ID] = []any{a.Balance.Funds, a.Balance.Gift, a.Arrears, a.Spent, a.Overdue, len(operator.Limits) > 0, len(operator.BlockCallee)}
	})
	for _, change := range s.Access.Trail(0, 1000, nil) {
		changed := len(change.Withheld)
		if before, after := fsm.AuditedRecords(&change); before != nil && after != nil {
			changed += len(schema.Of(after).Unlike(schema.Of(before)).Where(func(f *schema.Field) bool {
				return f.Name != "send_identity" || len(change.Before) > 0 && len(change.After) > 0 // its default has changed
			}))
		}
		facts[fmt.Sprint("change ", change.Seq)] = []any{change.Action.String(), fsm.AuditedCommand(&change) != nil, changed}
	}
	s.Invoices.Each("", 0, func(d *invoices.Document) bool {
		facts["invoice "+d.Number] = []any{d.Total(), d.Open()}
		return true
	})
	for _, r := range s.Records(&cards.BatchEntity, "", 1000) {
		for _, u := range s.Cards.Usage(r.Subject().ID, s.At()) {
			facts["card "+u.ID()] = []any{u.PIN, u.Status, u.Balance, u.Spent}
		}
	}
	return facts
}

// useRareRecords applies commands to the records whose meaning has changed. They are the same in all states.
func useRareRecords(t *testing.T, s *fsm.State) {
	do := func(body core.Body) bool {
		return s.Apply(s.Index()+1, fsm.Entry{At: s.At(), Commands: []core.Command{{Body: body}}}).Results[0].Code == core.OK
	}
	expect := func(when, id string, funds, gift, arrears billing.Amount) {
		t.Helper()
		a := s.Ledger.FindAccount(id)
		if a.Balance.Funds != funds*billing.Unit || a.Balance.Gift != gift*billing.Unit || a.Arrears != arrears*billing.Unit {
			t.Errorf("%s, %s has %+v and the arrears %s, want %d, %d and %d", when, id, a.Balance, a.Arrears, funds, gift, arrears)
		}
	}
	expect("after the import", "rare-gift", -1, 3, 0)
	for id, gift := range map[string]billing.Amount{"rare-spent": 10, "rare-expired": 0} {
		expect("after the import", id, 0, gift, 8)
		do(&ledger.TopUp{Account: id, Amount: 20 * billing.Unit})
		expect("after a top-up", id, 12, gift, 0)
	}
	// Each of these accounts has 100 of its own, and has paid 10 online, of which the provider has refunded 4.
	for id, funds := range map[string][2]billing.Amount{"rare-refund-first": {96, 106}, "rare-undo-first": {100, 106}, "rare-restored": {110, 100}} {
		expect("after the import", id, funds[0], 0, 0)
		payment, _ := s.Ledger.Payment(s.Ledger.PaymentWith(id, id))
		do(&ledger.TopUp{Account: id, Type: ledger.PaymentReversal, Undoes: cmp.Or(payment.UndoneBy, payment.Number)})
		expect("after an undo", id, funds[1], 0, 0)
		do(&checkout.Notice{Provider: "rare", Event: checkout.Refunded, ID: id, Amount: 4 * billing.Unit, Currency: "USD"})
		expect("after a repeated notice", id, funds[1], 0, 0)
	}
	for amount := 1; amount <= 4; amount++ {
		payment := s.Ledger.PaymentWith("rare-undo", strconv.Itoa(amount))
		if undone := do(&ledger.TopUp{Account: "rare-undo", Type: ledger.PaymentReversal, Undoes: payment}); undone != (amount%2 == 1) {
			t.Errorf("the undo of the payment of %d has succeeded: %t", amount, undone)
		}
	}
	expect("after all undos", "rare-undo", 0, 0, 0)

	expect("after the import", "rare-online", 0, 0, 4)
	for _, total := range []billing.Amount{4, 7} {
		do(&checkout.Notice{Provider: "rare", Event: checkout.Refunded, ID: "disputed", Amount: total * billing.Unit, Currency: "USD"})
		expect("after a refund", "rare-online", 0, 0, total)
	}
	do(&checkout.Notice{Provider: "rare", Event: checkout.Paid, ID: "early", Account: "rare-online", Amount: 2 * billing.Unit, Currency: "USD"})
	expect("after a repeated notice", "rare-online", 0, 0, 7)
	do(&cards.Redeem{PIN: s.Cards.HashPIN("123456789012"), Account: "rare-online"})
	expect("after a card was redeemed", "rare-online", 0, 0, 5)

	if !s.Rates.Locks("rare", rates.Sale{To: number.Plain("4490123456")}) {
		t.Error("a locked rate no longer bars calls")
	}
	succeeds(t, s.Check())
}
