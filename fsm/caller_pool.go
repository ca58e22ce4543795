package fsm

import "tandem/fsm/number"

// CallerPool is the numbers that a routing gateway sends in place of the caller's.
type CallerPool struct {
	List     string // empty: there is no pool
	Random   bool   // otherwise in turn
	MaxCalls uint32 // at once with one number; 0: no limit
}

// poolNumber returns the number that the next call at a gateway would get, or "" if none
// is free. A number's calls are counted over all gateways and nodes.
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

// usePooled counts a call for the pool number that it has at its present gateway.
func (x *indexes) usePooled(c *Call) {
	if n := c.candidate().Pooled; n != "" {
		x.pooled[n]++
	}
}
