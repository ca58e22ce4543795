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
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/node/api/internal/redact"
	"tandem/node/client"
)

// withAudio returns a world with these CDRs: 1 has no measurements, 2 is good, 3 has loss from the callee, and 4 and 5 have no audio
// from the caller. CDR 5 is a call to a DID, so its caller is the carrier.
func withAudio(t *testing.T) (*world, []calls.CDR) {
	w := newWorld(t)
	w.resale()
	first, _, _ := w.cdrs.Get(t.Context(), 1)
	good := cdrs.AudioStats{Watched: 20_000, Packets: 1000, Jitter: 2}
	lossy, silent := cdrs.AudioStats{Watched: 20_000, Packets: 900, Lost: 100}, cdrs.AudioStats{Watched: 20_000, Silence: 20_000}
	var rows []calls.CDR
	for i, sides := range [][2]cdrs.AudioStats{{good, good}, {good, lossy}, {silent, good}, {silent, good}} {
		r := first
		r.Seq, r.MediaA.Audio, r.MediaB.Audio = uint64(2+i), sides[0], sides[1]
		rows = append(rows, r)
	}
	rows[3].DID = "4930"
	noError(t, w.cdrs.Append(&fsm.Applied{Index: w.index + 1, CDRs: rows}))
	return w, append([]calls.CDR{first}, rows...)
}

func TestSearchByAudio(t *testing.T) {
	w, _ := withAudio(t)
	for q, want := range map[client.CDRQuery]string{
		{Audio: "bad"}: "[5 4 3]", {Audio: "good"}: "[2]", {Audio: "unknown"}: "[1]", {Audio: "loss"}: "[3]", {Audio: "jitter"}: "[]",
		{AudioFault: "caller"}: "[5 4]", {AudioFault: "carrier"}: "[5 3]", {AudioFault: "customer"}: "[4]",
		{Audio: "no-audio", AudioFault: "callee"}: "[]", {MaxMOS: 3.41}: "[5 4 3]", {MaxMOS: 3.4}: "[5 4]",
	} {
		list, err := w.admin.CDRs(t.Context(), q)
		got := []uint64{}
		for _, r := range list.Items {
			got = append(got, r.Seq)
		}
		if err != nil || fmt.Sprint(got) != want {
			t.Errorf("%+v: got %v, %v; want %s", q, got, err, want)
		}
	}
	for _, query := range []string{"max_mos=0.5", "max_mos=NaN", "max_mos=6", "audio=poor", "audio_fault=us"} {
		if res, body := w.request(http.MethodGet, "/api/v1/cdrs?"+query, w.token(client.RoleAdmin), ""); res.StatusCode/100 != 4 {
			t.Errorf("%s: %d %s", query, res.StatusCode, body)
		}
	}
}

func TestCustomersDoNotSeeVerdicts(t *testing.T) {
	w, _ := withAudio(t)
	made := client.NewCredential()
	w.must(&fsm.Put{Record: &access.Token{ID: made.ID, Name: "bakery", Role: access.RolePortal, Account: "bakery", Hash: made.Hash()}})
	if res, body := w.request(http.MethodGet, "/api/v1/cdrs", made.String(), ""); res.StatusCode != http.StatusOK || strings.Contains(body, `"mos_`) || strings.Contains(body, `"audio_`) {
		t.Errorf("%d %s", res.StatusCode, body)
	}
	for _, path := range []string{"/cdrs?audio_fault=carrier", "/cdrs/export?max_mos=3", "/reports/audio"} {
		if res, body := w.request(http.MethodGet, "/api/v1"+path, made.String(), ""); res.StatusCode != http.StatusForbidden && res.StatusCode != http.StatusNotFound {
			t.Errorf("%s: %d %s", path, res.StatusCode, body)
		}
	}
}

func TestAudioReport(t *testing.T) {
	w, _ := withAudio(t)
	r, err := w.admin.Report(t.Context(), "audio", client.ReportQuery{})
	noError(t, err)
	for i, want := range []string{"[[eurotel 50.0 4 1 1 0 0 25.0 2.46 1]]", "[[bakery 25.0 4 1 0 0 0 50.0 2.46 1]]"} {
		if got := fmt.Sprint(r.Tables[i].Rows); got != want {
			t.Errorf("%s: got %s, want %s", r.Tables[i].Title, got, want)
		}
	}
}

// A figure that was not measured is never written as zero.
func TestAudioInEachOutput(t *testing.T) {
	_, rows := withAudio(t)
	rows = []calls.CDR{rows[0], rows[2]}
	rows[1].Seq = 2
	outputs := textOutputs(t, rows, core.Serials{})
	csv := []string{",unknown,unknown,,,,,,,,,", ",good,loss,,callee,4.41,3.41,0,10,0.002,0,"}
	for name, want := range map[string][]string{
		"export.csv": csv, "sink.csv": csv,
		"api.jsonl":           {`"audio_a":"unknown","audio_b":"unknown"}`, `"audio_fault_b":"callee","mos_a":4.41,"mos_b":3.41,"loss_a":0,"loss_b":10,`},
		"sink.jsonl":          {`"mos_a":null`, `"mos_b":3.41,"loss_a":0,`},
		"sink-clickhouse.txt": {"unknown\t\t\t\\N\t\\N", "callee\t4.41\t3.41\t0\t10\t0.002\t0\t\\N"},
	} {
		if slices.ContainsFunc(want, func(part string) bool { return !strings.Contains(string(outputs[name]), part) }) {
			t.Errorf("%s lacks one of %q:\n%s", name, want, outputs[name])
		}
	}
	if got := parquetColumns(t, historyFile(t, rows, core.Serials{}))["loss_a"]; !strings.HasSuffix(got, "[<null> 0]") {
		t.Errorf("the column loss_a is %s", got)
	}
}

// In a call to a DID, the customer is on the callee's side and the carrier on the caller's side.
func TestPartiesOfADIDDoNotSeeEachOthersAudio(t *testing.T) {
	measured := client.Media{Packets: 100, Silence: 5, ReportedLoss: new(2.5)}
	for _, did := range []string{"", "4930"} {
		r := client.CDR{Account: "acme", Carrier: "telco", DID: did, MediaA: measured, MediaB: measured}
		c := client.Call{Account: "acme", Carrier: "telco", DID: did, MediaA: measured, MediaB: measured}
		for _, party := range []ledger.Account{{ID: "acme", Type: ledger.Customer}, {ID: "telco", Type: ledger.Carrier}} {
			for _, body := range []any{r, c} {
				seen, err := redact.Portal{Account: &party}.Redact(body)
				text, _ := json.Marshal(seen)
				if err != nil || strings.Contains(string(text), `"reported_loss"`) != (did == "") || strings.Contains(string(text), `"silence"`) != (did == "") {
					t.Errorf("%s sees %s, %v", party.ID, text, err)
				}
			}
		}
	}
}

// A CDR of feature level 1 has round-trip times, but its audio was not measured.
func TestOlderCDRsHaveNoAudioDelay(t *testing.T) {
	_, rows := withAudio(t)
	for i, measured := range []bool{false, true} {
		r := rows[i]
		r.Seq, r.MediaA.RoundTrip, r.MediaB.RoundTrip = 1, 40*time.Millisecond, 40*time.Millisecond
		if text := textOutputs(t, []calls.CDR{r}, core.Serials{})["api.jsonl"]; strings.Contains(string(text), `"audio_delay"`) != measured {
			t.Errorf("measured: %v: %s", measured, text)
		}
	}
}
