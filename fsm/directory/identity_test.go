package directory

import (
	"testing"
)

// TestIdentityNumbers checks that the mapping gateway's profile selects the INVITE headers from which the numbers are taken.
func TestIdentityNumbers(t *testing.T) {
	id := Identity{
		Display: "display", RemoteParty: "rpid", Asserted: "pai", Preferred: "ppi", Diversion: "diversion",
	}
	for want, p := range map[string]Profile{
		"from uri": {}, "display uri": {CallerFrom: CallerDisplay}, "rpid uri": {CallerFrom: CallerRemoteParty},
		"pai uri": {CallerFrom: CallerAsserted}, "ppi diversion": {CallerFrom: CallerPreferred, CalleeFrom: CalleeDiversion},
	} {
		if caller, callee := id.Numbers(&p, "from", "uri"); caller+" "+callee != want {
			t.Errorf("%s %s, want %s", caller, callee, want)
		}
	}
	if _, callee := id.Numbers(&Profile{CalleeFrom: CalleeTo}, "from", "uri"); callee != "uri" {
		t.Errorf("callee %q: a header that is missing names nobody", callee)
	}
}
