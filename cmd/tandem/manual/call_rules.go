package manual

import (
	"fmt"
	"math/bits"
	"strings"

	"tandem/fsm/calls"
)

// callRuleTables fills in the page call-rules.md from the table that the switch itself uses.
func callRuleTables(page string) string {
	lines := []string{"| Kind of call | Rules that do not apply | Reason |", "|---|---|---|"}
	for _, d := range calls.Differences {
		skipped, kept := d.Skip.String(), calls.AllRules&^d.Skip
		if bits.OnesCount32(uint32(kept)) < bits.OnesCount32(uint32(d.Skip)) {
			skipped = "all except " + kept.String()
		}
		lines = append(lines, fmt.Sprintf("| %s | %s | %s |", d.Kinds, skipped, d.Reason))
	}
	return strings.NewReplacer("{rules}", calls.AllRules.String(), "{differences}", strings.Join(lines, "\n")).Replace(page)
}
