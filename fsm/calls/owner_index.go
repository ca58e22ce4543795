package calls

import (
	"maps"
	"slices"

	"tandem/fsm/core"
)

// place says where a call is served. The calls of one place move together in a node failover or a hand-over.
type place struct {
	process
	address string // the service address
}

func (c *Call) place() place { return place{process{c.Owner, c.Incarnation}, c.ServiceAddr} }

// countAt returns the number of live calls at the matching places.
func (x *indexes) countAt(match func(place) bool) (n int) {
	for p, ids := range x.owned {
		if match(p) {
			n += len(ids)
		}
	}
	return n
}

// callsAt returns the sorted IDs of the live calls at the matching places.
func (x *indexes) callsAt(match func(place) bool) []core.CallID {
	all := slices.Grow([]core.CallID(nil), x.countAt(match))
	for p, ids := range x.owned {
		if match(p) {
			all = slices.AppendSeq(all, maps.Keys(ids))
		}
	}
	slices.SortFunc(all, core.CallID.Compare)
	return all
}

// handOver updates the indexes after [Call.handTo] has given all calls at the matching places to a new owner.
func (x *indexes) handOver(match func(place) bool, to process) {
	for _, p := range slices.Collect(maps.Keys(x.owned)) {
		if !match(p) {
			continue
		}
		ids := x.owned[p]
		x.silent.Subtract(p.node, ids)
		x.silent.Merge(to.node, maps.Clone(ids))
		delete(x.owned, p)
		x.owned.Merge(place{to, p.address}, ids)
	}
}

// setAddress changes the service address of a live call.
func (x *indexes) setAddress(c *Call, address string) {
	x.owned.Remove(c.place(), c.ID)
	c.ServiceAddr = address
	x.owned.Add(c.place(), c.ID)
}
