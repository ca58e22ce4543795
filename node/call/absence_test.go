package call

import (
	"fmt"
	"testing"
	"time"

	"tandem/fsm/core"
	"tandem/media"
	"tandem/sip"
)

// absent takes the node's lease away and drops all packets for the given time.
func (w *world) absent(d time.Duration) {
	host := fakeOf(&w.node.control.cfg)
	host.noLease.Store(true)
	w.lose(func(_, _ netAddrPort, _ []byte) bool { return true })
	pause(d)
	w.lose(nil)
	host.returned.Store(time.Now().UnixNano())
	host.noLease.Store(false)
}

func (w *world) connectWithoutACK() {
	w.lose(func(from, _ netAddrPort, raw []byte) bool {
		return from.String() == callerAddr && hasPrefix(raw, "ACK")
	})
	w.connect()
}

// Each timer expires during the node's absence, or just after it.
func TestAbsenceEndsNoCall(t *testing.T) {
	forward := func(method sip.Method, body string) func(*world) {
		return func(w *world) {
			w.connect()
			w.lose(func(_, to netAddrPort, _ []byte) bool { return to.String() == gwOneAddr })
			w.caller.asks(method, body)
			settle()
		}
	}
	for name, c := range map[string]struct {
		expires time.Duration
		begin   func(*world)
	}{
		"ACK":                {ackTime, (*world).connectWithoutACK},
		"the peer's refresh": {time.Minute, func(w *world) { w.connectTimed(timed("90;refresher=uac")) }},
		"our refresh":        {time.Minute, func(w *world) { w.connectTimed(timed("90;refresher=uas")) }},
		"re-INVITE":          {32 * time.Second, forward(sip.INVITE, sdpAt(callerAddr, 40010, 2))},
		"INFO":               {32 * time.Second, forward(sip.INFO, "")},
		"RTP": {40 * time.Second, func(w *world) {
			w.restart(0, func(c *Config) { c.Media = media.Timeout{End: 40 * time.Second} })
			w.connect()
		}},
		"probes after a takeover": {40 * time.Second, func(w *world) {
			w.connect()
			w.restart(0)
		}},
		"probes of a silent party": {10 * time.Second, func(w *world) {
			w.connect()
			w.mute(callerAddr)
			pause(80 * time.Second) // the last probe has just been sent
		}},
	} {
		for _, away := range []time.Duration{c.expires - 200*time.Millisecond, c.expires + 10*time.Second} {
			bubble(t, fmt.Sprint(name, " ", away), "10", func(t *testing.T, w *world) {
				c.begin(w)
				w.absent(away)
				if pause(25 * time.Second); len(w.ledger.live()) != 1 {
					t.Fatalf("the call has ended: %s", w.ledger.lastCDR(t).Reason)
				}
				w.mute(callerAddr)
				if pause(3 * time.Minute); len(w.ledger.live()) != 0 {
					t.Error("the call of a vanished caller continues")
				}
			})
		}
	}
}

func TestAbsenceDoesNotChargeForgedCall(t *testing.T) {
	bubble(t, "no caller", "10", func(t *testing.T, w *world) {
		w.connectWithoutACK()
		w.absent(time.Minute)
		w.mute(callerAddr)
		pause(10 * time.Second)
		if cdr := w.ledger.lastCDR(t); cdr.Reason != core.EndUnacknowledged || cdr.Fee != 0 {
			t.Errorf("the call ended with %s and costs %s", cdr.Reason, cdr.Fee)
		}
	})
}

func TestFreezeBeyondTheGrant(t *testing.T) {
	for beyond := -time.Second; beyond < 2*time.Second; beyond += 150 * time.Millisecond {
		bubble(t, beyond.String(), "100", func(t *testing.T, w *world) {
			w.connect()
			_, err := w.node.control.gather(t.Context(), func(c *Call) { time.Sleep(time.Until(c.credit.muteAt.Time) + beyond) })
			w.check(err)
			pause(10 * time.Second)
			if live, sessions := len(w.ledger.live()), w.node.relay.Totals().Sessions; live != 1 || sessions != 1 {
				t.Errorf("%d calls and %d media sessions are left", live, sessions)
			}
		})
	}
}

// An extension that commits after the grant has run out must not continue a call whose media is closed.
func TestExtensionAfterTheMediaHasStopped(t *testing.T) {
	bubble(t, "", "100", func(t *testing.T, w *world) {
		w.connect()
		var granted time.Duration
		_, err := w.node.control.gather(t.Context(), func(c *Call) {
			granted = c.credit.grant.For
			c.credit.grantOver()
		})
		w.check(err)
		pause(granted)
		w.over()
	})
}
