package checks

import (
	"testing"

	"tandem/fsm/members"
)

func TestZoneAlarms(t *testing.T) {
	for want, zones := range map[string][][]members.Zone{
		"": {
			{{Name: "a", Voters: 3}},
			{{Name: "a", Voters: 2}, {Name: "b", Voters: 2}, {Name: "c", Voters: 1}},
			{{Voters: 3}, {Name: "a"}},
		},
		"a":  {{{Name: "a", Voters: 3}, {Name: "b", Voters: 2}}, {{Name: "a", Voters: 2}, {Name: "b", Voters: 1}, {Name: "c", Voters: 1}}},
		"ab": {{{Name: "a", Voters: 2}, {Name: "b", Voters: 2}}},
	} {
		for _, z := range zones {
			got := ""
			for _, a := range zoneAlarms(z) {
				got += a.Subject
			}
			if got != want {
				t.Errorf("%+v: alarms for %q, want %q", z, got, want)
			}
		}
	}
}
