package fsm_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/billing"
	"tandem/cluster/wire"
	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/calls"
	"tandem/fsm/checkout"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/exports"
	"tandem/fsm/invoices"
	"tandem/fsm/ivr"
	"tandem/fsm/ledger"
	"tandem/fsm/menu"
	"tandem/fsm/rates"
	"tandem/fsm/voicemail"
)

// maxApplyTime is the longest that a command of a tenant may occupy the state machine.
const maxApplyTime = 10 * time.Millisecond

// hostile is the reseller "top", which has filled its branch up to every limit, and sends the most expensive commands.
// Its customer top.3 is below the longest chain of resellers.
type hostile struct {
	*story
	took  map[string][]time.Duration // by the name of the step
	kinds map[core.Kind]bool
}

var longCallee = "49" + strings.Repeat("0", billing.MaxPrefix-2)

// do applies a command, and records the time for decoding and applying it if the step has a name.
func (h *hostile) do(step string, body core.Body) fsm.Result {
	h.t.Helper()
	cmd := core.Command{Origin: core.Origin{Node: "n1", Incarnation: h.incs["n1"]}, Body: reviewed(h.state, body, h.now)}
	if step != "" {
		h.kinds[body.Kind()] = true
	}
	if strings.HasPrefix(step, "reseller") {
		do, _ := fsm.AppendBody(nil, "", body)
		cmd.Key, cmd.Body = fmt.Sprint("t/", h.index), &fsm.Change{By: access.Author{Reseller: "top"}, Do: do}
	}
	encoded, err := fsm.AppendCommand(nil, &cmd)
	if err != nil {
		h.t.Fatal(err)
	}
	h.index++
	entry, began := wire.AppendEntry(nil, int64(h.now), [][]byte{encoded}), time.Now()
	e, _ := fsm.DecodeEntry(entry)
	r := h.state.Apply(h.index, e).Results[0]
	if name := fmt.Sprint(body.Kind(), ": ", step); step != "" {
		h.took[name] = append(h.took[name], time.Since(began))
	}
	if (r.Code != core.OK) != strings.HasSuffix(step, "rejected") {
		h.t.Fatalf("%s %s: %s %s", body.Kind(), step, r.Code, r.Detail)
	}
	return r
}

// line is like do, for a line of a transcript.
func (h *hostile) line(step, format string, args ...any) fsm.Result {
	h.t.Helper()
	w := h.parse(fmt.Sprintf(format, args...))
	return h.do(step, commands[w.at(0)](h.story, w))
}

func listOf(n int, format string) string {
	items := make([]string, n)
	for i := range items {
		items[i] = fmt.Sprintf(format, i)
	}
	return strings.Join(items, ",")
}

