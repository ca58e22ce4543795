package api

import (
	"encoding/hex"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"tandem/node/client"
)

func TestTryMessage(t *testing.T) {
	w := newWorld(t)
	w.business()
	for _, put := range [][3]string{
		{"PUT", "/header-rules/ticket", `{"direction":"incoming","action":"store","header":"X-Ticket","store_as":"ticket","messages":"all"}`},
		{"PUT", "/header-rules/tag", `{"direction":"outgoing","action":"add","header":"X-Tag","value":"{account}-{callee}"}`},
		{"PATCH", "/gateways/mapping/acme-in", `{"profile":{"header_rules":["ticket"]}}`},
		{"PATCH", "/gateways/routing/telco-out", `{"profile":{"header_rules":["tag"],"pass_headers":["X-*"],"user_phone":true}}`},
	} {
		if res, body := w.request(put[0], client.Prefix+put[1], w.token(client.RoleAdmin), put[2]); res.StatusCode >= 300 {
			t.Fatalf("%s: %s", put[1], body)
		}
	}
	if res, body := w.request("DELETE", client.Prefix+"/header-rules/tag", w.token(client.RoleAdmin), ""); res.StatusCode != 409 {
		t.Errorf("deleting a rule in use: %d %s", res.StatusCode, body)
	}
	const ends = "From: <sip:442071234567@a.example>;tag=1\nTo: <sip:8613800138000@b.example>"
	call := w.place(1, "8613800138000")
	ctx, c, before := t.Context(), w.as(client.RoleRouting), w.state.Hash()
	got, _, err := c.TryMessage(ctx, client.TrialRequest{
		MappingGateway: "acme-in", Message: "INVITE sip:8613800138000@b.example SIP/2.0\n" + ends + "\nX-Ticket: 7\nContent-Length: 999\n",
	})
	message := got.Message
	want := client.Trial{MappingGateway: "acme-in", RoutingGateway: "telco-out", Stored: map[string]string{"ticket": "7"}, Message: message, Steps: []client.TrialStep{
		{Rule: "ticket", Direction: "incoming", Outcome: "applied"}, {Rule: "tag", Direction: "outgoing", Outcome: "applied"},
	}}
	if diff := cmp.Diff(want, got); err != nil || diff != "" || !strings.HasPrefix(message, "INVITE sip:8613800138000@203.0.113.9:5060;user=phone ") {
		t.Errorf("%v %s\n%s", err, diff, message)
	}
	for want, in := range map[string]client.TrialRequest{
		"X-Tag: acme-8613800138000": {Call: hex.EncodeToString(call[:])},
		"603 Network Blocked":       {MappingGateway: "acme-in", RoutingGateway: "telco-out", Message: "SIP/2.0 603 Network Blocked\n" + ends},
		"X-Ticket: 8":               {MappingGateway: "acme-in", RoutingGateway: "telco-out", Message: "BYE sip:b.example SIP/2.0\n" + ends + ";tag=2\nX-Ticket: 8"},
		"has no rate":               {MappingGateway: "acme-in", Message: "INVITE sip:999@b.example SIP/2.0\n" + ends},
		"whole SIP message":         {MappingGateway: "acme-in", Message: "hello"},
		`"nobody" not found`:        {MappingGateway: "acme-in", RoutingGateway: "nobody", Message: "SIP/2.0 200 OK\n" + ends},
		"either a SIP message":      {},
	} {
		if got, _, err := c.TryMessage(ctx, in); !strings.Contains(fmt.Sprint(got, err), want) {
			t.Errorf("want %q, got %+v, %v", want, got, err)
		}
	}
	if w.state.Hash() != before {
		t.Error("a trial has changed the state")
	}
}
