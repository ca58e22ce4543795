package rerate

import (
	"errors"
	"slices"
	"testing"
	"time"

	"tandem/fsm"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/fsm/rating"
	"tandem/node/data/cdr"
	"tandem/node/data/cdr/cdrtest"
)

func TestSurveySkipsLaterCalls(t *testing.T) {
	start := core.Time(time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC).UnixMicro())
	rows := make([]cdrs.CDR, 100)
	for i := range rows {
		at := start.Add(time.Duration(i) * time.Hour)
		rows[i] = cdrs.CDR{Seq: uint64(i + 1), Started: at, Answered: at + 1, Ended: at + 2, At: at + 2}
	}
	rows[50].Started, rows[50].Answered = start, start+1 // a long call
	rows[60].Answered = start + 1                        // its start comes from a clock that is ahead
	rows[70].Amends = 2                                  // moves a call out of the period
	var link core.Hash
	for i := range rows {
		link = cdrs.Chain{}.Link(link, rows[i])
		rows[i].Link = link
	}
	store, err := cdr.Open(t.TempDir(), nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = store.Run(t.Context()) }) // closes the files
	state := fsm.New(fsm.Config{})
	h := History{View: func(read func(*fsm.State)) { read(state) }, CDRs: store}
	check := func(where string, stored error) {
		var judged []uint64
		k := rating.Selection{From: start, To: start.Add(3 * time.Hour)}
		err := h.survey(t.Context(), &k, 100, 101, func(r *cdrs.CDR, _ *rating.Verdict) { judged = append(judged, r.Seq) })
		if want := []uint64{71, 61, 51, 3, 1}; errors.Join(stored, err) != nil || !slices.Equal(judged, want) {
			t.Errorf("%s: evaluated %d CDRs %v, want %v: %v", where, len(judged), judged, want, errors.Join(stored, err))
		}
	}
	check("in the tail", store.Fill(rows, nil))
	check("sealed", cdrtest.Seal(t.Context(), store))
}
