package ledger

import (
	"time"

	"tandem/fsm/rates"
	"tandem/fsm/route"
)

// MaxPortingDiscount limits our trust in the routing number that a customer sends for a ported number. The routing
// number is not trusted if it makes the call cheaper by more than this factor. The limit covers the price gap between
// mobile and fixed networks, but stops a customer from disguising a premium number as an ordinary one.
const MaxPortingDiscount = 10

// TooCheapPorted reports whether the routing number of a ported callee would lower an account's price by more than is
// plausible, or whether the callee has no price. Like [State.SellingPrice], it fills caches.
func (s *State) TooCheapPorted(a *Account, table string, q rates.Sale) bool {
	ported, _ := s.SellingPrice(a, table, q, s.env.Now)
	q.To = q.To.Unported()
	dialled, sold := s.SellingPrice(a, table, q, s.env.Now)
	return !sold || route.PerMinute(dialled.Rate, time.Minute)/MaxPortingDiscount > route.PerMinute(ported.Rate, time.Minute)
}
