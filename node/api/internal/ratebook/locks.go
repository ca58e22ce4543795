package ratebook

import (
	"net/http"
	"time"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/rates"
	"tandem/node/api/internal/problem"
	"tandem/node/client"
)

// Before [core.LevelHandLocks], a lock that is set by hand is only a row of one version. The checks in this file keep such a
// lock from ending by accident. The state machine cannot make them, because nodes of level 1 would decide otherwise.

// KeepsLocks returns an error if an import or a rollback would weaken a lock that was set by hand. The second argument is
// the version that a rollback names, or 0.
func (s Book) KeepsLocks(table string, version uint64) error {
	var prefixes string
	if s.State.View(func(st *fsm.State) { prefixes = st.Rates.LocksAtRisk(table, version) }); prefixes == "" {
		return nil
	}
	return problem.New(http.StatusConflict, client.CodeConflict, "rate table %q has locks that were set by hand (%s), and another version "+
		"of the table cannot keep them at feature level 1 (nothing was changed)", table, prefixes).
		WithHint("finish the upgrade of the cluster first, or lift these locks")
}

// lockLasts returns an error if a change sets a lock that a scheduled version or price would end.
func lockLasts(st *fsm.State, b *rates.SetRate, at core.Time) error {
	t, found := st.Rates.RateTable(b.Table)
	if !found || b.Close || b.Row.Kind != rates.KindLocked || st.Since(core.LevelHandLocks) {
		return nil
	}
	from := max(at, b.Row.From.Time())
	end := replacedAt(&t, from)
	rows, _ := st.Rates.RateChunks(t.ID, t.InForce(from))
	for row := range rows.From(b.Row.Prefix) {
		if row.Prefix != b.Row.Prefix {
			break
		}
		// The lock lasts until the next row begins, and a later lock continues it only if that has no end.
		ends := row.Kind != rates.KindLocked || row.Until != 0
		if begins := row.From.Time(); row.Alike(&b.Row) && ends && begins > from && (end == 0 || begins < end) {
			end = begins
		}
	}
	if end == 0 {
		return nil
	}
	return problem.New(http.StatusConflict, client.CodeConflict, "rate table %q has rates that are scheduled for %s, and at feature level 1 "+
		"they would end the lock on %s (nothing was changed)", t.ID, end.Std().UTC().Format(time.RFC3339), b.Row.Prefix).
		WithHint("block the prefix with a number list, cancel the scheduled rates, or finish the upgrade of the cluster")
}
