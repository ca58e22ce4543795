package fsm

import (
	"fmt"
	"time"

	"tandem/cluster/wire"
	"tandem/fsm/core"
)

// Rollback is what a sink has shown of a log that the cluster has lost (RULES.md, rule 19).
type Rollback struct {
	Sink  string
	After core.Time // at this time, the sink held nothing that the cluster lacks
	Until core.Time // the newest lost moment that the sink shows, or 0
	// The sequence number of the last CDR that both logs have is at least Least, and at most Most. For a sink that
	// holds no CDRs, they are 0 and [core.MaxSequence].
	Least, Most uint64
	// Rival says that the log belongs to another cluster, which has run beside this one and has stopped.
	Rival bool
}

func wireRollback(c *wire.Codec, r *Rollback) {
	core.WireName(c, &r.Sink)
	wire.Int(c, &r.After)
	wire.Int(c, &r.Until)
	c.Uint(&r.Least)
	c.Uint(&r.Most)
	c.Bool(&r.Rival)
}

// rollBack moves the beginning of a new branch, and of its serial numbers, back to where the cluster has left the lost log.
// The cluster has kept working since, so its newest CDRs have numbers that a sink may know already.
//
// A return to old disks restarts every node. The branch therefore begins with the first of the running processes that have
// started since the sink was last in step.
func (s *State) rollBack(r Rollback) {
	h := &s.env.Head
	b := &h.Branches[len(h.Branches)-1] // this entry has allocated the list
	restarted := false
	for _, m := range s.Members.List() {
		if m.Up && m.Since > r.After && m.StartIndex != 0 {
			restarted = true
			b.At, b.Index = min(b.At, m.Since), min(b.Index, m.StartIndex-1)
			b.CDRs, b.Transfers = min(b.CDRs, m.StartCDRs), min(b.Transfers, m.StartTransfers)
		}
	}
	if !restarted && r.Most != core.MaxSequence { // the nodes' memory was set back too, or they started at feature level 1
		b.CDRs = r.Least
	}
	b.CDRs = min(max(b.CDRs, r.Least), r.Most, h.CDRs)
	h.BackdateGeneration(b.CDRs, b.Transfers)
	s.Exports.Resend(b.CDRs)
	if r.Rival {
		s.Alarms.RaiseRollback(s.tx, b.ID, fmt.Sprintf("has shared sink %s with another branch until %s", r.Sink, r.Until.Std().Format(time.RFC3339)),
			"that branch's calls and payments are missing unless you have merged it; calls continue with new CDR numbers, and invoices are on hold")
		return
	}
	text := fmt.Sprintf("has been rolled back: sink %s holds data that the cluster lacks", r.Sink)
	if r.Until != 0 {
		text = fmt.Sprintf("has been rolled back: sink %s holds data up to %s that the cluster lacks", r.Sink, r.Until.Std().Format(time.RFC3339))
	}
	s.Alarms.RaiseRollback(s.tx, b.ID, text, fmt.Sprintf("calls, payments, invoices and changes after %s may be missing; calls continue "+
		"with new CDR numbers, and invoices are on hold", r.After.Std().Format(time.RFC3339)))
}
