package api

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/calls"
	"tandem/fsm/cards"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/schema"
	"tandem/fsm/stir"
	"tandem/media"
	"tandem/node/api/view"
	"tandem/node/client"
	"tandem/node/monitor/readiness"
)

// everyEntity returns all entities, including those that have operations of their own.
func everyEntity() (all []*core.Entity) {
	for kind := range core.SubjectKinds {
		if e := fsm.EntityOf(kind); e != nil {
			all = append(all, e)
		}
	}
	return all
}

// eachSetting calls f for the settings of all entities, and for the members of those settings.
func eachSetting(f func(e *core.Entity, setting *schema.Field)) {
	for _, e := range everyEntity() {
		for _, setting := range e.Fields() {
			f(e, setting)
			for _, member := range setting.Members {
				f(e, member)
			}
		}
	}
}

// CheckEveryKind tries to overwrite each object that the commands create, and to delete those that are in use.
func CheckEveryKind(t *testing.T, setup []core.Body) {
	w := newWorld(t)
	for _, body := range setup {
		w.must(body)
	}
	admin := w.token(client.RoleAdmin)
	for _, e := range everyEntity() {
		ids := w.state.IDs(e.Kind, "", 100)
		if len(ids) == 0 {
			t.Errorf("the catalog has no %s", e.Name())
		}
		for _, id := range ids {
			about, path := core.Subject{Kind: e.Kind, ID: id}, client.Prefix+readiness.PathOf(e)+"/"+strings.ReplaceAll(id, "#", "%23")
			revision := w.state.Access.Revision(about)
			if e.Path != "" {
				settings, _ := json.Marshal(schema.Of(w.state.Record(about)).Export())
				if res, _ := w.request(http.MethodPut, path, admin, string(settings)); res.StatusCode < http.StatusBadRequest {
					t.Errorf("a PUT without a condition replaces %s", about)
				}
			}
			r, err := w.admin.Readiness(t.Context(), e.Name(), id)
			if err != nil {
				t.Fatal(err)
			}
			if len(r.UsedBy) > 0 {
				res, body := w.request(http.MethodDelete, path, admin, "")
				for _, user := range r.UsedBy[:min(len(r.UsedBy), 20)] {
					if res.StatusCode != http.StatusConflict || !strings.Contains(body, user.Entity+" "+user.ID) {
						t.Errorf("%s is used by %v, and its deletion gets %d %s", about, user, res.StatusCode, body)
					}
				}
			}
			if w.state.Record(about) == nil || w.state.Access.Revision(about) != revision {
				t.Errorf("%s has changed", about)
			}
		}
	}
}

