package objects_test

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"tandem/cmd/tandem/internal/objects"
	"tandem/node/client"
)

func TestRateDeck(t *testing.T) {
	s, mux := &server{rates: map[string]string{}}, http.NewServeMux()
	mux.Handle("/", s)
	for _, before := range []string{"", client.Prefix + "/dry-runs/1"} {
		mux.HandleFunc(before+client.Prefix+"/rate-tables/buy/rate-decks", func(w http.ResponseWriter, r *http.Request) { io.WriteString(w, r.URL.RawQuery) })
	}
	node := httptest.NewServer(mux)
	defer node.Close()
	c, err := client.New(client.Config{Addrs: []string{node.URL}})
	doc, wrong := objects.Parse("o.toml", []byte(`rate_deck = [{name = "a", table = "buy", into = "gold", percent = "12", file = "a.xlsx"}]`))
	if err := errors.Join(err, wrong); err != nil {
		t.Fatal(err)
	}
	doc.Dir = t.TempDir()
	const list = "decimals=9&format=xlsx&percent=12"
	for run, want := range []string{"", list, list} {
		apply := objects.Apply
		if run == 0 {
			apply = objects.DryRun
		}
		err := apply(t.Context(), c, []objects.Document{doc}, objects.Options{})
		if file, _ := os.ReadFile(filepath.Join(doc.Dir, "a.xlsx")); err != nil || string(file) != want || s.rates["gold"] != want || len(s.writes) > 1 {
			t.Errorf("run %d: %v; file %q, table %q, writes %q", run, err, file, s.rates["gold"], s.writes)
		}
	}
	if doc.RateDecks[0].Into = "buy"; doc.Apply(t.Context(), c, objects.Options{}) == nil {
		t.Error("a table was marked up into itself")
	}
}
