package objects_test

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"tandem/cmd/tandem/internal/objects"
	"tandem/node/client"
)

// server is a fake API that stores objects, rates and payments. It normalises objects as a node does: an omitted choice
// gets its default, and an address gets a mask.
type server struct {
	objects  map[string]map[string]any
	rates    map[string]string
	ledger   []client.Transfer
	payments []client.PaymentRecord
	partial  bool // transfers may be missing
	writes   []string
	users    map[string]client.ObjectName // by the ID of the object that they use
	copy     *server                      // of the dry run
}

// dryRun serves the requests that begin, use and end a dry run, and reports whether r is one of them.
func (s *server) dryRun(w http.ResponseWriter, r *http.Request) bool {
	const inside = client.Prefix + "/dry-runs/1"
	switch {
	case strings.HasPrefix(r.URL.Path, inside+"/"):
		http.StripPrefix(inside, s.copy).ServeHTTP(w, r)
		return true
	case r.URL.Path == client.Prefix+"/dry-runs":
		s.copy = &server{objects: map[string]map[string]any{}, rates: maps.Clone(s.rates)}
		for path, object := range s.objects {
			s.copy.objects[path] = maps.Clone(object)
		}
	case r.URL.Path != inside:
		return false
	}
	io.WriteString(w, `{"id": "1"}`)
	return true
}

func (s *server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if s.dryRun(w, r) {
		return
	}
	path := strings.TrimPrefix(r.URL.Path, client.Prefix)
	if path == "/batches" { // like a node of the previous release
		http.NotFound(w, r)
		return
	}
	body, err := io.ReadAll(r.Body)
	if err != nil {
		panic(err)
	}
	if r.Method != http.MethodGet && r.URL.Query().Get("dry_run") == "" {
		s.writes = append(s.writes, r.Method+" "+path)
		w.Header().Set(client.HeaderIndex, fmt.Sprint(len(s.writes)))
	}
	parts := strings.Split(path, "/")
	switch {
	case strings.HasSuffix(path, "/imports") && string(body) == "invalid":
		w.WriteHeader(http.StatusUnprocessableEntity)
		fmt.Fprintf(w, `{"code": %q, "detail": "invalid deck (nothing was changed)"}`, client.CodeInvalid)
	case path == "/readiness":
		json.NewEncoder(w).Encode(client.Readiness{UsedBy: []client.ObjectName{s.users[r.URL.Query().Get("id")]}})
	case r.Method == http.MethodDelete:
		delete(s.objects, path)
		io.WriteString(w, "{}")
	case strings.HasSuffix(path, "/imports"):
		out := client.Import{Table: parts[2], Rows: 1, Added: 1, Index: uint64(len(s.writes))}
		if s.rates[parts[2]] == string(body) {
			out.Added = 0
		}
		if r.URL.Query().Get("dry_run") == "" {
			s.rates[parts[2]] = string(body)
		}
		json.NewEncoder(w).Encode(out)
	case strings.HasSuffix(path, "/export"):
		io.WriteString(w, s.rates[parts[2]])
	case path == "/payments" && s.payments != nil:
		json.NewEncoder(w).Encode(client.List[client.PaymentRecord]{Items: s.payments})
	case strings.HasSuffix(path, "/ledger"):
		json.NewEncoder(w).Encode(client.List[client.Transfer]{Items: s.ledger, Partial: s.partial})
	case strings.HasSuffix(path, "/topups"):
		var p client.Payment
		if err := json.Unmarshal(body, &p); err != nil {
			panic(err)
		}
		s.ledger = append(s.ledger, client.Transfer{Amount: p.Amount, Memo: p.Memo})
		json.NewEncoder(w).Encode(client.Posted{Amount: p.Amount, Index: uint64(len(s.writes))})
	case r.Method == http.MethodPut:
		var object map[string]any
		if err := json.Unmarshal(body, &object); err != nil {
			panic(err)
		}
		if strings.HasPrefix(path, "/gateways/mapping/") {
			object["media"], object["rtp_source"], object["addrs"] = "auto", "auto", []string{"127.0.0.51/32"}
		}
		delete(object, "password") // a node never returns a password
		s.objects[path] = object
		json.NewEncoder(w).Encode(object)
	case r.Method == http.MethodPatch:
		if err := json.Unmarshal(body, new(s.objects[path])); err != nil {
			panic(err)
		}
		json.NewEncoder(w).Encode(s.objects[path])
	case s.objects[path] != nil:
		json.NewEncoder(w).Encode(s.objects[path])
	default:
		w.WriteHeader(http.StatusNotFound)
		fmt.Fprintf(w, `{"code": %q, "detail": "%s is not there"}`, client.CodeNotFound, path)
	}
}

