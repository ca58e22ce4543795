package api

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/node/api/limit"
	"tandem/node/client"
)

// plain exposes a state machine directly, without a cluster.
type plain struct{ state *fsm.State }

func (p plain) View(fn func(*fsm.State)) { fn(p.state) }

// BenchmarkGet measures one stale read, from the request to the response.
func BenchmarkGet(b *testing.B) {
	made := client.NewCredential()
	p := plain{state: fsm.New(fsm.Config{})}
	p.state.Apply(1, fsm.Entry{At: 1, Commands: []core.Command{
		{Body: &fsm.Put{Record: &access.Token{ID: made.ID, Role: client.RoleViewer, Hash: made.Hash()}}},
		{Body: &fsm.Put{Record: &ledger.Account{ID: "acme", Type: ledger.Customer, Currency: "USD"}}},
		{Body: &core.SetParameter{Name: "API_RATE_LIMIT", Value: "100000"}},
	}})
	s := &server{cfg: Config{Node: "n1", State: p}, limits: limit.NewRates(0, 0)}
	mux := http.NewServeMux()
	s.addOperations(mux)
	r := httptest.NewRequest(http.MethodGet, "/api/v1/accounts/acme?consistency=stale", nil)
	r.Header.Set("Authorization", "Bearer "+made.String())
	for b.Loop() {
		w := httptest.NewRecorder()
		mux.ServeHTTP(w, r)
		if w.Code != http.StatusOK {
			b.Fatal(w.Body)
		}
	}
}

func (p plain) Freeze() (view *fsm.View) {
	p.View(func(s *fsm.State) { view = s.Snapshot() })
	return view
}
