package call

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ivr"
	"tandem/fsm/menu"
)

// TestNoticeForPartyThatJoins records at the gateway of one party only, so that the other party's own call is not recorded.
func TestNoticeForPartyThatJoins(t *testing.T) {
	const caller, callee, both = calls.LegA, calls.LegB, calls.LegA | calls.LegB
	for _, c := range []struct {
		way, gateway string // the empty name stands for the mapping gateway
		announce     calls.Legs
		hear         string
	}{
		{"menu", "", both, "ab"}, {"menu", "", caller, "a"}, {"menu", "", callee, "b"}, {"menu", "gw1", both, "ab"},
		{"card", "", both, "ab"}, {"card", "gw1", caller, "a"}, {"callback", "gw2", both, "ab"}, {"callback", "gw1", both, "ab"},
		{"blind", "gw2", both, "ab"}, {"blind", "gw2", callee, "a"}, {"blind", "gw1", both, "ab"},
		{"attended", "gw2", both, "ab"}, {"attended", "gw1", both, "ab"}, {"attended", "gw1", callee, "b"},
		{"replaces", "gw1", both, "ab"}, {"replaces", "gw1", caller, "a"}, {"replaces", "gw1", callee, "b"},
		{"replaces", "", both, "ab"}, {"replaces takeover", "gw1", both, "ab"},
		{"forwarded-to-menu", "", both, "ab"}, {"attended takeover", "gw2", both, "ab"}, {"menu takeover", "", both, "ab"},
	} {
		t.Run(c.way+" at "+c.gateway+" for "+c.hear, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				way, _, takeover := strings.Cut(c.way, " ")
				m := newMatrixCall(t, matrixCell{way, "notices"})
				m.ledger.profile(t, c.gateway, func(p *directory.Profile) {
					p.Recording = core.Recording{Percent: 100, Announce: core.Audience(c.announce)}
				})
				if m.join(); way == "attended" || way == "replaces" {
					pause(100 * time.Millisecond)
				}
				if takeover {
					m.restartWith(m.configure)
				}
				pause(2 * time.Second)
				for _, p := range []*matrixParty{m.a, m.b} {
					got := p.media.Heard(noticeTones["recorded"], time.Time{})
					if got >= noticeLength/2 != strings.Contains(c.hear, p.name) || got > noticeLength*3/2 {
						t.Errorf("%s has heard the announcement for %s", p.name, got)
					}
				}
			})
		})
	}
}

// forwardToMenu lets A call a phone that forwards to a menu, which dials B.
func (m *matrixCall) forwardToMenu() {
	m.put(&menu.Menu{ID: "m", Account: "c2", Steps: []menu.Step{
		{Name: "greet", Action: menu.Play, Say: "pause:2000"}, {Name: "dial", Action: menu.Dial, Value: numberB},
	}})
	m.put(&ivr.AccessNumber{Number: "800", Free: true, Service: ivr.ServiceMenu, Menu: "m"})
	m.put(&directory.Phone{Number: "4477", Account: "c2", PhoneServices: directory.PhoneServices{ForwardAlways: []string{"800"}}})
	m.dial(m.a, "4477")
	pause(2 * time.Second)
}