func start(t *testing.T) (*server, *client.Client) {
	t.Helper()
	s := &server{objects: map[string]map[string]any{"/params/SS_RING_TIMEOUT": {"name": "SS_RING_TIMEOUT", "value": "60"}}, rates: map[string]string{}}
	srv := httptest.NewServer(s)
	t.Cleanup(srv.Close)
	c, err := client.New(client.Config{Addrs: []string{srv.URL}})
	if err != nil {
		t.Fatal(err)
	}
	return s, c
}

func apply(t *testing.T, c *client.Client, doc objects.Document, dryRun bool) []string {
	t.Helper()
	var steps []string
	run := objects.Apply
	if dryRun {
		run = objects.DryRun
	}
	err := run(t.Context(), c, []objects.Document{doc}, objects.Options{Report: func(s objects.Step) {
		steps = append(steps, strings.TrimSpace(fmt.Sprintf("%s %s %s", s.Kind, s.ID, s.Action)))
	}})
	if err != nil {
		t.Fatal(err)
	}
	return steps
}

// Applying a file twice writes it once, and a dry run writes nothing. After a change to the file, only that change is
// written.
func TestApply(t *testing.T) {
	doc, err := objects.Parse("t.toml", []byte(good))
	if err != nil {
		t.Fatal(err)
	}
	object(doc, "std").Rates = []byte("prefix,price\n86,0.0145\n")
	s, c := start(t)
	first := []string{
		"parameter SS_RING_TIMEOUT changed", "number list whitelist created", "rate table std created", "account acme created",
		"routing gateway out created", "mapping gateway in created", "package p100 created", "top-up acme/first created",
	}
	if d := cmp.Diff(first, apply(t, c, doc, true)); d != "" || len(s.writes) > 0 {
		t.Fatalf("dry run wrote %v\n%s", s.writes, d)
	}
	if d := cmp.Diff(first, apply(t, c, doc, false)); d != "" {
		t.Fatal(d)
	}
	s.writes = nil
	for _, step := range apply(t, c, doc, false) {
		if !strings.HasSuffix(step, " unchanged") {
			t.Error(step)
		}
	}
	if len(s.writes) > 0 {
		t.Errorf("the second time wrote %v", s.writes)
	}
	object(doc, "acme").Settings["credit"] = "500.000001"
	object(doc, "std").Rates = []byte("prefix,price\n86,0.0146\n")
	apply(t, c, doc, false)
	if d := cmp.Diff([]string{"POST /rate-tables/std/imports", "PATCH /accounts/acme"}, s.writes); d != "" {
		t.Error(d)
	}
}

// A password cannot be read back, so it is always written again. It is neither reported as a change nor shown.
func TestApplyPassword(t *testing.T) {
	doc, err := objects.Parse("t.toml", []byte("[[phone]]\nnumber = \"1001\"\naccount = \"acme\"\npassword = \"wonder\"\n"))
	if err != nil {
		t.Fatal(err)
	}
	s, c := start(t)
	for _, want := range []string{"phone 1001 created", "phone 1001 unchanged"} {
		s.writes = nil
		err := doc.Apply(t.Context(), c, objects.Options{Report: func(step objects.Step) {
			if got := step.Kind + " " + step.ID + " " + step.Action; got != want || strings.Contains(fmt.Sprint(step), "wonder") {
				t.Errorf("%+v, want %s", step, want)
			}
		}})
		if err != nil || len(s.writes) != 1 {
			t.Errorf("%v, wrote %v", err, s.writes)
		}
	}
}

// The address of an H.323 gateway has the default port 1720, also when the document is compared with the cluster.
func TestApplyH323Port(t *testing.T) {
	doc := objects.Document{}
	doc.Add("out", client.RoutingSettings{Account: "telco", Protocol: "h323", Addrs: []string{"192.0.2.7", "192.0.2.8:1721"}})
	s, c := start(t)
	s.objects["/gateways/routing/out"] = map[string]any{"account": "telco", "protocol": "h323", "addrs": []string{"192.0.2.7:1720", "192.0.2.8:1721"}}
	if steps := apply(t, c, doc, false); len(s.writes) > 0 {
		t.Errorf("steps %q, wrote %v", steps, s.writes)
	}
}

