package cdrs

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"
)

func TestAudioVerdicts(t *testing.T) {
	type edit = func(caller, callee *MediaStats)
	for name, c := range map[string]struct {
		change edit
		want   string // from the caller, and from the callee
	}{
		"clean":                  {func(_, _ *MediaStats) {}, "good 441, good 441"},
		"without measurements":   {func(a, b *MediaStats) { a.Audio, b.Audio = AudioStats{}, AudioStats{} }, "unknown -1, unknown -1"},
		"too short":              {func(a, b *MediaStats) { a.Audio.Watched, b.Audio.Watched, a.Audio.Lost = 4999, 4999, 500 }, "unknown -1, unknown -1"},
		"few packets":            {func(a, _ *MediaStats) { a.Audio.Packets, a.Audio.Lost = 50, 5 }, "unknown -1, good 441"},
		"loss below the limit":   {func(a, _ *MediaStats) { a.Audio.Packets, a.Audio.Lost = 981, 19 }, "good 424, good 441"},
		"loss from the caller":   {func(a, _ *MediaStats) { a.Audio.Packets, a.Audio.Lost = 900, 100 }, "loss caller 341, good 441"},
		"loss to the caller":     {func(a, _ *MediaStats) { a.Audio.SentLost = 100 }, "good 441, loss caller 341"},
		"loss on both paths":     {func(a, b *MediaStats) { a.Audio.Packets, a.Audio.Lost, b.Audio.SentLost = 950, 50, 50 }, "loss both 344, good 441"},
		"loss that adds up":      {func(a, b *MediaStats) { a.Audio.Packets, a.Audio.Lost, b.Audio.SentLost = 995, 5, 16 }, "loss callee 423, good 441"},
		"jitter is passed on":    {func(a, b *MediaStats) { a.Audio.Jitter, b.Audio.ReportedJitter = 40, 45 }, "jitter caller 441, good 441"},
		"jitter to the callee":   {func(_, b *MediaStats) { b.Audio.ReportedJitter = 30 }, "jitter callee 441, good 441"},
		"delay":                  {func(_, b *MediaStats) { b.RoundTrip = 720 * time.Millisecond }, "delay callee 356, delay callee 356"},
		"silent callee":          {func(_, b *MediaStats) { b.Audio = AudioStats{Watched: 8000, Silence: 8000} }, "good 441, no-audio callee 100"},
		"short gap":              {func(_, b *MediaStats) { b.Audio.Silence = 4999 }, "good 441, good 441"},
		"callee gets nothing":    {func(_, b *MediaStats) { b.Audio.Unheard = 10_000 }, "no-audio callee 100, good 441"},
		"reports without blocks": {func(_, b *MediaStats) { b.Audio.Unheard, b.Audio.Sent = 10_000, 0 }, "unknown -1, good 441"},
		"good after a failover":  {func(a, b *MediaStats) { a.Audio.Partial, b.Audio.Partial = true, true }, "unknown -1, unknown -1"},
		"loss after a failover":  {func(a, _ *MediaStats) { a.Audio.Partial, a.Audio.Packets, a.Audio.Lost = true, 900, 100 }, "loss caller 341, good 441"},
		"never heard since then": {func(a, _ *MediaStats) {
			a.Audio = AudioStats{Watched: 20_000, Partial: true, Silence: 20_000, Unheard: 20_000}
		}, "unknown -1, unknown -1"},
	} {
		clean := MediaStats{Packets: 1000, Audio: AudioStats{Watched: 20_000, Packets: 1000, Sent: 1000}}
		r := CDR{Answered: 1, Codec: "PCMA", MediaA: clean, MediaB: clean}
		c.change(&r.MediaA, &r.MediaB)
		text := func(d Direction) string {
			return strings.Join(strings.Fields(fmt.Sprint(d.Verdict, d.Fault, d.MOS)), " ")
		}
		if audio := r.Audio(); text(audio.FromCaller)+", "+text(audio.FromCallee) != c.want {
			t.Errorf("%s: got %s, %s; want %s", name, text(audio.FromCaller), text(audio.FromCallee), c.want)
		}
		if r.Answered = 0; new(r.Audio()).Worst() != AudioUnknown {
			t.Errorf("%s: an unanswered call has a verdict", name)
		}
	}
}

// The integer arithmetic stays close to the formulas of ITU-T G.107.
func TestMOSFollowsTheEModel(t *testing.T) {
	for codecs, factors := range map[[2]string][2]float64{
		{"PCMU"}: {0, 25.1}, {"G729"}: {11, 19}, {"G723"}: {15, 16.1}, {"G723", "G729"}: {26, 16.1},
	} {
		for loss := int64(0); loss <= 10_000; loss += 125 {
			for delay := int64(0); delay < 2000; delay += 17 {
				ie, percent, x := factors[0], float64(loss)/100, math.Log2(max(float64(delay+phoneDelay+20), 100)/100)
				idd := 25 * (math.Pow(1+math.Pow(x, 6), 1.0/6) - 3*math.Pow(1+math.Pow(x/3, 6), 1.0/6) + 2)
				r := max(93.2-idd-ie-(95-ie)*percent/(percent+factors[1]), 0)
				want := max(1+0.035*r+7e-6*r*(r-60)*(100-r), 1)
				if got := float64(estimateMOS(codecs[0], codecs[1], loss, 10, delay)) / 100; math.Abs(got-want) > 0.04 {
					t.Fatalf("%v with %v%% loss and %d ms: MOS %v, want %.3f", codecs, percent, delay, got, want)
				}
			}
		}
	}
}