// indirectUses holds a case for each way in which an object is used without a reference. The last request of the script begins
// the use, and the release ends it.
var indirectUses = []struct {
	kind                      core.SubjectKind
	id, script, user, release string
	setting                   string // that names the object in plain text
}{
	{core.SubjectSound, "hello", `PUT /menus/m {"steps":[{"name":"a","action":"play","say":"beep hello"}]}`, "menu m", "DELETE /menus/m", "say"},
	{core.SubjectSound, "de.goodbye", `PUT /menus/m {"steps":[{"name":"a","action":"play","say":"goodbye"}]}
		PUT /access-numbers/700 {"service":"menu","menu":"m","language":"de"}`, "menu m", "DELETE /access-numbers/700", "language"},
	{core.SubjectSound, "hello", `PUT /phones/100 {"account":"acme","voicemail_greeting":"hello"}`, "phone 100", "DELETE /phones/100", "voicemail_greeting"},
	{core.SubjectSound, "hello", `PUT /phones/100 {"account":"acme","profile":{"hold_music":"hello"}}`, "phone 100", "DELETE /phones/100", "hold_music"},
	{core.SubjectSound, "hello", `PATCH /gateways/mapping/acme-in {"profile":{"hold_music":"hello"}}`, "mapping gateway acme-in", "DELETE /gateways/mapping/acme-in", "hold_music"},
	{core.SubjectSound, "hello", `PATCH /gateways/routing/telco-out {"profile":{"hold_music":"hello"}}`, "routing gateway telco-out", "DELETE /gateways/routing/telco-out", "hold_music"},
	{core.SubjectDID, "4930100", `PUT /dids/4930100 {"account":"acme"}`, "account acme", `PATCH /dids/4930100 {"account":null,"no_rest":true}`, ""},
	{core.SubjectDID, "4930100", `PUT /dids/4930100 {"account":"acme"}
		PATCH /dids/4930100 {"account":null}`, "account acme", `PATCH /dids/4930100 {"no_rest":true}`, ""},
	{core.SubjectPhone, "4930100", `PUT /dids/4930100 {"account":"acme"}
		PUT /phones/4930100 {"account":"acme"}`, "DID 4930100", `PATCH /dids/4930100 {"forward":"4420"}`, ""},
	{core.SubjectExchangeRate, "EUR", `PUT /exchange-rates/EUR {"value":"1.1"}
		PUT /rate-tables/euro {"currency":"EUR"}
		PUT /accounts/eurotel {"type":"carrier","currency":"EUR","rate_table":"euro"}`, "rate table euro", "DELETE /accounts/eurotel", ""},
	{core.SubjectExchangeRate, "EUR", `PUT /exchange-rates/EUR {"value":"1.1"}
		PUT /letterheads/default {"name":"Us","tax_currency":"EUR"}`, "letterhead default", "DELETE /letterheads/default", ""},
	{core.SubjectLetterhead, "default", `PUT /letterheads/default {"name":"Us"}
		PATCH /accounts/acme {"invoice_period":"month"}`, "account acme", `PATCH /accounts/acme {"invoice_period":null}`, ""},
	{core.SubjectLetterhead, "north", `PUT /accounts/north {"type":"customer","currency":"USD","is_reseller":true}
		PUT /letterheads/north {"name":"North"}
		PUT /accounts/shop {"type":"customer","currency":"USD","reseller":"north","invoice_period":"month"}`, "account shop", "DELETE /accounts/shop", ""},
	{core.SubjectTrustList, "roots", `PATCH /gateways/mapping/acme-in {"profile":{"verify_identity":"reject"}}`, "mapping gateway acme-in", "DELETE /gateways/mapping/acme-in", ""},
}

// run sends requests that must succeed, one on each line, and returns the headers of the last response.
func (v *testBrowser) run(script string) (h http.Header) {
	v.t.Helper()
	for line := range strings.Lines(script) {
		words := append(strings.SplitN(strings.TrimSpace(line), " ", 3), "")
		h = v.gets(http.StatusOK, words[0]+" "+words[1], words[2]).Header()
	}
	return h
}

func TestIndirectUsePreventsDeletion(t *testing.T) {
	for _, level := range []uint16{1, 2} {
		for _, c := range indirectUses {
			w := newWorldAt(t, level, func(*Config) {})
			w.business()
			admin := &testBrowser{world: w, ticket: w.token(client.RoleAdmin)}
			if c.kind == core.SubjectSound {
				admin.gets(http.StatusOK, "PUT /sounds/"+c.id, string(media.Tone().WAV()))
			} else if c.kind == core.SubjectTrustList {
				w.must(&fsm.Put{Record: &stir.TrustList{ID: c.id, Certificates: "-----BEGIN CERTIFICATE-----"}})
			}
			admin.run(c.script)
			remove := "DELETE " + readiness.PathOf(fsm.EntityOf(c.kind)) + "/" + c.id
			if level == 2 {
				if r, err := w.admin.Readiness(t.Context(), c.kind.String(), c.id); !strings.Contains(r.NoDelete, c.user) {
					t.Errorf("%s after %s is announced as %q, %v", remove, c.script, r.NoDelete, err)
				}
				if res := admin.send(remove, ""); res.Code != http.StatusConflict || !strings.Contains(res.Body.String(), c.user) {
					t.Errorf("%s after %s: %d %s", remove, c.script, res.Code, res.Body)
					continue
				}
				admin.run(c.release)
			}
			admin.run(remove)
		}
	}
}

func TestRangeDoesNotHoldItsPhones(t *testing.T) {
	w := newWorld(t)
	w.business()
	(&testBrowser{world: w, ticket: w.token(client.RoleAdmin)}).run(`PUT /dids/4930100 {"account":"acme","last":"4930199"}
		PUT /phones/4930100 {"account":"acme"}
		PUT /phones/4930101 {"account":"acme"}
		DELETE /phones/4930101
		DELETE /phones/4930100`)
}

