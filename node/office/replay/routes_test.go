package replay

import (
	"testing"

	"tandem/fsm/calls"
)

// A sample stays within its limit, and keeps the shares of traffic that alternates between two customers.
func TestSampleIsEven(t *testing.T) {
	var s Sample
	const total = 5 * maxSample
	for seq := range uint64(total) {
		s.Add(nil, &calls.CDR{Seq: seq, RoutingGateway: "out", Account: []string{"a", "b"}[seq%2]})
		s.Add(nil, &calls.CDR{Seq: seq, RoutingGateway: "phone:1001", Account: "a"})
	}
	kept, ofA := s.Calls(), 0
	for i := range kept {
		if kept[i].Account == "a" {
			ofA++
		}
	}
	if share := 100 * ofA / len(kept); s.Total != total || len(kept) > maxSample || len(kept) < maxSample/3 || share < 48 || share > 52 {
		t.Errorf("the sample has %d of %d calls, and %d%% of them are from one customer", len(kept), s.Total, share)
	}
}
