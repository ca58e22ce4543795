package chaos_test

import (
	"encoding/hex"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"tandem/billing"
	"tandem/chaos/workload"
	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/calls"
	"tandem/fsm/cards"
	"tandem/fsm/checkout"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/fraud"
	"tandem/fsm/invoices"
	"tandem/fsm/ledger"
	"tandem/fsm/members"
	"tandem/fsm/rates"
	"tandem/fsm/schema"
	"tandem/node/data/backup"
	"tandem/node/host/datadir"
	"tandem/node/host/vault"
)

var backups = flag.String("backups", "", "the directory in which TestWriteBackups writes")

// TestWriteBackups writes random states of this build for TestOldRandomStates of a later release. Each seed gets a
// directory with a backup, its key, and the facts that the import must keep.
func TestWriteBackups(t *testing.T) {
	var counts totals
	for seed := *from; seed < *from+*seeds; seed++ {
		a := newAlone(seed, &counts)
		for range 400 {
			a.step()
		}
		if seed%4 != 0 { // the other states have calls in progress
			a.finish()
		}
		dir, key := filepath.Join(*backups, strconv.FormatUint(seed, 10)), make([]byte, 32)
		a.addRareRecords(t, key)
		facts, err := json.Marshal(factsOf(a.state))
		err = errors.Join(err, os.MkdirAll(filepath.Join(dir, "pki"), 0o700), os.WriteFile(filepath.Join(dir, "facts.json"), facts, 0o600),
			os.WriteFile(filepath.Join(dir, datadir.FileClusterKey), []byte(hex.EncodeToString(key)), 0o600), a.backUp(filepath.Join(dir, "backup"), key))
		if err != nil {
			t.Fatal(err)
		}
	}
}