// newHostile builds the branch. It has 1/scale of the records that the limits allow.
func newHostile(t testing.TB, scale int) *hostile {
	h := &hostile{newStory(t), map[string][]time.Duration{}, map[core.Kind]bool{}}
	h.must(`setup
		node n1 at=203.0.113.1
		set account top type=customer currency=USD is_reseller=true rate_table=std allow_debt=true reseller_changes=99999999
		set account top reseller_numbers=7 reseller_networks=10.0.0.0/8
		set channel top url=smtp://mail.example.com from=a@example.com to=a@example.com
		set letterhead top name=Top channel=top
		set DID 442079460000 offered=true currency=USD`)
	h.do("", &fsm.Put{Record: &ivr.AccessNumber{Number: "800", Service: ivr.ServiceCards}})
	seller := "top"
	for level := range ledger.MaxResellers {
		id := fmt.Sprint("top.", level)
		h.line("", "set rate-table %s currency=USD reseller=top split=true", id)
		h.importRates("", id, nestedRates())
		h.line("", "set account %s type=customer currency=USD reseller=%s is_reseller=%t rate_table=%[1]s allow_debt=true", id, seller, level < ledger.MaxResellers-1)
		h.line("", "set account %s itemised=true email=a@example.com max_dids=9 reseller_changes=99999999", id)
		h.line("reseller, block prefixes", "set account %s block_callee=%s", id, listOf(250, "491%04d"))
		seller = id
	}
	h.do("", &fsm.Put{Record: &checkout.Provider{ID: "pay", Type: checkout.Webhook, Reseller: "top.2", URL: "https://pay.example/{checkout}", Secret: "sealed"}})
	h.line("", "set rate-table top.edited currency=USD reseller=top")
	h.line("", "set account top.movable type=customer currency=USD reseller=top.2")
	for i := range 9990 / scale {
		h.line("", "set account top.c%d type=customer currency=USD reseller=top.2 rate_table=top.3", i)
		h.line("", "set phone 7%04d account=top.3 rate_table=top.3 max_contacts=32", i)
		if i%10 == 9 {
			h.line("", "set phone 7%04d account=top.movable rate_table=top.edited", i)
		}
		h.line("", "price top.edited 5%d:0.01/1/1", i)
		if i%5 == 0 {
			h.line("", "set user top.u%d role=portal account=top.3 email=a@example.com", i)
		}
		if i%21 == 0 {
			h.line("", "set mapping-gateway top.g%d account=top.3 tech_prefix=1%04[1]d addrs=%s", i, listOf(core.MaxAddrs, "10.0.0.%d"))
		}
	}
	h.line("", "set rate-table top.edited notice_days=365")
	h.line("", "set phone 70001 forward_always=voicemail voicemail_to=a@example.com")
	h.line("", "set phone 70003 forward_no_answer=%s", listOf(directory.MaxForwardTargets, longCallee[:31]+"%d"))
	h.line("", "set mapping-gateway top.h323 account=top.3 protocol=h323 username=gw1 addrs=203.0.113.0/24")
	return h
}

// nestedRates extends costliestRates to 64 rows for each prefix, with origin groups that no caller is in.
func nestedRates() []rates.RateRow {
	rows := costliestRates(longCallee)
	for n := 1; n <= billing.MaxPrefix; n++ {
		for class := range 58 {
			rows = append(rows, rates.RateRow{Prefix: longCallee[:n], Class: fmt.Sprintf("g%03d", class), Kind: rates.KindSurcharge, Price: 1})
		}
	}
	slices.SortFunc(rows, func(a, b rates.RateRow) int { return a.Compare(&b) })
	return rows
}

// importRates imports one chunk with the largest origin groups, and activates it.
func (h *hostile) importRates(step, table string, rows []rates.RateRow) {
	b := &rates.ImportRates{Table: table, Version: h.index, Rows: rates.PackRates(rows)}
	for i := range rates.MaxGroups {
		b.Groups = append(b.Groups, rates.Group{Name: fmt.Sprintf("g%03d", i), Origins: strings.ReplaceAll(listOf(15, "3%02d"), ",", " ")})
	}
	h.do(strings.TrimPrefix(step, "reseller, "), b)
	h.do(step, &rates.ActivateRates{Table: table, Version: b.Version, Rows: uint32(len(rows))})
}

func (h *hostile) changeRates() {
	var rows []rates.RateRow
	for i, weight := 0, 0; weight < rates.ChunkWeight; i++ {
		period := fmt.Sprintf("sun %02d:%02d-23:59%s", i/60%23, i%60, strings.Repeat("; sun", 9))
		rows = append(rows, rates.RateRow{Prefix: fmt.Sprintf("4%031d", i), Area: fmt.Sprintf("%064d", i), Period: period, First: 1, Next: 1})
		weight += rows[i].Weight()
	}
	h.line("reseller, new rate table", "set rate-table top.new currency=USD reseller=top notice_days=365")
	h.importRates("reseller, periods", "top.new", rows)
	h.importRates("reseller, periods", "top.new", rows)
	h.line("reseller", "rollback top.new")
	h.line("reseller, no index yet", "price top.new 5:0.01/1/1")
	h.do("reseller, rate table", &fsm.Delete{Entity: core.SubjectRateTable, ID: "top.new"})
	h.line("reseller, many edits", "price top.edited 50:0.01/1/1")
	h.importRates("reseller, classes", "top.3", nestedRates())
	h.line("reseller, rate table in use", "set rate-table top.3 notice_days=365")
	h.line("reseller, notice period, rejected", "price top.3 %s:9/1/1", longCallee)
	h.line("", "set rate-table top.3 notice_days=0")
	h.do("reseller, origin group", &rates.SetRate{Table: "top.3", Row: rates.RateRow{Prefix: longCallee, Class: "g001", Origins: "33"}})
}

