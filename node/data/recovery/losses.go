package recovery

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/core"
	"tandem/fsm/invoices"
	"tandem/fsm/table"
	"tandem/node/data/backup"
)

// LostChange is an entry of the old cluster's audit trail that the restored cluster lacks, such as the deletion of a token.
type LostChange struct {
	At     time.Time `json:"at"`
	Action string    `json:"action"`
	About  string    `json:"about"`
	By     string    `json:"by"`
}

// hindsight collects what is known about the old cluster after the restored moment.
type hindsight struct {
	changes map[[32]byte]access.Audited
	numbers []string // the next numbers of invoices and credit notes
}

// learn adds the newest changes and the invoice numbers of a later state.
func (h *hindsight) learn(later *fsm.State) {
	if h.changes == nil {
		h.changes = map[[32]byte]access.Audited{}
	}
	for before := later.Counts().Changes + 1; before > 1; {
		page := later.Access.Trail(before, table.MaxPage, nil)
		if len(page) == 0 {
			break
		}
		for _, a := range page {
			h.changes[a.Hash()], before = a, a.Seq
		}
	}
	h.numbers = append(h.numbers, later.Invoices.NextNumbers()...)
}

// lostChanges returns the known changes that a restored state lacks, oldest first.
func (h *hindsight) lostChanges(restored *fsm.State) (lost []LostChange) {
	last := restored.Counts().Changes
	for _, a := range slices.SortedFunc(maps.Values(h.changes), func(a, b access.Audited) int { return cmp.Or(cmp.Compare(a.At, b.At), cmp.Compare(a.Seq, b.Seq)) }) {
		copied := a.Action == core.KindListen && a.By.Token == "" // each copied call has such an entry, which nobody must repeat
		if !copied && (a.Seq > last || a.At > restored.At()) {
			lost = append(lost, LostChange{At: a.At.Std(), Action: a.Action.String(), About: a.About.String(), By: a.By.Name})
		}
	}
	return lost
}

// skipNumbers returns the commands that skip the invoice numbers which the old cluster is known to have used.
func (h *hindsight) skipNumbers() (commands []core.Command) {
	for next := range slices.Chunk(h.numbers, invoices.MaxNextNumbers) {
		commands = append(commands, core.Command{Body: &invoices.SetNumbers{Next: next}})
	}
	return commands
}

// lookAhead learns from the end of each timeline that continues after a time. A timeline that cannot be read does not
// prevent a restore, because the damage may be the reason for choosing an earlier moment.
func (r *recovery) lookAhead(ctx context.Context, from backup.Repository, periods []backup.Period, after core.Time) {
	seen := map[backup.Timeline]bool{}
	for _, p := range slices.Backward(periods) {
		if p.To <= after || seen[p.Timeline] {
			continue
		}
		seen[p.Timeline] = true
		m, err := r.within(ctx, from, p, newest)
		if err == nil {
			err = r.advance(ctx, m, func(*fsm.Applied) error { return nil })
			r.later.learn(m.state)
		}
		if err != nil {
			r.out.Warnings = append(r.out.Warnings, fmt.Sprintf("The lists of lost changes and invoice numbers are incomplete: %v.", err))
		}
	}
}

// warnings returns what any restore or recovery may have lost.
func warnings() []string {
	return []string{
		"Calls, payments and changes after the log time above are lost. Compare with your bank, payment provider and CDR sinks.",
		"Tokens, users, passwords, sessions and cards that were revoked, changed or spent after that time work again, and numbers " +
			"that were blocked are open again. Repeat those changes.",
		"Recordings remain on surviving disks, in an s3 sink, and in a continuous backup unless RECORDING_BACKUP was 0 or the " +
			"feature level was 1. Keep that backup sink, because they are played from there. SIP traces are in no backup.",
		"Later purges and erasures are not undone in the sealed history of a continuous backup or a bucket. Other erased " +
			"data can return, so repeat the erasures.",
		"Invoices and credit notes may have been issued after that time. None is issued until you confirm the next numbers: " +
			"tandem invoice numbers",
	}
}
