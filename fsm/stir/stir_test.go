package stir

import (
	"testing"

	"tandem/fsm/core"
)

func TestTenantCannotFillTheUsedSignatures(t *testing.T) {
	s := New(new(core.Env))
	s.Reindex(nil)
	for n := range maxTokens/2 + 9 {
		s.Use(nil, &Record{Token: Token{1, byte(n >> 16), byte(n >> 8), byte(n)}}, "north")
	}
	s.Reindex(nil)
	s.Release(nil, &Record{Token: Token{1}})
	for i, branch := range []string{"north", "north", "south"} {
		token := Token{2, byte(i)}
		s.Use(nil, &Record{Token: token}, branch)
		if stored := s.tokens.Get(token) != nil; stored != (i != 1) {
			t.Errorf("signature %d of %s is stored: %t", i, branch, stored)
		}
	}
}
