package call

import (
	"strings"
	"testing"
	"time"

	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/schema"
	"tandem/sip"
)

// callRestriction shows a call or request that one setting of a gateway or phone stops.
type callRestriction struct {
	value   string
	prepare func(w *world) // may be nil
	passes  func(w *world) bool
}

func callRestrictions() map[string]callRestriction {
	rings := func(w *world) bool {
		w.caller.call("4420")
		settle()
		return w.one.count(sip.INVITE) == 1
	}
	offering := func(old, new string) func(*world) {
		return func(w *world) {
			w.caller.sdp = strings.NewReplacer(old, new, "RTP/AVP 8", "RTP/AVP 96", "rtpmap:8", "rtpmap:96").Replace(w.caller.sdp)
		}
	}
	return map[string]callRestriction{
		"codecs": {"PCMA", offering("PCMA/8000", "AMR/8000"), rings}, // the switch cannot transcode AMR
		"srtp":   {"on", func(w *world) { w.public[gwOneAddr], w.public[callerAddr] = true, true }, rings},
		"no_transcoding": {"true", func(w *world) {
			w.configure("gw1", "codecs=PCMU")
			if p, found := w.ledger.state.Directory.Phone("4420"); found {
				p.Profile.Codecs = "PCMU"
				w.ledger.must(w.t, &fsm.Put{Record: &p})
			}
		}, rings},
		"header_rules": {"no-in,no-out", func(w *world) {
			w.configure("no-in", "direction=incoming", "action=reject", "header=From")
			w.configure("no-out", "direction=outgoing", "action=reject", "header=From")
		}, rings},
		"no_fax": {"true", nil, func(w *world) bool {
			w.connect()
			return w.reinvite(faxSDP(callerAddr, "2"), faxSDP(gwOneAddr, "2")).Status == 200
		}},
		"rtp_timeout_side": {"either", nil, func(w *world) bool {
			w.connect()
			w.lose(func(from, _ netAddrPort, raw []byte) bool { return isRTP(raw) && from.String() != "10.1.0.1:40000" })
			defer w.lose(nil)
			defer w.talk()()
			pause(70 * time.Second)
			return w.one.count(sip.BYE) == 0
		}},
	}
}

// TestEveryRestrictionApplies sets each restriction that call control enforces alone, with default parameters.
func TestEveryRestrictionApplies(t *testing.T) {
	ids := map[core.SubjectKind]string{core.SubjectMapping: "in", core.SubjectRouting: "gw1", core.SubjectPhone: "4420"}
	for _, e := range fsm.Entities() {
		for _, f := range e.Fields().Where(func(f *schema.Field) bool { return access.EnforcerOf(e.Kind, f) == access.EnforcedInCall }) {
			c, found := callRestrictions()[f.Name]
			if !found || ids[e.Kind] == "" {
				t.Errorf("%s: %s: add a call or request that this setting stops to callRestrictions", e.Name(), f.Name)
				continue
			}
			for variant, value := range map[string]string{"unset": "", "set": c.value} {
				bubble(t, e.Name()+" "+f.Name+" "+variant, "10", func(t *testing.T, w *world) {
					if e.Kind == core.SubjectPhone {
						w.registerOne()
					}
					if c.prepare != nil {
						c.prepare(w)
					}
					w.check(f.Parse(value))
					w.ledger.must(t, fsm.Patch(core.Subject{Kind: e.Kind, ID: ids[e.Kind]}, schema.Fields{f}))
					if passes := c.passes(w); passes != (value == "") {
						t.Errorf("passes: %v", passes)
					}
				})
			}
		}
	}
}

// registerOne makes the device of the first gateway the only contact of the phone 4420.
func (w *world) registerOne() {
	w.ledger.must(w.t, &fsm.Put{Record: &directory.Phone{Number: "4420", Account: "c1"}})
	w.register(w.one, 1000)
}
