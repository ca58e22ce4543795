package stats

import "tandem/fsm/cdrs"

// countAudio counts the verdict about the audio of an answered call.
func (t *Totals) countAudio(r *cdrs.CDR) {
	audio := r.Audio()
	if audio.Worst() == cdrs.AudioUnknown {
		if r.MediaA.Packets > 0 && r.MediaB.Packets > 0 {
			t[Scored], t[Score] = 1, min(roughScore(&r.MediaA), roughScore(&r.MediaB))
		}
		return
	}
	t[Judged], t[Scored], t[Score] = 1, 1, audio.MOS()
	count := func(first Counter, side cdrs.Sides) {
		if problem := audio.Problem(side); problem.Bad() && (problem != cdrs.AudioNone || !audio.Excused(side)) {
			t[first.Of(problem)] = 1
		}
	}
	count(CarrierAudio, r.CarrierSide())
	count(CustomerAudio, cdrs.BothSides&^r.CarrierSide())
}

// roughScore estimates the MOS of a direction without a verdict, in hundredths. It needs only the packet counts, which the CDRs
// of every feature level have. It uses the E-model (ITU-T G.107) for G.711 with a jitter buffer of twice the jitter.
func roughScore(m *cdrs.MediaStats) int64 {
	loss := int64(min(m.Lost*10_000/max(m.Packets+m.Lost, 1), 10_000)) // hundredths of a percent
	return cdrs.MOSOfRating(9320 - 9500*loss/(loss+2510) - 5*m.Jitter.Milliseconds())
}
