package call

import (
	"math"
	"time"

	"tandem/fsm/calls"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/media"
)

// measure starts to measure the audio of an answered call. The argument says that another node has relayed its beginning.
func (mp *mediaPath) measure(adopted bool) {
	if mp.canDecode() {
		mp.Session().Measure(adopted)
	}
}

// recorded converts the relay's statistics to the form that the CDR has for the caller and the callee.
func (mp *mediaPath) recorded(stats *media.Stats) (sides [2]calls.MediaStats) {
	judged := mp.relayed && mp.kit.cfg.Records.Since(core.LevelAudio)
	for i := range sides {
		f := &stats.From[i]
		sides[i] = calls.MediaStats{Packets: f.Packets, Bytes: f.Bytes, Lost: f.Lost, Jitter: f.Jitter, RoundTrip: f.RoundTrip}
		if a := &stats.Audio[i]; judged && a.Watched >= cdrs.ShortestJudged.Duration() {
			sides[i].Audio = audioStats(a)
		}
	}
	return sides
}

func audioStats(a *media.Audio) cdrs.AudioStats {
	count := func(n uint64) uint32 { return uint32(min(n, math.MaxUint32)) }
	millis := func(d time.Duration) cdrs.Millis { return cdrs.Millis(count(uint64(d.Milliseconds()))) }
	return cdrs.AudioStats{
		Watched: millis(a.Watched), Partial: a.Partial,
		Packets: count(a.Packets), Lost: count(a.Lost), Jitter: millis(a.Jitter), Silence: millis(a.Silence),
		Sent: count(a.Sent), SentLost: count(a.SentLost), ReportedJitter: millis(a.ReportedJitter), Unheard: millis(a.Unheard),
	}
}
