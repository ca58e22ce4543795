package cdr

import (
	"slices"

	"tandem/fsm/calls"
	"tandem/fsm/cdrs"
	"tandem/node/client/cdrfield"
	"tandem/node/data/segment"
)

// AudioFilter selects answered calls by the verdicts about their audio. The zero value matches every CDR.
type AudioFilter struct {
	// Verdict is "bad" for any problem, or the name of a verdict. Both directions must be "good", but one direction is enough
	// for any other verdict.
	Verdict string
	// Fault is "caller", "callee", "customer" or "carrier". The problem that Verdict names, or else any problem, must lie on
	// that side.
	Fault  string
	MaxMOS int64 // in hundredths; one direction must have a known MOS that is not higher
}

func (f *AudioFilter) matches(r *calls.CDR) bool {
	if *f == (AudioFilter{}) {
		return true
	}
	audio := r.Audio()
	if mos := audio.MOS(); r.Answered == 0 || f.MaxMOS != 0 && (mos == cdrs.Unmeasured || mos > f.MaxMOS) {
		return false
	}
	a, b := f.accepts(r, &audio.FromCaller), f.accepts(r, &audio.FromCallee)
	return a && b || (a || b) && f.Verdict != cdrs.AudioGood.String()
}

func (f *AudioFilter) accepts(r *calls.CDR, d *cdrs.Direction) bool {
	var side cdrs.Sides
	switch f.Fault {
	case "caller":
		side = cdrs.CallerSide
	case "callee":
		side = cdrs.CalleeSide
	case "carrier":
		side = r.CarrierSide()
	case "customer":
		side = cdrs.BothSides &^ r.CarrierSide()
	}
	return f.names(d.Verdict) && (f.Fault == "" || d.Fault&side != 0)
}

func (f *AudioFilter) names(v cdrs.AudioVerdict) bool {
	return f.Verdict == "" || f.Verdict == v.String() || f.Verdict == "bad" && v.Bad()
}

// conditions returns conditions that every matching row of a sealed file meets. A file without the columns has only
// unknown verdicts.
func (f *AudioFilter) conditions() (list []segment.Condition) {
	var wanted []string
	for v := range cdrs.AudioVerdicts {
		if f.names(v) && (f.Fault == "" || v.Bad()) {
			wanted = append(wanted, v.String())
		}
	}
	if len(wanted) > 0 && !slices.Contains(wanted, cdrs.AudioUnknown.String()) {
		list = append(list, segment.Condition{Columns: []string{"audio_a", "audio_b"}, Added: true, Equal: wanted})
	}
	if highest := f.MaxMOS * (cdrfield.Million / 100); highest != 0 {
		list = append(list, segment.Condition{Columns: []string{"mos_a", "mos_b"}, Added: true, Number: func(n int64) bool { return n > 0 && n <= highest }})
	}
	return list
}
