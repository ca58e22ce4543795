package fsm_test

import (
	"slices"
	"strings"

	"tandem/fsm/core"
	"tandem/fsm/dids"
)

// orderDID parses "order ACTION NUMBER ACCOUNT", with an optional target.
func orderDID(_ *story, w words) core.Body {
	return &dids.Order{
		Action: dids.Action(slices.Index([]string{"", "pick", "route", "release"}, w.at(1))), Number: w.at(2), Account: w.at(3),
		Target: dids.Target{Gateway: w.text("gateway", ""), Phone: w.text("phone", ""), Forward: w.text("forward", "")},
	}
}

// importDIDs parses "import-dids ROW...", where a row is a number or FIRST-LAST.
func importDIDs(_ *story, w words) core.Body {
	b := new(dids.Import)
	for _, row := range w.list[1:] {
		first, last, _ := strings.Cut(row, "-")
		b.Rows = append(b.Rows, dids.DID{Number: first, Last: last})
	}
	return b
}
