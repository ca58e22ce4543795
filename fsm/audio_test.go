package fsm_test

import (
	"testing"

	"tandem/fsm"
	"tandem/fsm/alarms"
	"tandem/fsm/calls"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
)

// storyAudio returns the measurements of a party whose audio is "good", "lossy" or "silent".
func storyAudio(kind string) calls.MediaStats {
	return calls.MediaStats{Audio: map[string]cdrs.AudioStats{
		"good": {Watched: 10_000, Packets: 500}, "lossy": {Watched: 10_000, Packets: 400, Lost: 100}, "silent": {Watched: 10_000, Silence: 10_000},
	}[kind]}
}

func TestAudioSettingsNeedTheirLevel(t *testing.T) {
	for level, want := range map[uint16]core.Code{1: core.Conflict, 2: core.OK} {
		p := storyAt(t, level)
		g, _ := p.state.Directory.RoutingGateway("carrier-out")
		g.MaxBadAudio = 10
		for _, r := range []core.Record{&g, &alarms.AlarmRule{ID: "a", Metric: alarms.CarrierAudio, Threshold: 1}} {
			done := p.state.Apply(p.state.Index()+1, fsm.Entry{At: p.now, Commands: []core.Command{{Body: &fsm.Put{Record: r}}}})
			if got := done.Results[0]; got.Code != want {
				t.Errorf("%v at level %d: %+v", r.Subject(), level, got)
			}
		}
	}
}
