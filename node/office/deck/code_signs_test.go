package deck

import (
	"slices"
	"testing"

	"tandem/node/office/tabular"
)

func TestPrefixesWithSigns(t *testing.T) {
	for prefix, valid := range map[string]bool{"77#49": true, "77*49": true, "77#": true, "*67*": true, "4420*": false, "44x": false,
		"44.0": false, "+44 (0)20": false} {
		got, err := codesOf(nil, prefix, "", dashUnknown)
		if (err == nil) != valid || valid && !slices.Equal(got, []string{prefix}) {
			t.Errorf("%s: got %q, %v", prefix, got, err)
		}
	}
}

// A format that was only inferred is not applied to values that another common format would read very differently.
func TestInferredStyleDoesNotGuess(t *testing.T) {
	for _, given := range []bool{false, true} {
		s := style{decimals: tabular.Decimals{Mark: ',', Given: given}, dates: "dmy", givenDates: given}
		if got, err := s.decimals.Plain("1.250"); (err == nil) != given {
			t.Errorf("1.250 with a given style (%t): %q, %v", given, got, err)
		}
		if got, err := s.dayOf("27-01-15"); (err == nil) != given {
			t.Errorf("27-01-15 with a given style (%t): %v, %v", given, got, err)
		}
	}
}
