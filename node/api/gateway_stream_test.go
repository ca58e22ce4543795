package api

import (
	"fmt"
	"testing"

	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/node/client"
)

// The connections of voice agents and copies may reach private addresses, so no tenant may choose their URLs or receivers.
func TestTenantsCannotDirectAudio(t *testing.T) {
	w := newWorld(t)
	w.resale()
	w.must(&fsm.Put{Record: &directory.Phone{Number: "77", Account: "bakery"}})
	agent := &directory.RoutingGateway{ID: "north.bot", Account: "bakery", Stream: directory.Stream{URL: "wss://agent.example/a"}}
	w.must(&fsm.Put{Record: agent})
	w.must(&fsm.Put{Record: &directory.RoutingGateway{ID: "north.notes", Account: "bakery", Stream: directory.Stream{URL: "wss://notes.example", Copies: true}}})
	requests := [][2]string{
		{"PUT /gateways/routing/north.new", `{"account":"bakery","url":"wss://tenant.example"}`},
		{"PUT /gateways/routing/north.new2", `{"account":"bakery","url":"wss://tenant.example","receives_copies":true}`},
		{"PATCH /gateways/routing/north.bot", `{"url":"wss://tenant.example"}`},
		{"PUT /gateways/routing/north.bot?replace=true", `{"account":"bakery","url":"wss://tenant.example/b"}`},
		{"PATCH /gateways/routing/north.notes", `{"url":"wss://tenant.example"}`},
		{"PATCH /accounts/bakery", `{"copy_to":"north.notes"}`},
		{"PATCH /phones/77", `{"profile":{"copy_to":"north.notes"}}`},
	}
	token, _, err := w.admin.CreateToken(t.Context(), client.TokenSettings{Name: "north", Role: access.RoleReseller, Reseller: "north", MayListen: true})
	if err != nil {
		t.Fatal(err)
	}
	for name, settings := range map[string]client.Patch{
		"ann": {"role": access.RolePortal, "account": "bakery", "may_listen": true},
		"rob": {"role": access.RoleReseller, "account": "north", "may_listen": true},
	} {
		v := w.user(name, settings)
		v.signIn(200, name, userPassword, "")
		for _, r := range requests {
			v.gets(403, r[0], r[1])
		}
	}
	staff, _, err := w.admin.CreateToken(t.Context(), client.TokenSettings{Name: "staff", Role: client.RoleAdmin, MayListen: true})
	if err != nil {
		t.Fatal(err)
	}
	customer, _, err := w.admin.CreateToken(t.Context(), client.TokenSettings{Name: "bakery", Role: access.RolePortal, Account: "bakery", MayListen: true})
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range requests {
		w.script(customer.Secret, "403 "+r[0]+" "+r[1])
		w.script(token.Secret, "403 "+r[0]+" "+r[1])
		w.script(staff.Secret, "200 "+r[0]+" "+r[1])
	}

	for _, c := range w.state.Access.Trail(0, len(requests), nil) {
		w.script(token.Secret, fmt.Sprintf("403 POST /audit/%d/undo", c.Seq))
	}
	w.script(token.Secret, "403 POST /phones/file/import number,copy_to 77,north.notes")
	// Every path ends in a command, which the state machine checks again.
	if r := w.state.Permits(access.Author{Reseller: "north"}, &fsm.Put{Record: agent}); r.Code != core.Forbidden {
		t.Errorf("a reseller's command gets %s", r.Code)
	}
}