func (h *hostile) changeRecords() {
	h.line("reseller, new account", "set account top.new type=customer currency=USD reseller=top.2 block_callee=%s allow_callee=%[1]s", listOf(250, "491%04d"))
	h.line("reseller, many customers, rejected", "set account top.2 is_reseller=false")
	for _, reseller := range []string{"top.1", "top.2"} {
		h.line("reseller, move an account", "set account top.movable reseller=%s", reseller)
	}
	for _, reseller := range []string{"top.0", "top"} {
		h.line("reseller, move a rate table", "set rate-table top.edited reseller=%s", reseller)
	}
	h.line("reseller, new phone", "set phone 799999 account=top.new voicemail_to=%s", listOf(32, "%040d@example.com"))
	h.line("reseller, new gateway", "set mapping-gateway top.new account=top.new tech_prefix=2 addrs=%s", listOf(core.MaxAddrs, "10.0.0.%d"))
	h.line("reseller, new user", "set user top.new role=portal account=top.new")
	h.line("reseller, logo", "set letterhead top logo=%0*d", exports.MaxLogo, h.index)
	h.do("reseller, phone", &fsm.Delete{Entity: core.SubjectPhone, ID: "799999"})
	for _, kind := range []core.SubjectKind{core.SubjectMapping, core.SubjectUser, core.SubjectAccount} {
		h.do("reseller, "+kind.String(), &fsm.Delete{Entity: kind, ID: "top.new"})
	}
	h.do("reseller, rejected", &fsm.Delete{Entity: core.SubjectAccount, ID: "top.2"})
	h.line("reseller", "order pick 442079460000 top.3")
	h.now = h.now.Add(25 * time.Hour)
	h.line("reseller", "order release 442079460000 top.3")
}

func (h *hostile) signIn() {
	const user = "top.u0"
	h.line("", "password %s old", user)
	h.line("portal", "forgot %s link=1", user)
	h.line("portal", "reset %s link=1", user)
	revision := h.state.Access.Revision(core.Subject{Kind: core.SubjectUser, ID: user})
	for i := range 20 {
		h.do("portal", &access.SignIn{User: user, Verified: true, Revision: revision, Session: access.Session{ID: fmt.Sprint(i)}})
	}
	h.do("portal", &access.TouchSession{User: user, Session: "19"})
	h.do("portal", &access.EnrolTOTP{User: user, Key: []byte("key"), Step: 1, Session: "19"})
	h.do("portal", &access.EndSession{User: user, Session: "19"})
	h.do("", &access.UnlockUser{User: user, RemoveTOTP: true})
}

func (h *hostile) dial(step, callee string) core.CallID {
	id := callID(int(h.index))
	h.do(step, &calls.StartCall{
		Call: id, Phone: "70000", Caller: "442079460001", Callee: callee, ServiceAddr: "203.0.113.1",
		Invite: make([]byte, calls.MaxInvite), Offer: make([]byte, calls.MaxSDP),
	})
	return id
}