// A new kind of object, or a new setting that names a sound, needs a decision about its use.
func TestEveryUseIsKnown(t *testing.T) {
	known := map[string]bool{}
	for name := range strings.SplitSeq("token,user,subscription,alarm rule,fraud rule,network list,lookup,sink,report schedule,"+
		"bound number,certificate,"+ // nothing depends on these
		"font,card batch,payment provider", ",") { // their Release rules protect them
		known[name] = true
	}
	for _, c := range indirectUses {
		known[c.kind.String()], known["setting "+c.setting] = true, true
	}
	eachSetting(func(e *core.Entity, f *schema.Field) {
		known[f.Ref] = true
		if f.Kind == schema.KindString && strings.Contains(f.Help, "sound") && !known["setting "+f.Name] && e.Kind != core.SubjectSound {
			t.Errorf("%s of %s may name a sound: add it to fsm.State.IndirectUsers and to indirectUses", f.Name, e.Name())
		}
	})
	for _, e := range everyEntity() {
		if !known[e.Name()] {
			t.Errorf("no setting refers to a %s: add its uses to fsm.State.IndirectUsers and to indirectUses, or list it here", e.Name())
		}
	}
}

func TestSoundIsReplacedOnlyOnRequest(t *testing.T) {
	w := newWorld(t)
	long := media.Sound(strings.Repeat("a", 500_000)) // has two parts
	for i, c := range []struct {
		sound media.Sound
		on    []client.Condition
		want  string
	}{
		{long, []client.Condition{client.IfNew}, client.OutcomeCreated},
		{media.Tone(), []client.Condition{client.IfNew}, ""},
		{media.Tone(), nil, client.OutcomeChanged},
		{media.Tone(), nil, client.OutcomeUnchanged},
	} {
		_, r, err := w.admin.PutSound(t.Context(), "hello", c.sound.WAV(), c.on...)
		if c.want == "" {
			wants(t, err, http.StatusPreconditionFailed, client.CodeExists)
		} else if err != nil || r.Outcome != c.want {
			t.Errorf("upload %d: %q, %v", i, r.Outcome, err)
		}
	}
}

