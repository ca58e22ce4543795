package fsm

import (
	"strings"

	"tandem/fsm/fraud"
)

// Bound is a capacity limit of the state, together with its current usage.
type Bound struct {
	Name       string
	Used, Most int
}

// Bounds returns the limit and usage of each entity, and of the data that routing and fraud detection keep.
func (s *State) Bounds() []Bound {
	callers, attempts := s.ix.watch.malicious.Len()
	callees, _ := s.ix.watch.noAnswer.Len()
	all := []Bound{
		{"area_prefix", len(s.ix.areas), maxAreaPrefixes},
		{"blacklist_entry", s.blacklist.len(), maxBlacklistEntries},
		{"callee_window", callees, fraud.MaxWindows},
		{"caller_attempt", attempts, fraud.MaxEvents},
		{"caller_sketch_page", s.sketch.len(), fraud.SketchPages},
		{"caller_window", callers, fraud.MaxWindows},
		{"external_call", s.externals.len(), maxExternals},
		{"fraud_activity", s.activities.len(), maxActivities},
		{"listed_number", s.ix.listed, maxListed},
		{"number_table_byte", s.ix.numberBytes, maxNumberBytes},
		{"phone_alias", len(s.ix.aliases), maxAllAliases},
		{"quality_meter", s.meters.len(), maxMeters},
		{"rate_row", s.ix.rateRows, maxRateRows},
	}
	for _, e := range entities {
		used, most := e.store.(store).usage(s)
		all = append(all, Bound{strings.ReplaceAll(e.Name, " ", "_"), used, most})
	}
	return all
}