func (h *hostile) signal() {
	b := &directory.PutBinding{Number: "70003", CallID: fmt.Sprint(h.index), Flow: directory.Flow{ServiceAddr: "203.0.113.1", Via: "udp"}}
	for i := range 32 {
		b.Contacts = append(b.Contacts, directory.Contact{URI: fmt.Sprintf("sip:%0500d@h", i), For: time.Hour})
	}
	h.do("phone", b)
	h.line("gateway", "bind-gateway gw1 mapping from=203.0.113.5:1719")
	forked := h.dial("many contacts", "70003")
	h.do("phone", &calls.DivertCall{Call: forked, Epoch: 1, Why: directory.ForwardNoAnswer})
	id, dialog := h.dial("nested rates", longCallee), make([]byte, calls.MaxDialog)
	h.do("phone", &calls.AbandonRoute{Call: id, Epoch: 1})
	h.do("phone", &calls.SeizeGateway{Call: id, Epoch: 1})
	h.do("phone", &calls.Progress{Call: id, Epoch: 1, DialogA: dialog, DialogB: dialog})
	h.do("nested rates", &calls.AnswerCall{Call: id, Epoch: 1, DialogA: dialog, DialogB: dialog})
	h.do("phone", &calls.AcknowledgeAnswer{Call: id, Epoch: 1})
	h.now = h.now.Add(20 * time.Second)
	h.do("phone", &calls.ExtendCall{Call: id, Epoch: 1, QuotaSeq: h.liveCall(id).QuotaSeq + 1})
	h.do("phone", &calls.UpdateLegs{Call: id, Epoch: 1, DialogA: dialog, DialogB: dialog})
	h.do("nested rates", &calls.ReferCall{Call: id, Epoch: 1, By: calls.LegA, CSeq: 2, Callee: longCallee})
	cards := h.dial("menu", "800")
	h.do("", &calls.AnswerCall{Call: cards, Epoch: 1})
	for _, key := range []byte("\x00" + wrongPIN + "#") {
		h.do("phone", &ivr.Continue{Call: cards, Epoch: 1, Seq: h.liveCall(cards).Control.Dialogue.Seq, Input: menu.Input{Key: key}})
	}
	forwarded := h.dial("forwarding", "70001")
	box := callID(int(h.index))
	h.do("voicemail", &calls.StartCall{Call: box, Forwarded: forwarded, ServiceAddr: "203.0.113.1"})
	h.do("", &calls.AnswerCall{Call: box, Epoch: 1})
	h.do("phone", &voicemail.Record{Call: box, Key: "key", Part: make([]byte, voicemail.MaxPart)})
	h.do("nested rates", &calls.EndCall{Call: id, Epoch: 1, How: calls.EndFact, Reason: core.EndNormal})
	for _, id := range h.state.Calls.OwnedCalls("n1", h.incs["n1"]) {
		if _, live := h.state.Calls.Call(id); live {
			h.do("phone", &calls.EndCall{Call: id, Epoch: 1, How: calls.EndFact, Reason: core.EndNormal})
		}
	}
	h.do("phone", &directory.DropBinding{Number: "70003"})
	for i := range directory.MaxCredentials {
		h.do("phone", &directory.SetCredential{
			Phone: "70003", ID: fmt.Sprint("c", i), For: time.Hour, MaxLength: time.Hour, Destinations: slices.Repeat([]string{"442079460001"}, directory.MaxDestinations),
		})
	}
	h.do("phone", &directory.SetCredential{Phone: "70003"})
}

// pay issues as many invoices as an account can have, and settles all of them with one payment.
func (h *hostile) pay(round, scale int) {
	account := fmt.Sprint("top.c", round)
	h.line("", "set account %s allow_debt=true itemised=true email=a@example.com", account)
	h.line("", "set letterhead top.2 name=Top channel=top")
	var last uint64
	for range 1990 / scale {
		h.line("", "talked %s for=60s", account)
		last = h.do("reseller", &invoices.Issue{Account: account}).Count
	}
	d, _ := h.state.Invoices.Document(last)
	h.do("reseller", &invoices.Send{Account: account, Invoice: d.Number})
	h.do("reseller", &invoices.Credit{Account: account, Invoice: d.Number, Reason: "error"})
	paid := h.line("reseller, many invoices", "topup %s 1000", account)
	h.line("reseller, reversal", "reverse %s payment=%d", account, paid.Count)
	h.do("portal", &checkout.Start{Account: account, Amount: billing.Unit})
	h.do("many invoices", &checkout.Notice{Provider: "pay", Event: checkout.Paid, ID: account, Account: account, Amount: 1000 * billing.Unit, Currency: "USD"})
}

