package checks

import (
	"fmt"
	"strings"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/node/data/branch"
	"tandem/node/notify/alarm"
)

// branchAlarms returns an alarm for each other cluster that holds the same money, and for the duties that this cluster
// leaves out.
func (c *Checker) branchAlarms() (out []alarm.Alarm) {
	var standing core.Standing
	c.Node.View(func(s *fsm.State) { standing = s.Standing() })
	switch {
	case standing.Successor != 0:
		out = append(out, alarm.Alarm{
			Subject: "cluster", Text: "has been replaced by branch " + standing.Successor.String(),
			Meaning: "these nodes keep their established calls and their data, and reject all new calls except emergency calls",
			Next:    "merge this branch into its successor before you empty these nodes: tandem help restore",
		})
	case standing.Off != 0:
		out = append(out, alarm.Alarm{
			Subject: "cluster", Severity: alarm.Warning, Text: "is a copy, with these duties off: " + strings.Join(standing.Off.Names(), ", "),
			Meaning: "the copy does not disturb the original", Next: "turn on what the copy needs: tandem cluster branch resume DUTY",
		})
	}
	for _, o := range c.Branches.Others() {
		if o.Relation != core.Copy && (o.Relation != core.Successor || standing.Successor == 0) {
			out = append(out, otherBranchAlarm(&o))
		}
	}
	return out
}

func otherBranchAlarm(o *branch.Other) alarm.Alarm {
	node, id := string(o.Node), o.Branch()
	switch {
	case id == 0:
		return alarm.Alarm{Subject: node, Text: fmt.Sprintf("runs generation %d of this cluster at %s", o.Group.Generation, o.Address)}
	case o.Relation == core.Predecessor:
		return alarm.Alarm{
			Subject: node, Text: fmt.Sprintf("runs branch %s at %s, which this cluster has replaced", id, o.Address),
			Meaning: "this cluster may lack calls and payments that the old nodes have booked on their own",
			Next:    "book them, and then empty the old nodes: tandem cluster branch merge " + id.String(),
		}
	case o.Relation == core.Successor:
		return alarm.Alarm{Subject: node, Text: fmt.Sprintf("runs branch %s at %s, which has replaced this cluster", id, o.Address)}
	}
	return alarm.Alarm{Subject: node, Text: fmt.Sprintf("runs branch %s at %s, and neither cluster has replaced the other", id, o.Address)}
}
