package view

import (
	"time"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/node/client"
	"tandem/node/data/cdr"
)

// StoredDays converts the list of a node's daily CDR files to its API representation. It adds the number of CDRs and
// ledger transfers that the cluster wrote on each day.
func StoredDays(st *fsm.State, files []cdr.DayFile) (out []client.StoredDay) {
	written := map[int32]ledger.Day{}
	for _, d := range st.Ledger.Days() {
		written[d.Day] = d
	}
	count := func(first, last uint64) uint64 { return last + 1 - max(first, 1) }
	for _, f := range files {
		start, _ := time.Parse("20060102", f.Day) // an unrecognised file is listed under the zero date
		d := written[core.DayOf(core.Time(start.UnixMicro()))]
		out = append(out, client.StoredDay{
			Day: start.Format(time.DateOnly), CDRs: count(d.First, d.Last), Transfers: count(d.FirstTransfer, d.LastTransfer), Bytes: uint64(f.Bytes),
		})
	}
	return out
}