// itemise issues and credits an invoice with the highest number of lines.
func (h *hostile) itemise(round, scale int) {
	account := fmt.Sprint("top.c", 9+round)
	var rows []rates.RateRow
	for i := range 500 / scale {
		rows = append(rows, rates.RateRow{Prefix: fmt.Sprintf("49%03d", i), Area: fmt.Sprintf("%064d", i), Price: 1e9, First: 1, Next: 1})
	}
	h.line("", "set rate-table top.areas currency=USD reseller=top")
	h.importRates("", "top.areas", rows)
	h.line("", "set account %s allow_debt=true itemised=true rate_table=top.areas", account)
	for _, row := range rows {
		h.line("", "talked %s for=60s callee=%s12345", account, row.Prefix)
	}
	d, _ := h.state.Invoices.Document(h.do("reseller, many lines", &invoices.Issue{Account: account}).Count)
	if len(d.Lines) < len(rows) {
		h.t.Fatalf("the invoice has only %d lines", len(d.Lines))
	}
	h.do("reseller, many lines", &invoices.Credit{Account: account, Invoice: d.Number, Reason: "error"})
}

// crowd registers, calls and pays while one phone with a monthly maximum has 5,000 live calls.
func (h *hostile) crowd(scale int) {
	register := func(step string, port uint16) {
		h.do(step, &directory.PutBinding{
			Number: "70005", CallID: fmt.Sprint(h.index), Contacts: []directory.Contact{{URI: fmt.Sprint("sip:h:", port), For: time.Hour}},
			Flow: directory.Flow{ServiceAddr: "203.0.113.1", Via: "udp", Peer: core.Addr{Port: port}},
		})
	}
	talk := func(step string) core.CallID {
		id := callID(int(h.index))
		h.do(step, &calls.StartCall{Call: id, Phone: "70005", Callee: "4915112345", ServiceAddr: "203.0.113.1"})
		h.do(step, &calls.AnswerCall{Call: id, Epoch: 1})
		return id
	}
	h.line("", "param SS_ENDPOINT_REGISTER_REPLACE 1")
	h.line("", "set phone 70005 max_contacts=1 monthly_max=0")
	register("", 1)
	for range 5000 / scale {
		talk("")
	}
	register("many calls", 2)
	h.line("reseller, many calls", "set phone 70005 monthly_max=1000000")
	id := talk("many calls")
	h.line("reseller, many calls", "topup top.3 0.01")
	h.now = h.now.Add(h.liveCall(id).Granted - time.Second)
	h.do("many calls", &calls.ExtendCall{Call: id, Epoch: 1, QuotaSeq: h.liveCall(id).QuotaSeq + 1})
	for _, id := range h.state.Calls.OwnedCalls("n1", h.incs["n1"]) {
		h.do("many calls", &calls.EndCall{Call: id, Epoch: 1, How: calls.EndFact, Reason: core.EndNormal})
	}
}

// overrun lets an account with many live calls run short of money, replace its device and break a fraud rule. The
// function after runs after each entry that ends calls.
func (h *hostile) overrun(live int, after func()) {
	register := func(step string, port uint16) {
		h.do(step, &directory.PutBinding{
			Number: "70006", CallID: fmt.Sprint(h.index), Contacts: []directory.Contact{{URI: fmt.Sprint("sip:h:", port), For: time.Hour}},
			Flow: directory.Flow{ServiceAddr: "203.0.113.1", Via: "udp", Peer: core.Addr{Port: port}},
		})
	}
	start := func(step string) core.CallID {
		id := callID(int(h.index))
		h.do(step, &calls.StartCall{Call: id, Phone: "70006", Source: core.Addr{Port: 1}, Callee: "4915112345", ServiceAddr: "203.0.113.1"})
		return id
	}
	fill := func() (id core.CallID) {
		for range live {
			id = start("")
			h.do("", &calls.AnswerCall{Call: id, Epoch: 1})
		}
		h.now = h.now.Add(5 * time.Second)
		return id
	}
	drain := func() {
		for n := 0; h.state.Calls.CountOwned("n1") > 0; n++ {
			if after(); n > live/10 {
				h.t.Fatalf("%d calls were not ended", h.state.Calls.CountOwned("n1"))
			}
			h.do("end many calls", &fsm.Tick{})
		}
		after()
	}
	h.line("", "param SS_ENDPOINT_REGISTER_REPLACE 1")
	h.line("", "set phone 70006 max_contacts=1")
	register("", 1)
	id := fill()
	a := h.state.Ledger.FindAccount("top.3")
	h.line("", "set account top.3 allow_debt=false credit=%s", a.Balance.Reserved-a.Balance.Funds)
	h.do("reclaim from many calls, rejected", &calls.ExtendCall{Call: id, Epoch: 1, QuotaSeq: h.liveCall(id).QuotaSeq + 1})
	h.line("", "set account top.3 allow_debt=true")
	register("end many calls", 2)
	drain()
	h.line("", "set fraud-rule crowd prefixes=49 max_parallel=%d", live)
	fill()
	start("end many calls, rejected")
	drain()
	h.do("", &fsm.Delete{Entity: core.SubjectFraudRule, ID: "crowd"})
}

