package main

import (
	"fmt"
	"strings"

	"tandem/cmd/tandem/internal/cli"
	"tandem/node/client"
)

// impactText describes what a rate deck would have done to past calls. It returns "" for nil.
func impactText(x *client.Impact) string {
	if x == nil {
		return ""
	}
	var b strings.Builder
	fmt.Fprintf(&b, "effect on the %s that this table priced in the last 7 days, as charged -> with this deck:\n", cli.Count(x.Calls+x.Unpriced, "call"))
	for _, e := range x.Totals {
		fmt.Fprintf(&b, "  %s: revenue %s -> %s, cost %s -> %s, margin %s -> %s\n", e.Currency, e.Revenue, e.NewRevenue, e.Cost, e.NewCost, e.Margin, e.NewMargin)
	}
	if x.Unpriced > 0 {
		fmt.Fprintf(&b, "  left out: %s without a rate in this deck\n", cli.Count(x.Unpriced, "call"))
	}
	return b.String()
}