// A payment key that was already used must be rejected with a different amount.
func TestApplyOtherAmount(t *testing.T) {
	doc := objects.Document{TopUps: []objects.TopUp{{Account: "acme", Amount: 100_000, Key: "first"}}}
	_, c := start(t)
	apply(t, c, doc, false)
	doc.TopUps[0].Amount++
	err := doc.Apply(t.Context(), c, objects.Options{})
	if err == nil || !strings.Contains(err.Error(), "top-up acme/first was already booked with the amount 0.10, not 0.100001") {
		t.Errorf("error %v", err)
	}
}

func TestApplyAfterTheLedgerHasExpired(t *testing.T) {
	s, c := start(t)
	s.payments = []client.PaymentRecord{{Amount: 100_000, Memo: "key first"}}
	if apply(t, c, objects.Document{TopUps: []objects.TopUp{{Account: "acme", Amount: 100_000, Key: "first"}}}, false); len(s.writes) > 0 {
		t.Errorf("paid again: %v", s.writes)
	}
}

// At feature level 1, only the memo of a payment holds its key.
func TestApplyWithAnEditedMemo(t *testing.T) {
	for _, was := range []string{"key opening", "Opening balanse (key opening)"} {
		s, c := start(t)
		s.payments = []client.PaymentRecord{{Amount: 5, Memo: "key reopening"}, {Amount: 100_000, Memo: was}}
		doc := objects.Document{TopUps: []objects.TopUp{{Account: "acme", Amount: 100_000, Key: "opening", Memo: "Opening balance"}}}
		if apply(t, c, doc, false); len(s.writes) > 0 {
			t.Errorf("paid again after %q: %v", was, s.writes)
		}
	}
}

// A node whose ledger is incomplete cannot tell whether a payment was already made.
func TestApplyWithoutTheLedger(t *testing.T) {
	s, c := start(t)
	s.partial = true
	doc := objects.Document{TopUps: []objects.TopUp{{Account: "acme", Amount: 100_000, Key: "first"}}}
	if err := doc.Apply(t.Context(), c, objects.Options{}); err == nil || len(s.ledger) > 0 {
		t.Errorf("paid %v although it may have been paid before: %v", s.ledger, err)
	}
}

// The error must name the rejected object.
func TestApplyStops(t *testing.T) {
	_, c := start(t)
	doc := objects.Document{
		Parameters: []objects.Parameter{{Name: "SS_NONE", Value: "1"}},
	}
	doc.Add("acme", client.AccountSettings{})
	err := doc.Apply(t.Context(), c, objects.Options{})
	if err == nil || !strings.HasPrefix(err.Error(), "parameter SS_NONE: ") {
		t.Error(err)
	}
}

func object(doc objects.Document, id string) *objects.Object {
	return &doc.Objects[slices.IndexFunc(doc.Objects, func(o objects.Object) bool { return o.ID == id })]
}

// A lock and a number that were added by hand must survive the next run.
func TestApplyLeavesWhatItDoesNotName(t *testing.T) {
	doc, err := objects.Parse("t.toml", []byte(good))
	if err != nil {
		t.Fatal(err)
	}
	s, c := start(t)
	apply(t, c, doc, false)
	s.objects["/accounts/acme"]["locked"] = true
	s.objects["/number-lists/whitelist"]["numbers"] = []string{"110", "13800138000"}
	s.writes = nil
	if apply(t, c, doc, false); len(s.writes) > 0 {
		t.Errorf("wrote %v", s.writes)
	}
}

// Two new gateways may refer to each other.
func TestApplyCircle(t *testing.T) {
	var doc objects.Document
	doc.Add("in", client.MappingSettings{Account: "acme", Routes: []string{"out"}})
	doc.Add("out", client.RoutingSettings{Account: "telco", MappingGateway: "in"})
	s, c := start(t)
	apply(t, c, doc, false)
	if d := cmp.Diff([]string{"PUT /gateways/routing/out", "PUT /gateways/mapping/in", "PATCH /gateways/routing/out"}, s.writes); d != "" {
		t.Error(d)
	}
}

