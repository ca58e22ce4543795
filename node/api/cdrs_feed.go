package api

import (
	"cmp"
	"context"
	"slices"
	"sort"

	"tandem/fsm"
	"tandem/fsm/calls"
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
// program that polls with the last number it received never skips a CDR.
func (s *server) feed(ctx context.Context, in *followCDRs) (*page[client.CDR], error) {
	var index, newest uint64
	var serials core.Serials
	s.cfg.State.View(func(st *fsm.State) { index, newest, serials = st.Index(), st.Counts().CDRs, st.Serials() })
	// Find the first CDR whose sequence number is greater than the requested one. A search is needed because restoring
	// a backup can leave a gap in the sequence numbers.
	known := sort.Search(int(newest), func(i int) bool { return serials.CDR(uint64(i)+1) > in.After })
	span := cdr.Span{First: max(uint64(known)+1, s.cfg.CDRs.Horizon().CDR)}
	if span.Last = min(span.First+uint64(in.Limit)-1, newest); span.Last < span.First {
		return listed[client.CDR](ctx, nil, "", index), nil
	}
	records, _, err := s.cfg.CDRs.Range(ctx, span, cdr.Span{}, in.Limit)
	if err != nil {
		return nil, s.unavailable(err)
	}
	slices.SortFunc(records, func(a, b calls.CDR) int { return cmp.Compare(a.Seq, b.Seq) })
	var items []client.CDR
	for i := 0; i < len(records) && records[i].Seq == span.First+uint64(i); i++ {
		items = append(items, s.cdrWithProfit(&records[i], serials))
	}
	out := listed(ctx, items, "", index)
	out.Body.Partial = uint64(len(items)) < span.Len()
	return out, nil
}
