package checks

import (
	"fmt"
	"time"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/number"
	"tandem/fsm/rates"
	"tandem/node/notify/alarm"
)

// unpricedWindow is how long the alarm about an unknown cost stays open after a call, unless the cause is removed.
const unpricedWindow = time.Hour

// unpricedAlarms reports each routing gateway that a recent call has skipped for a price that is still missing.
func unpricedAlarms(s *fsm.State, now core.Time) (out []alarm.Alarm) {
	for _, g := range s.Directory.TroubledGateways() {
		if g.Unpriced.At != 0 && now.Sub(g.Unpriced.At) < unpricedWindow && !g.Disabled && !g.AllowUnknownCost {
			out = append(out, missingPrice(s, g)...)
		}
	}
	return out
}

func missingPrice(s *fsm.State, g *directory.RoutingGateway) []alarm.Alarm {
	u := g.Unpriced
	carrier, _ := s.Ledger.Account(g.Account)
	if u.Currency != "" {
		if _, known := s.Rates.Convert(0, carrier.Currency, u.Currency); known {
			return nil
		}
		return []alarm.Alarm{{Subject: g.ID, Text: fmt.Sprintf("is skipped, because no exchange rate converts %s to %s", carrier.Currency, u.Currency)}}
	}
	if _, known := s.Rates.PriceAt(carrier.RateTable, rates.QueryFor(number.Plain(u.Prefix), ""), s.At()); known || g.CheckRate || carrier.RateTable == "" {
		return nil
	}
	return []alarm.Alarm{{
		Subject: g.ID, Text: fmt.Sprintf("is skipped, because rate table %q has no price for a number that begins with %s", carrier.RateTable, u.Prefix),
		Next: "add the price, or accept that the carrier serves only its rate table: tandem gateway set " + g.ID + " --role routing --check-rate",
	}}
}
