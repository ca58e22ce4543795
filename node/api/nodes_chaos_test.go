package api

import (
	"strings"
	"testing"
)

// TestNobodyBreaksProduction checks that no token can inject faults unless [chaos] is enabled.
func TestNobodyBreaksProduction(t *testing.T) {
	s := &server{}
	if _, err := s.playGame(t.Context(), &playGame{}); err == nil || !strings.Contains(err.Error(), "does not allow") {
		t.Errorf("played: %v", err)
	}
	if _, err := s.strikeNode(t.Context(), &strikeNode{}); err == nil {
		t.Error("struck")
	}
}
