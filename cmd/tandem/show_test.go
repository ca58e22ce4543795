package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"tandem/node/client"
)

// shown runs a command against a server that always gives the same response, and returns the output with single spaces.
func shown(t *testing.T, response any, command string) string {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { json.NewEncoder(w).Encode(response) }))
	defer server.Close()
	out, code := run(server.URL, strings.Fields(command)...)
	if code != 0 {
		t.Fatalf("%s: exit %d:\n%s", command, code, out)
	}
	return strings.Join(strings.Fields(out), " ")
}

func TestEmergencyCallsAreNamed(t *testing.T) {
	for _, command := range []string{"cdr show 1", "route simulate 112 --account acme"} {
		for _, emergency := range []bool{false, true} {
			out := shown(t, map[string]any{"callee": "112", "code": "ok", "emergency": emergency}, command)
			if strings.Contains(strings.ToLower(out), "emergency") != emergency {
				t.Errorf("%s, emergency %v: %s", command, emergency, out)
			}
		}
	}
}

func TestPacketsAfterATakeover(t *testing.T) {
	r := client.CDR{MediaA: client.Media{Packets: 50}, MediaB: client.Media{Packets: 60}, Owners: []client.Owner{{Node: "n1"}}}
	if out := shown(t, r, "cdr show 1"); strings.Contains(out, "took over") {
		t.Errorf("without a takeover: %s", out)
	}
	r.Owners = append(r.Owners, client.Owner{Node: "n2"})
	if out := shown(t, r, "cdr show 1"); strings.Count(out, "counted only since node n2 took over the call") != 2 {
		t.Errorf("after a takeover: %s", out)
	}
}

func TestDoctorGroupsEqualFindings(t *testing.T) {
	var found client.List[client.SettingFinding]
	add := func(entity, id, problem, command string) {
		found.Items = append(found.Items, client.SettingFinding{
			ObjectName: client.ObjectName{Entity: entity, ID: id}, Gap: client.Gap{Problem: problem, Command: command},
		})
	}
	for i := range 6 {
		id := fmt.Sprint(100 + i)
		add("phone", id, "No route.", "tandem gateway create ID")
		if i < 2 {
			add("phone", id, "No password.", "tandem phone set "+id+" --password PASSWORD")
		}
		if i > 3 {
			add("phone", id, "No price.", "tandem rate set table-"+id)
		}
	}
	add("mapping gateway", "in", "No route.", "tandem gateway create ID")
	out := shown(t, found, "config doctor")
	for text, want := range map[string]int{
		"No route.": 2, "100, 101, 102 and at least 3 more": 1, "No password.": 1, "tandem phone set ID --password": 1, "No price.": 2, "table-105": 1,
	} {
		if strings.Count(out, text) != want {
			t.Errorf("%q must occur %d times: %s", text, want, out)
		}
	}
	if out := shown(t, found, "config doctor --output json"); strings.Count(out, "No route.") != 7 {
		t.Errorf("a program does not get each object: %s", out)
	}
}

func TestAudioOfACDR(t *testing.T) {
	r := client.CDR{AudioA: "no-audio", AudioFaultA: "caller", MOSA: new(1.0), AudioB: "unknown", MediaA: client.Media{Silence: 8e9}}
	out := strings.Join(strings.Fields(shown(t, r, "cdr show 1")), " ")
	for _, want := range []string{"no audio on the caller's side; MOS 1.00", "TO CALLER unknown", "DELAY unknown", "no packets, missing for 8s"} {
		if !strings.Contains(strings.ToLower(out), strings.ToLower(want)) {
			t.Errorf("%q is missing: %s", want, out)
		}
	}
}
