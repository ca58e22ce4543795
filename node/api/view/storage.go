package view

import (
	"slices"
	"time"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/node/client"
)

// StoredDays lists the retained days, newest first, with their numbers of rows and the size of their sealed files.
func StoredDays(st *fsm.State) (out []client.StoredDay) {
	bytes := map[int32]uint64{}
	for _, g := range st.History.Catalogue().All() {
		bytes[core.DayOf(g.Booked)] += uint64(g.Bytes)
	}
	count := func(first, last uint64) uint64 { return last + 1 - max(first, 1) }
	for _, d := range slices.Backward(st.Ledger.Days()) {
		out = append(out, client.StoredDay{
			Day:  time.Unix(int64(d.Day)*core.SecondsPerDay, 0).UTC().Format(time.DateOnly),
			CDRs: count(d.First, d.Last), Transfers: count(d.FirstTransfer, d.LastTransfer), Bytes: bytes[d.Day],
		})
	}
	return out
}
