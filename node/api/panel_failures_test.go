package api

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/node/api/internal/problem"
	"tandem/node/client"
	"tandem/node/client/vos"
)

// useToken gives the listener a new token, and returns the token's ID.
func (p *panelWorld) useToken(s client.TokenSettings) string {
	s.Name = client.NewKey()
	token, _, err := p.admin.CreateToken(p.t.Context(), s)
	p.ok(err)
	p.secret = token.Secret
	return token.ID
}

func TestPanelHasTheRightsOfItsToken(t *testing.T) {
	p := newPanelWorld(t)
	for _, limited := range []client.TokenSettings{
		{Role: client.RoleViewer},
		{Role: client.RoleAdmin, Scopes: []string{"get-session", "accounts:read"}},
		{Role: client.RoleAdmin, Networks: []string{"127.0.0.1"}},
	} {
		p.useToken(limited)
		p.expect("Pay", payAcme, -90002)
		p.expect("ModifyGatewayMapping", `{"name":"acme-in","lockType":3}`, -90002)
	}
	p.ok(p.admin.PutAccount(t.Context(), "shop", client.AccountSettings{Type: "customer", Currency: "USD", RateTable: "retail", IsReseller: true}))
	p.useToken(client.TokenSettings{Role: "reseller", Reseller: "shop"})
	p.expect("GetCustomer", askAcme, -90002, "reseller")
	p.expect("Pay", payAcme, -90002, "reseller")

	p.ok(p.admin.PatchMappingGateway(t.Context(), "acme-in", client.Patch{"note": "call 442079460000"}))
	p.useToken(client.TokenSettings{Role: client.RoleBilling, HideNumbers: true})
	p.expect("ModifyGatewayMapping", p.edited("GetGatewayMapping", `{}`, `{"capacity":5}`), -90002, "number")
	p.expect("GetCurrentCall", `{"callerE164s":["442079460000"]}`, -90002, "number")
	p.expect("GetCurrentCall", `{"calleeE164s":["442079460000"]}`, -90002, "number")
	p.expect("GetCurrentCall", `{}`, 0)

	p.useToken(client.TokenSettings{Role: client.RoleAdmin, Scopes: []string{"get-session", "gateways"}})
	p.expect("GetGatewayMapping", `{}`, 0)
	p.expect("ModifyGatewayMapping", `{"name":"acme-in","capacity":5}`, -90002, "accounts:read")
	p.expect("ModifyGatewayRouting", `{"name":"telco-out","capacity":5}`, -90002, "accounts:read")

	id := p.useToken(client.TokenSettings{Role: client.RoleBilling, Networks: []string{"192.0.2.1"}})
	p.expect("Pay", payAcme, 0, `"money":105.00`)
	p.ok(p.admin.RevokeToken(t.Context(), id))
	p.expect("GetCustomer", askAcme, -90002)
}

func TestPanelCannotReleaseWhatTheImportHolds(t *testing.T) {
	p := newPanelWorld(t)
	p.expect("ModifyCustomer", `{"account":"acme","memo":"`+vos.NoteWaiting+`"}`, -10124, "reserved")
	for _, note := range []string{vos.NoteWaiting, vos.NoteMoving + " after payment 7"} {
		p.ok(p.admin.PatchAccount(t.Context(), "acme", client.Patch{"locked": true, "note": note}))
		p.expect("Pay", payAcme, -90003, note)
		for _, change := range []string{`"lockType":0`, `"lockType":1`, `"memo":""`, `"limitMoney":9`} {
			p.expect("ModifyCustomer", `{"account":"acme",`+change+`}`, -90003, note)
		}
		p.ok(p.admin.PatchAccount(t.Context(), "telco", client.Patch{"note": note}))
		p.expect("ModifyGatewayMapping", `{"name":"acme-in","lockType":3}`, -90003, note)
		p.expect("ModifyGatewayRouting", `{"name":"telco-out","lockType":3,"capacity":7}`, -90003, note)
		p.expect("ModifyGatewayRouting", `{"name":"telco-out","lockType":3}`, 0)
	}
	p.ok(p.admin.PatchAccount(t.Context(), "acme", client.Patch{"note": ""}))
	p.ok(p.admin.PatchAccount(t.Context(), "telco", client.Patch{"note": ""}))
	held := client.Patch{"disabled": true, "note": vos.NoteDisabled}
	p.ok(p.admin.PatchMappingGateway(t.Context(), "acme-in", held))
	p.ok(p.admin.PatchRoutingGateway(t.Context(), "telco-out", held))
	p.expect("ModifyGatewayMapping", `{"name":"acme-in","lockType":0}`, -90003)
	p.expect("ModifyGatewayRouting", `{"name":"telco-out","lockType":0,"memo":""}`, -90003)
}