// The remaining calls must also end on a replica that starts from a snapshot in between.
func TestManyCallsEndInSteps(t *testing.T) {
	h := newHostile(t, 500)
	written := h.state.Counts().CDRs
	h.overrun(300, func() {
		if n := h.state.Counts().CDRs - written; n > 70 {
			t.Errorf("one log entry has ended %d calls", n)
		}
		if err := h.state.Check(); err != nil {
			t.Error(err)
		}
		written, h.state = h.state.Counts().CDRs, copyOf(t, h.state)
	})
}

func (h *hostile) round(n, scale int) {
	h.now = h.now.Add(2 * time.Hour)
	h.do("import", &fsm.Tick{})
	h.changeRates()
	h.changeRecords()
	h.signIn()
	h.signal()
	h.pay(n, scale)
	h.itemise(n, scale)
	h.crowd(scale)
	h.overrun(5000/scale, func() {})
}

// BenchmarkTenantCommands fails if the median time of any step exceeds maxApplyTime. Run it with -v to see all steps.
func BenchmarkTenantCommands(b *testing.B) {
	for b.Loop() {
		h, slowest := newHostile(b, 1), time.Duration(0)
		for n := range 9 {
			h.round(n, 1)
		}
		for _, step := range slices.Sorted(maps.Keys(h.took)) {
			times := slices.Sorted(slices.Values(h.took[step]))
			median := times[len(times)/2]
			if b.Log(step, median); median > maxApplyTime {
				b.Errorf("%s takes longer than %v", step, maxApplyTime)
			}
			slowest = max(slowest, median)
		}
		b.ReportMetric(slowest.Seconds()*1000, "ms/slowest-command")
	}
}

// A new kind of command must either be measured by the benchmark, or be listed here as out of a tenant's reach.
func TestTenantBenchmarkCoversAllCommands(t *testing.T) {
	others := strings.Fields(`Beat Refused GatewayHealth SetParameter PutBlacklistEntry DeleteBlacklistEntry NodeUp NodeDown
		RaiseFeatureLevel HandOver SetDrain RemoveMember ForgetDays BuyPackage Registered AdmitMember Reseal Compare ClearIncidents
		UnlockUser ChargeExternal Originate TransferCall Play InstallAlarmRules ReportSymptoms SetAlarm RaiseAlarm Deliver Redeliver
		BackupTaken ImportNumbers ActivateNumbers AdvanceMailing AdvanceSink SeekSink AdvanceTime SetHome PurgeCDRs Listen
		PutSegment FinishOrder SealHistory EraseCustomer AbandonSegment
		MailVoicemail GenerateCards SetCardStatus RedeemCard ChangeVoters Ordered AdvanceInvoiceMail AssignPayment ImportDIDs
		MailBalance SetInvoiceNumbers SingleSignOn
		BeginBranch StandDown ResumeDuties AdoptCall Report StartRating SteerRating BookRating`)
	h := newHostile(t, 500)
	h.round(0, 500)
	for kind := core.Kind(1); kind <= core.LastKind; kind++ {
		if kind != core.KindChange && h.kinds[kind] == slices.Contains(others, kind.String()) {
			t.Errorf("%s must be either in BenchmarkTenantCommands or in this test's list", kind)
		}
	}
}
