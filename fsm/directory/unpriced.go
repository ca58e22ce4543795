package directory

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/fsm/number"
	"tandem/fsm/rates"
)

const (
	// UnpricedDigits is how many digits of the callee an [Unpriced] keeps. They name a destination, but no person.
	UnpricedDigits = 6
	// unpricedEvery limits how often calls rewrite the record of a gateway that they skip.
	unpricedEvery = time.Minute
)

// Unpriced describes a recent call that skipped a routing gateway because its cost was unknown.
type Unpriced struct {
	At     core.Time // 0: there was no such call
	Prefix string    // the first digits of the number that the carrier would charge for
	// Currency is the customer's currency if an exchange rate was missing. It is empty if the carrier's price was missing.
	Currency string
}

// Fields implements [core.Encodable].
func (u *Unpriced) Fields(c *wire.Codec) {
	wire.Int(c, &u.At)
	core.WireRaw(c, &u.Prefix)
	core.WireName(c, &u.Currency)
}

// Due reports whether u is old enough to be replaced by a newer call.
func (u *Unpriced) Due(now core.Time) bool { return u.At == 0 || now.Sub(u.At) >= unpricedEvery }

// NoteUnpriced records that a call has skipped a routing gateway because its cost was unknown.
func (s *State) NoteUnpriced(tx *core.Tx, gateway string, u Unpriced) {
	if g := s.EditRoutingGateway(tx, gateway); g != nil {
		g.Unpriced = u
		s.noteTrouble(g)
	}
}

// NeedsLevel implements [core.Levelled].
func (g *RoutingGateway) NeedsLevel() core.Gate {
	if g.AllowUnknownCost {
		return core.LevelUnknownCost
	}
	if g.Backup {
		return core.LevelBackupRoutes
	}
	if g.MaxBadAudio > 0 {
		return core.LevelAudio
	}
	if g.Stream != (Stream{}) {
		return core.LevelStreams
	}
	return g.Profile.Recording.NeedsLevel()
}

// UnpricedChanges lists the routing gateways that calls may skip once [core.LevelUnknownCost] is in force.
func (s *State) UnpricedChanges() (all []core.LevelChange) {
	sold := map[string]bool{}
	s.ledger.EachAccount(func(a *ledger.Account) {
		if a.Type == ledger.Customer {
			sold[a.Currency] = true
		}
	})
	currencies := slices.Sorted(maps.Keys(sold))
	s.routings.Each(func(_ string, g *RoutingGateway) {
		v := s.ledger.FindAccount(g.Account)
		if v == nil || v.Type != ledger.Carrier || v.RateTable == "" || len(g.Prefixes) == 0 || g.MinProfit != 0 || g.MinMargin != 0 {
			return
		}
		add := func(change string) {
			all = append(all, core.LevelChange{
				Gate: core.LevelUnknownCost, Object: g.Subject().String(), Change: change,
				Keep: fmt.Sprintf("tandem gateway set %s --role routing --allow-unknown-cost, once the level has risen", g.ID),
			})
		}
		if !g.CheckRate && slices.ContainsFunc(g.Prefixes, func(prefix string) bool {
			p, priced := s.rates.PriceAt(v.RateTable, rates.QueryFor(number.Plain(prefix), ""), s.env.Head.At)
			return !priced && !p.Locked
		}) {
			add(fmt.Sprintf("it is skipped for numbers that have no price in the rate table of carrier %q", v.ID))
		}
		for _, to := range currencies {
			if _, known := s.rates.Convert(0, v.Currency, to); !known {
				add(fmt.Sprintf("it is skipped for customers in %s, because no exchange rate converts the %s of carrier %q", to, v.Currency, v.ID))
			}
		}
	})
	slices.SortStableFunc(all, func(a, b core.LevelChange) int { return strings.Compare(a.Object, b.Object) })
	return all
}