func TestPanelKeepsImportedSettings(t *testing.T) {
	p, ctx := newPanelWorld(t), t.Context()
	for _, table := range []string{"acme-rates", "private-7"} {
		p.ok(p.admin.PutRateTable(ctx, table, client.RateTableSettings{Currency: "USD"}))
		p.ok(p.admin.PatchAccount(ctx, "acme", client.Patch{"rate_table": table, "note": "[VOS3000 id 7]"}))
		p.expect("ModifyCustomer", `{"account":"acme","feeRateGroup":"retail"}`, -10124, "private rates")
	}
	p.expect("ModifyCustomer", `{"account":"telco","memo":"[VOS3000 id 8]"}`, -10124, "reserved")
	p.expect("ModifyCustomer", p.edited("GetCustomer", askAcme, `{"memo":"new"}`), 0)
	if a, _, err := p.admin.Account(ctx, "acme"); a.Note != "new [VOS3000 id 7]" {
		t.Errorf("note %q: %v", a.Note, err)
	}
}

func TestPanelOpensNoGatewayByAccident(t *testing.T) {
	p := newPanelWorld(t)
	for kind, list := range map[string]string{"GatewayMapping": "callout", "GatewayRouting": "callin"} {
		for _, field := range []string{list + "CallerPrefixes", list + "CalleePrefixes"} {
			p.expect("Modify"+kind, p.edited("Get"+kind, `{}`, `{"`+field+`":"900"}`), -10124, "allowed or blocked")
		}
	}
	p.ok(p.admin.PatchMappingGateway(t.Context(), "acme-in", client.Patch{"rules": client.Patch{"deny_callee": []string{""}}}))
	p.expect("ModifyGatewayMapping", `{"name":"acme-in","calloutCalleePrefixes":"449","calloutCalleePrefixesAllow":false}`, -10124, "no VOS3000 syntax")
	p.ok(p.admin.PatchMappingGateway(t.Context(), "acme-in", client.Patch{"username": "pbx", "password": "a long secret for it"}))
	for _, none := range []string{"", " , "} {
		p.expect("ModifyGatewayMapping", `{"name":"acme-in","remoteIps":"`+none+`"}`, -10124, "any address")
	}
}

type panelRequest struct {
	operation, body string
	code            int
}

func hostilePanelRequests() []panelRequest {
	const pay, gateway, cdrs = `{"ownerName":"acme","ownerType":2,"money":`, `{"name":"acme-in","lockType":3,`, `{"accounts":["acme"],`
	requests := []panelRequest{
		{"DeleteCustomer", `{"account":"acme"}`, -90001},
		{"../../api/v1/tokens", `{}`, -90001},
		{"Pay", `[]`, -12103},
		{"Pay", pay + `null}`, -12103},
		{"Pay", payAcme + payAcme, -10124},
		{"Pay", payAcme + strings.Repeat(" ", 1<<20), -10124},
		{"Pay", strings.Repeat(`{"a":`, 100_000), -10124},
		{"Pay", `{"ownerName":"acme","ownerType":6,"money":1}`, -10124},
		{"Pay", `{"ownerName":"telco","ownerType":2,"money":1}`, -10124},
		{"Pay", `{"ownerName":"x/../acme","ownerType":2,"money":1}`, -10007},
		{"Pay", `{"ownerName":"..","ownerType":2,"money":1}`, -10007},
		{"GetCustomer", `{"accounts":[""]}`, -10124},
		{"GetCustomer", `{"accounts":[` + strings.Repeat(`1,`, 10_000) + `1]}`, -10124},
		{"GetCdr", cdrs + `"beginTime":"20260101","endTime":"20260404"}`, -10033},
		{"GetCdr", cdrs + `"beginTime":"20260102","endTime":"20260101"}`, -10124},
		{"GetCdr", cdrs + `"beginTime":"20260230","endTime":"20260301"}`, -10124},
		{"CreateCustomer", `{"account":"new","money":"much"}`, -10124},
		{"CreateCustomer", `{"account":"new","ctdBillingType":1}`, -10124},
		{"ModifyCustomer", `{"account":"acme","money":1000}`, -10124},
		{"ModifyCustomer", `{"account":"acme","limitMoney":"-1"}`, -10124},
		{"ModifyGatewayMapping", gateway + `"capacity":0}`, -10124},
		{"ModifyGatewayMapping", gateway + `"capacity":4294967296}`, -10124},
		{"ModifyGatewayMapping", gateway + `"calloutCalleePrefixes":"449"}`, -10124},
		{"ModifyGatewayMapping", gateway + `"rewriteRulesOutCaller":"1:none"}`, -10124},
	}
	for _, rest := range []string{
		`"NaN"`, `1e999`, `1e18`, `1e-9`, `"0x1p4"`, `"1,5"`, `true`, `[1]`, `1,"money":2`, `1,"currency":"EUR"`, `1,"memo":"\u0000"`, "1,\"memo\":\"\xff\"",
	} {
		requests = append(requests, panelRequest{"Pay", pay + rest + "}", -10124})
	}
	return requests
}