// A reference that is written in the second pass must respect update_only too.
func TestUpdateOnly(t *testing.T) {
	var doc objects.Document
	doc.Add("out", client.RoutingSettings{Account: "telco", MappingGateway: "in"})
	doc.Objects[0].UpdateOnly = []string{"disabled"}
	s, c := start(t)
	apply(t, c, doc, false)
	doc.Objects[0].Settings = client.Patch{"account": "other", "mapping_gateway": "other", "disabled": true}
	apply(t, c, doc, false)
	if got := s.objects["/gateways/routing/out"]; got["account"] != "telco" || got["mapping_gateway"] != "in" || got["disabled"] != true {
		t.Errorf("the gateway is %v", got)
	}
}

func TestRejectedRatesLeaveNoEmptyTable(t *testing.T) {
	doc, err := objects.Parse("t.toml", []byte(good))
	if err != nil {
		t.Fatal(err)
	}
	object(doc, "std").Rates = []byte("invalid")
	s, c := start(t)
	if err := doc.Apply(t.Context(), c, objects.Options{}); err == nil || s.objects["/rate-tables/std"] != nil {
		t.Errorf("error %v, rate table %v", err, s.objects["/rate-tables/std"])
	}
}

// A file lifts no block that it merely lacks, but it still narrows what is permitted.
func TestApplyKeepsBlocks(t *testing.T) {
	const account = "[[account]]\nid = 'a'\n"
	const group, networks = "[[number_group]]\nid = 'x'\nprefixes = ['+44 91']\n", "[[network_list]]\nid = 'x'\nnetworks = ['192.0.2.0/24']\n"
	for _, c := range []struct {
		file, path, setting, old, use, want string
	}{
		{group, "/number-groups/x", "prefixes", "4490", "callee_blacklist", "[4490 4491]"},
		{group, "/number-groups/x", "prefixes", "4490", "callee_whitelist", "[4491]"},
		{group + "replace_members = true", "/number-groups/x", "prefixes", "4490", "callee_blacklist", "[4491]"},
		{"[[number_list]]\nname = 'l'\ngroups = ['x']", "/number-lists/l", "groups", "own", "caller_blacklist", "[own x]"},
		{networks, "/network-lists/x", "networks", "198.51.100.0/24", "", "[192.0.2.0/24 198.51.100.0/24]"},
		{account + "block_callee = ['4491']", "/accounts/a", "block_callee", "4490", "", "[4490 4491]"},
		{account + "block_callee = ['4491']\nreplace_members = true", "/accounts/a", "block_callee", "4490", "", "[4491]"},
		{account + "allow_callee = ['4491']", "/accounts/a", "allow_callee", "4490", "", "[4491]"},
		{account + "deny_types = ['mobile']", "/accounts/a", "deny_types", "premium", "", "[premium mobile]"},
		{networks + "allow = true", "/network-lists/x", "networks", "198.51.100.0/24", "", "[192.0.2.0/24]"},
	} {
		doc, err := objects.Parse("t.toml", []byte(c.file))
		if err != nil {
			t.Fatal(err)
		}
		s, api := start(t)
		s.objects[c.path] = map[string]any{c.setting: []string{c.old}}
		s.objects["/accounts/acme"] = map[string]any{c.use: "l"}
		s.users = map[string]client.ObjectName{"x": {Entity: "number list", ID: "l"}, "l": {Entity: "account", ID: "acme"}}
		for range 2 {
			apply(t, api, doc, false)
		}
		if got := fmt.Sprint(s.objects[c.path][c.setting]); got != c.want || len(s.writes) != 1 {
			t.Errorf("%s with %s: got %s in %d writes, want %s", c.file, c.use, got, len(s.writes), c.want)
		}
	}
}

func TestApplyStoresAProvisionalValue(t *testing.T) {
	doc := objects.Document{Parameters: []objects.Parameter{{Name: "RTP_TIMEOUT", Value: "None"}}}
	s, c := start(t)
	s.objects["/params/RTP_TIMEOUT"] = map[string]any{"value": "None", "provisional": true}
	for range 2 {
		apply(t, c, doc, false)
	}
	if len(s.writes) != 1 {
		t.Errorf("the writes are %q, want one", s.writes)
	}
}
