package calls

import (
	"testing"

	"tandem/fsm/directory"
)

// TestNamed: the ingress chooses where the numbers of an INVITE are.
func TestNamed(t *testing.T) {
	b := StartCall{Caller: "from", Callee: "uri", Identity: Identity{
		Display: "display", RemoteParty: "rpid", Asserted: "pai", Preferred: "ppi", Diversion: "diversion",
	}}
	for want, p := range map[string]directory.Profile{
		"from uri": {}, "display uri": {CallerFrom: directory.CallerDisplay}, "rpid uri": {CallerFrom: directory.CallerRemoteParty},
		"pai uri": {CallerFrom: directory.CallerAsserted}, "ppi diversion": {CallerFrom: directory.CallerPreferred, CalleeFrom: directory.CalleeDiversion},
	} {
		if caller, callee := b.named(&p); caller+" "+callee != want {
			t.Errorf("%s %s, want %s", caller, callee, want)
		}
	}
	if _, callee := b.named(&directory.Profile{CalleeFrom: directory.CalleeTo}); callee != "uri" {
		t.Errorf("callee %q: a header that is missing names nobody", callee)
	}
}
