// Package search collects and ranks the results of the API's search for anything: objects, invoices, screens, settings,
// system parameters and manual pages.
//
// It keeps no index and never checks rights. The caller creates [Results] with [New], offers each source that the user
// may see, and reads [Results.Hits]. A search reads a limited number of records, however large the state is.
package search

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"tandem/fsm/core"
	"tandem/fsm/number"
	"tandem/fsm/schema"
	"tandem/node/api/internal/listing"
	"tandem/node/api/words"
	"tandem/node/client"
)

const (
	maxPerType = 5    // hits of one kind, or objects of one entity
	maxScanned = 5000 // records of one entity whose settings are searched
	batchSize  = 500  // records in one read of the state, during which commits wait
)

// rank orders hits, with the best first.
type rank int

const (
	byWholeID rank = iota
	byScreenTitle
	byScreenKeyword
	byPartOfID
	byLabel   // of a setting or a parameter
	byContent // of an object or a manual page
	byHelp    // of a setting or a parameter
)

type ranked struct {
	client.SearchHit
	rank rank
}

// Results collects the hits of one search.
type Results struct {
	Partial bool // some objects were searched only by their ID

	text  string
	ids   []string // the spellings of text that may be an ID
	terms words.Terms
	best  map[string][]ranked // by kind or entity
}

// New starts a search for text, which must not be empty.
func New(text string) *Results {
	ids := []string{text, strings.ToLower(text)}
	if digits := number.Searched(text); digits != text { // a telephone number, such as +44 20 7946-0000
		ids = append(ids, digits)
	}
	return &Results{text: text, ids: slices.Compact(ids), terms: words.Parse(text), best: map[string][]ranked{}}
}

// add keeps a hit if it is among the best of its type. The earlier hit wins a tie.
func (r *Results) add(rank rank, hit client.SearchHit) {
	group := hit.Kind
	if hit.Kind == "object" {
		group = hit.Screen
	}
	if best := r.best[group]; !slices.Contains(best, ranked{hit, rank}) {
		best = append(best, ranked{hit, rank})
		slices.SortStableFunc(best, func(a, b ranked) int { return cmp.Compare(a.rank, b.rank) })
		r.best[group] = best[:min(len(best), maxPerType)]
	}
}

// Hits returns the results, the best first.
func (r *Results) Hits() (hits []client.SearchHit) {
	var all []ranked
	for _, group := range slices.Sorted(maps.Keys(r.best)) {
		all = append(all, r.best[group]...)
	}
	slices.SortStableFunc(all, func(a, b ranked) int { return cmp.Compare(a.rank, b.rank) })
	for _, hit := range all {
		hits = append(hits, hit.SearchHit)
	}
	return hits
}

// rankOfID ranks an object by how well its ID matches.
func (r *Results) rankOfID(id string) rank {
	best := byContent
	for _, text := range r.ids {
		if strings.EqualFold(id, text) {
			return byWholeID
		}
		if strings.Contains(strings.ToLower(id), text) {
			best = byPartOfID
		}
	}
	return best
}

// Reader returns up to limit records whose IDs sort after the given ID, in the order of their IDs.
type Reader func(after string, limit int) []core.Record

// Objects searches the IDs and the visible settings of an entity's records. Beyond the first 5,000 records, it finds
// only IDs that start with the text.
func (r *Results) Objects(e *core.Entity, visible func(field string) bool, read Reader) {
	matches := listing.Matcher(e, visible, r.text)
	offer := func(records []core.Record) {
		for _, record := range records {
			id := record.Subject().ID
			rank, best := r.rankOfID(id), r.best[e.Path]
			if len(best) == maxPerType && rank >= best[maxPerType-1].rank || rank == byContent && !matches(record) {
				continue
			}
			hit := client.SearchHit{Kind: "object", Entity: e.Name(), ID: id, Screen: e.Path}
			if name := schema.Of(record).Named("name"); name != nil && visible(name.Name) {
				hit.Title = name.String()
			}
			r.add(rank, hit)
		}
	}
	after := ""
	for range maxScanned / batchSize {
		records := read(after, batchSize)
		if offer(records); len(records) < batchSize {
			return
		}
		after = records[batchSize-1].Subject().ID
	}
	r.Partial = true
	for _, id := range r.ids {
		offer(read(justBefore(id), maxPerType))
	}
}

// justBefore returns a text that sorts before id, and after every smaller ID.
func justBefore(id string) string {
	last := len(id) - 1
	return id[:last] + string([]byte{id[last] - 1, 0xff})
}

// Invoice adds an invoice or a credit note that matches.
func (r *Results) Invoice(number, buyer string) {
	r.add(r.rankOfID(number), client.SearchHit{Kind: "object", Entity: "invoice", ID: number, Title: buyer, Screen: "/invoices"})
}

// Settings searches the descriptions of an entity's visible settings, including their names in VOS3000.
func (r *Results) Settings(e *core.Entity, visible func(field string) bool) {
	for _, f := range e.Fields() {
		if visible(f.Name) {
			r.addDescribed(client.SearchHit{Kind: "setting", Entity: e.Name(), ID: f.Path(), Title: f.Label, Screen: e.Path}, f.VOS, f.Help)
		}
	}
}

// Parameters searches the descriptions of the system parameters.
func (r *Results) Parameters() {
	for _, p := range core.Registry() {
		r.addDescribed(client.SearchHit{Kind: "parameter", ID: p.Name, Title: p.Label, Screen: "/params"}, strings.Join(p.Aliases, " "), p.About)
	}
}

func (r *Results) addDescribed(hit client.SearchHit, aliases, help string) {
	switch names := hit.ID + " " + hit.Title + " " + aliases; {
	case r.terms.Match(names):
		r.add(byLabel, hit)
	case r.terms.Match(names + " " + help):
		r.add(byHelp, hit)
	}
}

// Manual adds the pages that match, which must be ordered with the best first.
func (r *Results) Manual(pages []client.ManualPage) {
	for _, p := range pages {
		r.add(byContent, client.SearchHit{Kind: "manual", ID: p.Topic, Title: p.Title, Screen: "/help"})
	}
}