// addRareRecords adds what needs a conversion, but is seldom or never in a random state.
func (a *alone) addRareRecords(t *testing.T, key []byte) {
	keys, _ := vault.New(datadir.Derive(key, "passwords towards gateways")) // the key has a valid size
	a.rise("n1")
	do := func(body core.Body) uint64 {
		encoded, err := fsm.AppendBody(nil, "", body)
		if notice, bare := body.(*checkout.Notice); bare {
			notice.Provider, notice.Currency = "rare", "USD"
		} else if body.Kind() != core.KindImportRates {
			body = &fsm.Change{By: access.Author{Token: "robot"}, Do: encoded}
		}
		r := a.from("n1", body)
		if err != nil || r.Code != core.OK {
			t.Errorf("%v %s: %s", err, r.Code, r.Detail)
		}
		return r.Count
	}
	const customer = "type=client currency=USD rate_table=rare "
	for _, line := range []string{
		`rate_table rare currency=USD deck={"codes":"joined","columns":{"code":"A"}}`,
		"account rare-seller " + customer + "is_agent=true agent_numbers=77* agent_changes=5 agent_networks=10.9.0.0/16",
		"account rare-locked " + customer + "agent=rare-seller locked=true block_callee=12*,4490 deny_types=premium advance=90s",
		"account rare-gift " + customer + "credit=100", "account rare-undo " + customer, "account rare-online " + customer,
		"package rare currency=USD period=year price=1 gift=3", "subscription rare account=rare-gift package=rare",
		"package rare-free currency=USD period=year gift=10", "account rare-advance " + customer + "advance=25h",
		"account rare-spent " + customer, "subscription rare-spent account=rare-spent package=rare-free",
		"account rare-expired " + customer, "subscription rare-expired account=rare-expired package=rare-free",
		"account rare-refund-first " + customer, "account rare-undo-first " + customer, "account rare-restored " + customer,
		"card_batch rare value=2 currency=USD rate_table=rare allow_callee=4* block_callee=4490",
		"number_group rare numbers=12*", "account rare-carrier type=vendor currency=USD", "payment_provider rare type=webhook",
		"channel rare url=smtp://10.9.9.6 username=u from=a@example.com", "mapping_gateway rare account=rare-undo addrs=10.9.9.9",
		"mapping_gateway rare account=rare-undo addrs=10.9.9.9 send_identity=disclosed deny_callee=7* deny_pairs=1*:2*",
		"routing_gateway rare account=rare-carrier prefixes=99* addrs=10.9.9.8 username=u register=true ingress=rare",
		"lookup rare url=https://10.9.9.7/secret-path?n={callee} ingresses=rare disabled=true",
		"token rare role=agent agent=rare-seller scopes=make-price-list", "user rare role=agent account=rare-seller",
		"alarm_rule rare metric=egress-asr threshold=10",
		"report_schedule rare report=profit by=caller-country every=day channel=rare to=a@example.com paused=true",
	} {
		words := strings.Fields(line)
		r := fsm.EntityNamed(strings.ReplaceAll(words[0], "_", " ")).New(words[1])
		for _, setting := range words[2:] {
			name, value, _ := strings.Cut(setting, "=")
			if f := schema.Of(r).Named(name); f == nil || f.Parse(value) != nil {
				t.Errorf("%s: %s is invalid", line, setting)
			}
		}
		switch r := r.(type) {
		case *directory.RoutingGateway:
			r.Login.Password = keys.Seal(r.ID, "rare secret")
		case core.SecretRecord:
			owner, secret := r.Sealed()
			*secret = keys.Seal(owner, "rare secret")
		}
		do(&fsm.Put{Record: r})
	}
	do(&access.EnrolTOTP{User: "rare", Key: []byte(keys.Seal("user rare", "rare secret")), Step: 1})
	summer := core.Transition{At: a.at.Add(time.Hour), Offset: 2 * time.Hour}
	zone := core.Zone{Name: "Europe/Berlin", Offset: time.Hour, Transitions: []core.Transition{summer}}
	do(&fsm.Put{Record: &rates.Calendar{ID: "rare", Zone: zone}})
	do(&fsm.Put{Record: &ledger.Account{ID: "rare-zone", Type: ledger.Client, Currency: "USD", TimeZone: zone.String()}})
	do(&rates.ImportRates{Table: "rare", Version: 1, Rows: rates.PackRates([]rates.RateRow{{Prefix: "4", Price: 1e7, First: 1, Next: 1}})})
	do(&rates.ActivateRates{Table: "rare", Version: 1, Rows: 1})
	do(&rates.SetRate{Table: "rare", Row: rates.RateRow{Prefix: "4490", Kind: rates.KindLocked, First: 1, Next: 1}})
	do(&calls.PurgeCDRs{From: 1, To: core.Time(workload.Start().Add(time.Minute).UnixMicro()), Unanswered: true})
	do(&cards.Generate{Batch: "rare", PINs: []core.Hash{a.state.Cards.HashPIN("123456789012"), {2}, {3}}})
	do(&cards.SetStatus{Batch: "rare", Last: 2, Status: cards.Active})
	do(&fraud.PutBlacklistEntry{BlacklistEntry: fraud.BlacklistEntry{Number: "449012345", List: fraud.Malicious}})
	do(&fraud.DeleteBlacklistEntry{Number: "449012345", List: fraud.Malicious})
	do(&members.SetDrain{Node: "n1", By: "ann"})
	do(&fsm.AdvanceTime{To: 1})
	addRareMoney(do)
}

