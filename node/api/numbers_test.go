package api

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"tandem/fsm"
	"tandem/fsm/dids"
	"tandem/fsm/directory"
	"tandem/fsm/lists"
	"tandem/node/client"
)

func TestNumberImports(t *testing.T) {
	w := newWorld(t)
	w.must(&fsm.Put{Record: &lists.NumberTable{ID: "ported"}})
	c, ctx := w.as(client.RoleRouting), t.Context()
	has := func(want string) {
		t.Helper()
		var got []string
		for _, n := range []string{"441", "442", "443"} {
			facts, err := c.NumberFacts(ctx, n)
			if err != nil {
				t.Fatal(err)
			}
			got = append(got, facts.Tables["ported"])
		}
		if strings.Join(got, ",") != want {
			t.Errorf("the table has %q, want %s", got, want)
		}
	}
	var packed bytes.Buffer
	z := gzip.NewWriter(&packed)
	fmt.Fprint(z, "number,rn\n442,2\n441,1\n")
	z.Close()
	first, _, err := c.ImportNumbers(ctx, "ported", "replace", client.FileOf(packed.Bytes()), client.FileLayout{})
	if err != nil || first.Active.Rows != 2 {
		t.Fatalf("%+v, %v", first, err)
	}
	for _, wrong := range []string{"", "443,3\nx", "10-20\n15-25", packed.String()[:packed.Len()-9]} {
		if _, _, err := c.ImportNumbers(ctx, "ported", "replace", client.FileOf([]byte(wrong)), client.FileLayout{}); problemOf(t, err).Status != http.StatusUnprocessableEntity {
			t.Errorf("%q: %v", wrong, err)
		}
	}
	_, _, err = w.as(client.RoleViewer).ImportNumbers(ctx, "ported", "replace", client.FileOf([]byte("443")), client.FileLayout{})
	wants(t, err, http.StatusForbidden, client.CodeForbidden)
	has("1,2,")

	token := w.token(client.RoleRouting)
	for range 2 { // a retry must not displace the previous version
		res, body := w.request(http.MethodPost, client.Prefix+"/number-tables/ported/imports?mode=update", token, "441,-\n443,3", client.HeaderKey, "k")
		if res.StatusCode != http.StatusOK {
			t.Fatal(body)
		}
		has(",2,3")
	}
	for range 2 {
		if _, _, err := c.RollBackNumbers(ctx, "ported", first.Active.Version); err != nil {
			t.Fatal(err)
		}
		has("1,2,")
	}
}

func TestNumberOwners(t *testing.T) {
	w := newWorld(t)
	w.business()
	for n, aliases := range map[string][]string{"100": {"4415", "4430"}, "4410": nil, "44100": nil, "4420": nil, "4421": nil} {
		w.must(&fsm.Put{Record: &directory.Phone{Number: n, Account: "acme", Aliases: aliases}})
	}
	for first, last := range map[string]string{"4411": "4414", "4417": "", "4425": ""} {
		w.must(&fsm.Put{Record: &dids.DID{Number: first, Last: last, Account: "acme"}})
	}
	got := ""
	for o, err := range client.Each(t.Context(), client.Page{Limit: 2}, w.as(client.RoleViewer).NumberOwners("4410-4420")) {
		if err != nil {
			t.Fatal(err)
		}
		got += fmt.Sprint(o)
	}
	if want := "{4410 4410  acme}{4411  4411-4414 acme}{4415 100  acme}{4417  4417 acme}{4420 4420  acme}"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}
