package api

import (
	"context"
	"sort"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/node/client"
	"tandem/node/data/cdr"
)

type followCDRs struct {
	Reading
	After uint64 `query:"after" doc:"Number (seq) of the last CDR that you have; default: start at the oldest stored CDR"`
	Limit int    `query:"limit" minimum:"1" maximum:"1000" default:"100"`
}

// feed lists CDRs in the order of their numbers. It stops before the first CDR that is missing on this node, so a
// program that polls with the last number it received never skips a CDR. It passes over purged and abandoned CDRs.
func (s *server) feed(ctx context.Context, in *followCDRs) (*page[client.CDR], error) {
	var index, newest uint64
	var serials core.Serials
	s.cfg.State.View(func(st *fsm.State) { index, newest, serials = st.Index(), st.Counts().CDRs, st.Serials() })
	// Find the first CDR whose sequence number is greater than the requested one. A search is needed because restoring
	// a backup can leave a gap in the sequence numbers.
	known := sort.Search(int(newest), func(i int) bool { return serials.CDR(uint64(i)+1) > in.After })
	next, err := s.cfg.CDRs.Next(ctx, cdr.Span{First: max(uint64(known)+1, s.cfg.CDRs.Horizon().CDR), Last: newest}, in.Limit)
	if err != nil {
		return nil, s.unavailable(err)
	}
	out := singlePage(s.showCDRs(nil, next.CDRs), index)
	out.Body.Partial = next.Lost > 0 || len(next.CDRs) < in.Limit && next.Last < newest
	return out, nil
}
