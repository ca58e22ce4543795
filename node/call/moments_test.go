package call

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"tandem/sip"
)

// TestEachMoment kills the owner of a call after each message that it receives or sends, and after each of its commits.
// Nothing may be lost: the call connects, every request gets a response, both parties hear each other at the addresses
// that they were given, and one CDR has the call's duration. With -v it prints the moments and what was lost.
func TestEachMoment(t *testing.T) {
	eachMoment(t, map[string]func(*stage){
		"ringing, re-INVITEs, the caller hangs up": func(s *stage) {
			s.ring(180, false)
			s.change(s.caller, sip.INVITE, 41000)
			s.change(s.one, sip.INVITE, 42000)
			s.bye(s.caller)
		},
		"early media, UPDATEs, the callee hangs up": func(s *stage) {
			s.ring(183, true)
			s.change(s.one, sip.UPDATE, 41000)
			s.change(s.caller, sip.UPDATE, 42000)
			s.bye(s.one)
		},
		"reliable early media, and hold": func(s *stage) {
			s.reliable = true
			s.ring(183, true)
			s.hold(s.caller)
			s.change(s.caller, sip.INVITE, 41000)
			s.bye(s.caller)
		},
		"late offer": func(s *stage) {
			s.late = true
			s.ring(180, false)
			s.change(s.caller, sip.INVITE, 41000)
			s.bye(s.one)
		},
		"re-INVITE without an offer": func(s *stage) {
			s.ring(180, false)
			s.asks(s.caller, sip.INVITE, "")
			s.voice("after the late offer")
			s.bye(s.one)
		},
		"ringing, then reliable early media that the 200 does not repeat": func(s *stage) {
			s.reliable, s.ringsFirst = true, true
			s.ring(183, true)
			s.bye(s.caller)
		},
		"reliable early media on both legs": func(s *stage) {
			s.reliable, s.pracks = true, true
			s.ring(183, true)
			s.bye(s.one)
		},
		"offer in a reliable 183, answer in the PRACK": func(s *stage) {
			s.late, s.reliable, s.pracks = true, true, true
			s.ring(183, true)
			s.bye(s.caller)
		},
		"offer in an unreliable 183, answer in the PRACK": func(s *stage) {
			s.late, s.pracks = true, true
			s.ring(183, true)
			s.bye(s.caller)
		},
		"the second gateway": func(s *stage) {
			s.first = 503
			s.ring(183, true)
			s.bye(s.caller)
		},
	})
}

func eachMoment(t *testing.T, stories map[string]func(*stage)) {
	for name, story := range stories {
		t.Run(name, func(t *testing.T) {
			moments := 0
			synctest.Test(t, func(t *testing.T) { moments = perform(t, 0, story).n })
			for at := 1; at <= moments; at++ {
				var s *stage
				failed := !t.Run(fmt.Sprint(at), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) { s = perform(t, at, story) })
				})
				if s == nil { // -run has skipped this moment, or the test has stopped early
					continue
				}
				lost := "nothing"
				if failed {
					lost = strings.Join(s.lost, "; ")
				}
				t.Logf("%3d  %-45s lost: %s", at, s.died, lost)
			}
		})
	}
}