// The second of two equal requests changes nothing, and says so.
func TestRepeatedChangeIsUnchanged(t *testing.T) {
	w := callingWorld(t)
	admin := &testBrowser{world: w, ticket: w.token(client.RoleAdmin)}
	admin.run(`PUT /users/olga {"role":"viewer"}
		PUT /phones/100 {"account":"acme"}
		PUT /channels/hook {"url":"http://127.0.0.1/hook"}
		PUT /card-batches/b {"value":"5","currency":"USD","rate_table":"retail"}`)
	w.must(&cards.Generate{Batch: "b", PINs: []core.Hash{{1}}})
	w.must(&directory.GatewayHealth{Gateway: "telco-out", Out: time.Hour})
	w.apply("", &access.SignIn{User: "olga", Source: "192.0.2.66"})
	source, _ := core.ParseAddr("192.0.2.10:5060")
	w.owned(&calls.StartCall{Call: core.CallID{1}, Source: source, SourceVia: "udp", Caller: "4930123", Callee: "442079460000", SIPCallID: "x"})
	streams := media.AppendStreams(nil, []media.StreamState{{State: media.State{Port: [2]uint16{20000, 20000}}}})
	w.owned(&calls.AnswerCall{Call: core.CallID{1}, Epoch: 1, Codec: "PCMA", DialogA: savedLeg(), DialogB: savedLeg(), Media: streams})
	call := view.CallID(core.CallID{1})
	admin.run(`PUT /calls/` + call + `/playback {"sound":"tone","times":50}`)
	for _, c := range [][3]string{
		{`PUT /areas/a?replace=true {"prefixes":["4420"]}`, client.OutcomeCreated},
		{`PATCH /accounts/acme {"name":"Acme","max_calls":5,"currency":"USD"}`, client.OutcomeChanged, "name,max_calls"},
		{`PATCH /accounts/acme {}`, client.OutcomeUnchanged},
		{`POST /accounts/telco/lock`, client.OutcomeChanged, "locked"},
		{`PUT /params/DID_REST_DAYS {"value":"7"}`, client.OutcomeChanged},
		{`PUT /blacklist/4930123 {"forever":true}`, client.OutcomeApplied},
		{`PUT /blacklist/198.51.100.0%2F24 {"forever":true}`, client.OutcomeApplied},
		{`POST /card-batches/b/status {"status":"active"}`, client.OutcomeApplied},
		{`POST /users/olga/unlock {}`, client.OutcomeApplied},
		{`POST /gateways/routing/telco-out/resume`, client.OutcomeApplied},
		{`DELETE /calls/` + call + `/playback`, client.OutcomeApplied},
		{`POST /nodes/n1/drain {}`, client.OutcomeApplied},
		{`POST /nodes/n1/undrain`, client.OutcomeApplied},
		{`DELETE /phones/100/credentials`, client.OutcomeUnchanged},
		{`POST /channels/hook/retry`, client.OutcomeUnchanged},
		{`DELETE /channels/hook/deliveries`, client.OutcomeUnchanged},
	} {
		request := c[0]
		if h := admin.run(request); h.Get(client.HeaderOutcome) != c[1] || h.Get(client.HeaderChanged) != c[2] {
			t.Errorf("%s: %v", request, h)
		}
		if got := admin.run(request).Get(client.HeaderOutcome); got != client.OutcomeUnchanged {
			t.Errorf("%s, repeated: %q", request, got)
		}
	}
	admin.key = "k" // a retry gets the outcome of the first attempt
	for range 2 {
		if h := admin.run(`PATCH /accounts/acme {"max_calls":6}`); h.Get(client.HeaderChanged) != "max_calls" {
			t.Errorf("with a key: %v", h)
		}
	}
	admin.key = ""
	admin.run(`PUT /areas/b {"prefixes":["4421"]}`)
	undo := fmt.Sprintf("POST /audit/%d/undo", w.state.Access.Revision(core.Subject{Kind: core.SubjectArea, ID: "b"}))
	for _, want := range []string{client.OutcomeDeleted, client.OutcomeUnchanged} {
		if got := admin.run(undo).Get(client.HeaderOutcome); got != want {
			t.Errorf("undo: %q, want %q", got, want)
		}
	}
	admin.run(`PATCH /users/olga {"password":"` + userPassword + `"}`)
	trail, err := w.admin.Audit(t.Context(), client.AuditQuery{})
	if c := trail.Items; err != nil || !strings.Contains(c[0].NoUndo, "password") || c[2].Undoable || c[2].NoUndo != "already undone" {
		t.Errorf("%+v, %v", c[:3], err)
	}
}

// A new command that can succeed without an effect must be added to fsm.State.leftUnchanged.
func TestEveryCommandTellsItsEffect(t *testing.T) {
	observed := strings.Fields(`Put TopUp SetParameter PutBlacklistEntry ResumeDuties RaiseFeatureLevel SetDrain SetCredential SetCardStatus
		Play ActivateNumbers UnlockUser SetAlarm Redeliver SetHome OrderDID SteerRating`)
	// These commands store something or start a job whenever they are accepted, or their response counts what they have changed.
	effective := strings.Fields(`Delete ImportRates ActivateRates DeleteBlacklistEntry AdoptCall RemoveMember SeekSink ForgetDays
		ChargeExternal BuyPackage AssignPayment AdmitMember SetRate RollbackRates Originate TransferCall GenerateCards
		RedeemCard Change ClearIncidents ImportNumbers Compare SignIn SingleSignOn TouchSession EndSession EnrolTOTP
		RequestReset ResetPassword Listen RaiseAlarm AdvanceTime PurgeCDRs SealHistory EraseCustomer AbandonSegment
		SetInvoiceNumbers IssueInvoice CreditInvoice SendInvoice ImportDIDs StartRating`)
	for kind := range core.LastKind + 1 {
		if kind.Administrative() && slices.Contains(observed, kind.String()) == slices.Contains(effective, kind.String()) {
			t.Errorf("add %s to one of the lists", kind)
		}
	}
}
