package fsm

import "tandem/fsm/number"

// CallerPool is a set of numbers that a routing gateway sends instead of the caller's number.
type CallerPool struct {
	List     string // ID of the number list; empty: no pool
	Random   bool   // pick at random instead of round-robin
	MaxCalls uint32 // limit on concurrent calls per number; 0: no limit
}

// poolNumber returns the pool number that the next call at a gateway would get, or "" if none is free. A number's calls
// are counted across all gateways and nodes.
func (s *State) poolNumber(g *RoutingGateway, call CallID) string {
	list, _ := one(s.lists, g.Pool.List)
	first, size := g.CallsTotal, uint64(len(list.Numbers))
	if g.Pool.Random {
		first = number.Seed(call[:], "caller pool") >> 16 // the low bits of FNV are weak
	}
	for i := range size {
		if n := list.Numbers[(first+i)%size]; g.Pool.MaxCalls == 0 || s.ix.pooled[n] < int(g.Pool.MaxCalls) {
			return n
		}
	}
	return ""
}

// usePooled counts a call against the pool number that it uses at its current gateway.
func (x *indexes) usePooled(c *Call) {
	if n := c.candidate().Pooled; n != "" {
		x.pooled[n]++
	}
}
