package core

import (
	"fmt"
	"testing"
)

// The records that refer to a popular record are counted instead of searched.
func TestFirstOfManyReferrers(t *testing.T) {
	table, accounts := Subject{SubjectRateTable, "retail"}, map[Subject]struct{}{}
	env := Env{referrers: referrers{table: accounts}}
	for i := range maxSearchedReferrers {
		accounts[Subject{SubjectAccount, fmt.Sprint("a", i)}] = struct{}{}
	}
	if got := env.FirstReferrer(table, nil); got != "account a0" {
		t.Errorf("at the limit, got %q", got)
	}
	accounts[Subject{SubjectAccount, "b"}] = struct{}{}
	if got := env.FirstReferrer(table, nil); got != "10001 records" {
		t.Errorf("above the limit, got %q", got)
	}
}