func TestPanelRejectsHostileInput(t *testing.T) {
	p := newPanelWorld(t)
	everything := func() string {
		return p.expect("GetAllCustomers", `{"type":1}`, 0) + p.expect("GetGatewayMapping", ``, 0)
	}
	before := everything()
	for _, r := range hostilePanelRequests() {
		p.expect(r.operation, r.body, r.code, `"exception"`)
	}
	if after := everything(); after != before {
		t.Errorf("rejected requests changed %s to %s", before, after)
	}
}

func FuzzPanel(f *testing.F) {
	operations := []string{"Pay", "CreateCustomer", "ModifyCustomer", "ModifyGatewayMapping", "GetCdr", "GetCustomer"}
	for _, r := range hostilePanelRequests() {
		f.Add(r.body[:min(len(r.body), 200)])
	}
	f.Fuzz(func(t *testing.T, body string) {
		p := newPanelWorld(t)
		for _, operation := range operations {
			p.post(operation, body)
		}
	})
}

// lostReplies commits commands, but can replace their results with an error, as when the leader dies before it replies.
type lostReplies struct {
	*world
	lose func() error
}

func (l *lostReplies) Propose(ctx context.Context, class cluster.Priority, key string, body core.Body) (fsm.Result, error) {
	r, err := l.world.Propose(ctx, class, key, body)
	if lost := l.lose(); lost != nil {
		return fsm.Result{}, lost
	}
	return r, err
}

// skippedRetries commits the first command but loses its result. It rejects the others without a look at their keys.
type skippedRetries struct {
	*world
	code      core.Code
	committed bool
}

func (s *skippedRetries) Propose(ctx context.Context, class cluster.Priority, key string, body core.Body) (fsm.Result, error) {
	if s.code == core.OK {
		return s.world.Propose(ctx, class, key, body)
	}
	if s.committed {
		return fsm.Result{Code: s.code, Index: 99}, nil
	}
	s.committed = true
	_, _ = s.world.Propose(ctx, class, key, body) // the test checks the balance
	return fsm.Result{}, cluster.ErrTimeout
}

// Clients take an error with a log index as final, and the console then uses a new idempotency key.
func TestSkippedRetryIsNotFinal(t *testing.T) {
	for _, code := range []core.Code{core.StaleCommand, core.Internal, core.KeyReused} {
		synctest.Test(t, func(t *testing.T) {
			leader := &skippedRetries{}
			leader.world = newOfflineWorld(t, func(c *Config) { c.Proposer = leader })
			p := withPanel(leader.world)
			p.expect("CreateCustomer", `{"account":"acme"}`, 0)
			leader.code = code
			p.expect("Pay", payAcme, -90005, "reference panel-")
			p.expect("GetCustomer", askAcme, 0, `"money":5.00`)
			if index := problem.FromResult(fsm.Result{Code: code, Index: 99}).Index; index != 0 {
				t.Errorf("%s: the error has the index %d", code, index)
			}
		})
	}
}

func TestPanelPaysOnceWhenRepliesAreLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader := &lostReplies{}
		leader.world = newOfflineWorld(t, func(c *Config) { c.Proposer = leader })
		p, replies := withPanel(leader.world), 0
		leader.lose = func() error {
			replies++
			return []error{nil, cluster.ErrTimeout, cluster.ErrNoLeader}[replies%3]
		}
		p.expect("CreateCustomer", `{"account":"acme","money":100}`, 0)
		p.expect("ModifyCustomer", p.edited("GetCustomer", askAcme, `{"limitMoney":1}`), 0)
		p.expect("Pay", payAcme, 0, `"money":105.00`)

		t.Log("no reply ever arrives")
		leader.lose = func() error { return cluster.ErrTimeout }
		p.expect("Pay", payAcme, -90005, "reference panel-")
		p.expect("GetCustomer", askAcme, 0, `"money":110.00`)
		p.expect("CreateCustomer", `{"account":"new","money":7}`, -90005, "opening balance of 7.00 was not booked")

		t.Log("the retry is rejected before it reaches the state machine")
		leader.lose = func() error {
			p.before = func(r *http.Request) { r.Header.Del("Authorization") }
			return cluster.ErrTimeout
		}
		p.expect("Pay", payAcme, -90005)
		p.before = func(*http.Request) {}

		t.Log("the leader dies after its reply")
		leader.lose = func() error {
			p.breakWith(cluster.ErrNoLeader)
			return nil
		}
		p.expect("Pay", payAcme, 0, `"payMoney":5.00`)
		p.expect("Pay", payAcme, -90004, "no leader")
		p.breakWith(nil)
		p.expect("GetCustomer", askAcme, 0, `"money":120.00`)
	})
}
