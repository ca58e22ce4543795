package search

import (
	"fmt"
	"sort"
	"testing"

	"tandem/fsm"
	"tandem/fsm/core"
)

func TestMillionAccounts(t *testing.T) {
	const accounts = 1_000_000
	e, read := fsm.EntityOf(core.SubjectAccount), 0
	id := func(i int) string { return fmt.Sprintf("c%06d", i) }
	found := New("C987650")
	found.Objects(e, func(string) bool { return true }, func(after string, limit int) (records []core.Record) {
		for i := sort.Search(accounts, func(i int) bool { return id(i) > after }); i < accounts && len(records) < limit; i++ {
			records = append(records, e.New(id(i)))
		}
		read += len(records)
		return records
	})
	if hits := found.Hits(); len(hits) != 1 || hits[0].ID != "c987650" || !found.Partial || read > maxScanned+2*maxPerType {
		t.Errorf("found %v in %d records; partial: %t", hits, read, found.Partial)
	}
}
