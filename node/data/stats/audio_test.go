package stats

import (
	"testing"

	"tandem/fsm/cdrs"
)

func TestAudioCounters(t *testing.T) {
	unmeasured := cdrs.MediaStats{Packets: 1000}
	clean := cdrs.MediaStats{Packets: 1000, Audio: cdrs.AudioStats{Watched: 20_000, Packets: 1000}}
	silent := cdrs.MediaStats{Audio: cdrs.AudioStats{Watched: 20_000, Silence: 20_000}}
	for name, c := range map[string]struct {
		call cdrs.CDR
		want [4]int64 // with a verdict, MOS, bad for the customer, bad for the carrier
	}{
		"level 1":                {cdrs.CDR{MediaA: unmeasured, MediaB: unmeasured}, [4]int64{0, 441, 0, 0}},
		"direct media":           {cdrs.CDR{}, [4]int64{}},
		"clean":                  {cdrs.CDR{MediaA: clean, MediaB: clean}, [4]int64{1, 441, 0, 0}},
		"silent carrier":         {cdrs.CDR{MediaA: clean, MediaB: silent}, [4]int64{1, 100, 0, 1}},
		"carrier that waits":     {cdrs.CDR{MediaA: silent, MediaB: silent}, [4]int64{1, 100, 1, 0}},
		"DID's owner that waits": {cdrs.CDR{MediaA: silent, MediaB: silent, DID: "4930123456"}, [4]int64{1, 100, 0, 1}},
	} {
		var sums Totals
		c.call.Answered = 1
		sums.countAudio(&c.call)
		if got := [4]int64{sums[Judged], sums[Score], sums.BadAudio(CustomerAudio), sums.BadAudio(CarrierAudio)}; got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
