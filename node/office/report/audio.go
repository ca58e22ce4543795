package report

import (
	"context"

	"tandem/fsm/cdrs"
	"tandem/node/data/stats"
)

// audio adds the rankings of the carriers and of the customers by bad audio.
func (j *job) audio(ctx context.Context) error {
	if err := audioOf("carrier", "Carriers", stats.CarrierAudio, stats.CustomerAudio).add(j, ctx); err != nil {
		return err
	}
	j.note("A call counts as bad only for the side on which its problem arose. The MOS covers both sides.")
	return audioOf("customer", "Customers", stats.CustomerAudio, stats.CarrierAudio).add(j, ctx)
}

// audioOf returns the table of one kind of account. The arguments own and other are the counters of the two sides.
func audioOf(by, title string, own, other stats.Counter) breakdown {
	share := func(key, title string, side stats.Counter) column {
		return column{key, title, 1, func(s *sums) (int64, int64) { return 100 * s.of.BadAudio(side), s.of[stats.Judged] }}
	}
	return breakdown{key: by + "s", title: title, by: by, sort: "-bad", columns: []column{
		share("bad", "Bad audio %", own), count("measured", "Measured calls", stats.Judged),
		count("no_audio", "No audio", own.Of(cdrs.AudioNone)), count("loss", "Packet loss", own.Of(cdrs.AudioLoss)),
		count("jitter", "Jitter", own.Of(cdrs.AudioJitter)), count("delay", "Delay", own.Of(cdrs.AudioDelay)),
		share("other_side", "Other side %", other), mos(),
		{"unknown", "Unknown", 0, func(s *sums) (int64, int64) { return s.of[stats.Answered] - s.of[stats.Judged], 1 }},
	}}
}

func mos() column {
	return column{"mos", "MOS", 2, func(s *sums) (int64, int64) { return s.of[stats.Score], 100 * s.of[stats.Scored] }}
}