// addRareMoney books payments for the accounts of addRareRecords. The function do returns the count of a result.
func addRareMoney(do func(core.Body) uint64) {
	for _, account := range []string{"rare-spent", "rare-expired"} { // this spends 8 of the call credit of 10
		do(&ledger.TopUp{Account: account, Amount: -8 * billing.Unit, Adjust: true})
	}
	do(&fsm.Delete{Entity: core.SubjectSubscription, ID: "rare-expired"})

	for undos := range 4 { // the payments of 2 and 4 end up undone
		number := do(&ledger.TopUp{Account: "rare-undo", Amount: billing.Amount(undos+1) * billing.Unit, Type: ledger.PaymentRecharge, Reference: fmt.Sprint(undos + 1)})
		for range undos {
			number = do(&ledger.TopUp{Account: "rare-undo", Type: ledger.PaymentReversal, Undoes: number})
		}
	}
	do(&checkout.Notice{Event: checkout.Refunded, ID: "early", Amount: billing.Unit})
	do(&checkout.Notice{Event: checkout.Paid, ID: "early", Account: "rare-online", Amount: 2 * billing.Unit})
	do(&checkout.Notice{Event: checkout.Paid, ID: "disputed", Account: "rare-online", Amount: 10 * billing.Unit})
	do(&checkout.Notice{Event: checkout.Disputed, ID: "disputed", Amount: 5 * billing.Unit})
	do(&checkout.Notice{Event: checkout.Reinstated, ID: "disputed", Amount: 5 * billing.Unit})
	do(&ledger.TopUp{Account: "rare-online", Amount: -11 * billing.Unit})
	do(&checkout.Notice{Event: checkout.Refunded, ID: "disputed", Amount: 4 * billing.Unit}) // becomes arrears

	for _, story := range []string{"rare-refund-first refund undo", "rare-undo-first undo refund", "rare-restored undo undo refund"} {
		account, steps, _ := strings.Cut(story, " ")
		before := do(&ledger.TopUp{Account: account, Amount: 100 * billing.Unit})
		do(&checkout.Notice{Event: checkout.Paid, ID: account, Account: account, Amount: 10 * billing.Unit})
		number := before + 1
		for step := range strings.FieldsSeq(steps) {
			if step == "undo" {
				number = do(&ledger.TopUp{Account: account, Type: ledger.PaymentReversal, Undoes: number})
			} else {
				do(&checkout.Notice{Event: checkout.Refunded, ID: account, Amount: 4 * billing.Unit})
			}
		}
	}
}

func (a *alone) backUp(path string, key []byte) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	w := backup.NewWriter(f, datadir.BackupKeys([][]byte{key})[0], backup.Head{ClusterID: "random", Generation: 1, Node: "n1"})
	view := a.state.Snapshot()
	defer view.Release()
	_, failed := w.State().Write(cluster.BackupHead{Index: view.Index(), At: int64(view.At())}.Bytes())
	_, err = view.WriteTo(w.State())
	failed = errors.Join(failed, err, w.Rows(a.final.CDRs, a.final.Transfers))
	_, err = w.Close(view.Index(), view.At().Std())
	return errors.Join(failed, err, f.Close())
}

// factsOf lists facts about a state, without using the exporter's code.
func factsOf(s *fsm.State) map[string]any {
	facts := map[string]any{"calls": s.Counts().Calls, "cdrs": s.Counts().CDRs, "changes": s.Counts().Changes, "payments": s.Ledger.NewestPayment()}
	facts["blocks"], facts["incidents"] = s.Counts().BlacklistEntries, len(s.Fraud.Incidents(s.At()))
	for _, p := range core.Registry() {
		if value, set := s.ParameterValue(p.Name); set {
			facts["parameter "+p.Name] = value
		}
	}
	for kind := range core.SubjectKinds {
		if e := fsm.EntityOf(kind); e != nil {
			for _, r := range s.Records(e, "", 1000) {
				if a, isAccount := r.(*ledger.Account); isAccount {
					a.Advance = min(a.Advance, 24*time.Hour) // the limit of later releases
				}
				for _, f := range schema.Of(r).Where(func(f *schema.Field) bool { return f.IsSet() && !f.Secret }) {
					facts["setting "+r.Subject().String()+" "+f.Path()] = []any{f.String(), f.Bytes()}
				}
			}
		}
	}
	gifts := map[string]billing.Amount{}
	for _, r := range s.Records(&ledger.SubscriptionEntity, "", 1000) {
		u := r.(*ledger.Subscription)
		gifts[u.Account] += u.Current.GiftLeft()
	}
	for _, a := range s.Ledger.Accounts("", 1000) {
		// Call credit is not the customer's own money. The part of it that is missing from the balance is owed.
		own, owed := a.Balance.Funds-gifts[a.ID]-a.ExpiredGift, billing.Amount(0)
		if !a.Balance.Overdraft {
			owed = max(-own-a.Balance.Credit, 0)
		}
		facts["money of "+a.ID] = []any{own + owed, gifts[a.ID], a.Arrears + owed, a.Spent, a.Overdue, a.ProviderLock, len(a.ProviderBlocks)}
	}
	for _, change := range s.Access.Trail(0, 1000, nil) {
		changed := len(change.Withheld)
		if before, after := fsm.AuditedRecords(&change); before != nil {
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
