package api

import (
	"strings"
	"testing"

	"tandem/node/client"
)

// A request that leaves the rates as they are says so, and commits nothing.
func TestUnchangedRates(t *testing.T) {
	w := newWorld(t)
	w.business()
	admin := w.token(client.RoleAdmin)
	for line := range strings.Lines(`applied POST imports?accept=true prefix,price,increments;44,0.02,60/1;49,blocked,60/1
		unchanged POST imports prefix,price,increments;44,0.02,60/1;49,blocked,60/1
		unchanged PUT rates/44 {"price":"0.02"}
		unchanged PUT rates/44 {"price":"0.020","first":60,"next":1,"kind":"price"}
		applied PUT rates/44 {"price":"0.02","first":60}
		applied PUT rates/441 {"price":"0.02"}
		applied PUT rates/44 {"price":"0.02","period":"mon-fri08:00-18:00"}
		applied PUT rates/44 {"price":"0.02","from":"2090-01-01"}
		unchanged PUT rates/44 {"price":"0.02","from":"2090-01-01"}
		unchanged PUT rates/44 {"price":"0.02"}
		applied DELETE rates/441?from=2090-01-01
		applied PUT rates/441 {"price":"0.02"}
		applied PUT rates/44 {"price":"0.5","class":"EEA","origins":"33"}
		unchanged PUT rates/44 {"price":"0.5","class":"EEA"}
		applied PUT rates/44 {"price":"0.5","class":"EEA","origins":"33,49"}
		applied PUT rates/49 {"price":"0","kind":"locked"}
		unchanged PUT rates/49 {"price":"0","kind":"locked"}
		applied PUT rates/491 {"price":"0.1"}
		applied PUT rates/49 {"price":"0","kind":"locked"}
		applied PUT rates/491 {"price":"0.1"}
		applied POST imports?from=2091-01-01&accept=true prefix,price,increments;44,0.03,60/1
		applied PUT rates/441 {"price":"0.02","keep":true}
		unchanged PUT rates/441 {"price":"0.02","keep":true}`) {
		f := append(strings.Fields(line), "")
		body := strings.NewReplacer(";", "\n", "fri", "fri ").Replace(f[3])
		before := w.state.Counts()
		res, text := w.request(f[1], client.Prefix+"/rate-tables/retail/"+f[2], admin, body, client.HeaderKey, client.NewKey())
		if got := res.Header.Get(client.HeaderOutcome); got != f[0] {
			t.Errorf("%s: the outcome is %q: %s", strings.TrimSpace(line), got, text)
		}
		if f[0] == client.OutcomeUnchanged && (w.state.Counts().Changes != before.Changes || strings.Contains(text, `"undo"`)) {
			t.Errorf("%s was audited, or has an undo: %s", strings.TrimSpace(line), text)
		}
	}
}
