package privacy

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"

	"tandem/node/client"
)

func TestNumber(t *testing.T) {
	for number, want := range map[string]string{
		"": "", "112": "112", "1001": "xxxx", "5551234": "555xxxx", "+442071234567": "+44207xxxxxxx", "5551234#999": "555xxxxxxxx", "jürgen": "jüxxxx",
	} {
		if got := Number(number); got != want || Number(got) != want {
			t.Errorf("%q: got %q, want %q", number, got, want)
		}
	}
}

func TestText(t *testing.T) {
	for _, want := range []string{
		"to 442071xxxxxx.", "+44 (20) 71xx-xxxx", "212.555.xxxx", "06.12.34.xx.xx", "030/123xxxx", "sip:555xxxx@10.0.0.1,555xxxx", "442071xxxxxx.x",
		"555xxxx xxx", "2026-11-21 442071xxxxxx", "2026-11-21 10:00:00", "203.0.113.200:5060", "203.0.113.0/24", "spent 1200.500000 in 100000 calls",
	} {
		if got := Text(strings.ReplaceAll(want, "x", "9")); got != want || Text(got) != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func sampleCDR() client.CDR {
	const n = "442071234567"
	return client.CDR{
		Call: "00000000000000000000000000000001", Account: "acme", Source: "203.0.113.200:5060", RoutingGateway: "phone:" + n, DID: n, Routing: n,
		Caller: "24567", RawCaller: "24567", Callee: n, RawCallee: "+" + n, SentCallee: n, SentCaller: "24567", Detail: "24567 may not call " + n,
		SIPCallIDA: "4567_123@x", Stored: map[string]string{"last": "4567"}, Rate: &client.CallRate{Prefix: n},
		Attempts: []client.Attempt{{Callee: n, CallID: "4567"}}, Identity: &client.CallerIdentity{Caller: n, OrigID: "4567"},
	}
}

func TestMask(t *testing.T) {
	const n = "442071234567"
	r := sampleCDR()
	if masked := Mask(r); !reflect.DeepEqual(r, sampleCDR()) || masked.Call != r.Call || masked.Source != r.Source {
		t.Errorf("masking gave %+v and left %+v", masked, r)
	}
	text, err := json.Marshal(Mask([]any{
		r, nil, client.Event{Key: "4567", Subject: n}, client.Incident{Caller: n, Evidence: n}, client.AuditedChange{ID: n, Hash: "4567"},
		client.Alarm{Symptom: client.Symptom{Next: n}}, client.Traffic{Name: n}, struct{ NewField map[string][]*string }{map[string][]*string{n: {new(n)}}},
		client.ReportTable{Columns: []client.ReportColumn{{}, {Numeric: true}}, Rows: [][]string{{n, "10000000"}}},
	}))
	if err != nil || strings.Contains(string(text), "4567") || !strings.Contains(string(text), "10000000") {
		t.Errorf("%v: %s", err, text)
	}
}

func BenchmarkMaskCDR(b *testing.B) {
	r := sampleCDR()
	for b.Loop() {
		Mask(r)
	}
}
