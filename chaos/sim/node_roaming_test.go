package sim_test

import (
	"testing"
	"time"

	"tandem/chaos/workload"
	"tandem/fsm"
	"tandem/fsm/directory"
	"tandem/sip"
	"tandem/sip/auth"
)

// TestPhoneChangesItsNetworkOverTLS lets a phone in a call register from another address and send its RTP from there, without
// a re-INVITE.
func TestPhoneChangesItsNetworkOverTLS(t *testing.T) {
	const number = "8613900000001"
	inOffice(t, new(workload.Coverage), func(o *office) {
		o.do(&fsm.Put{Record: &directory.Phone{Number: number, Account: "home", Secrets: secretsOf(number, "tandem")}})
		home, leave := o.peer("10.0.3.4")
		defer leave()
		away, stop := o.peer("10.0.3.5")
		defer stop()
		for _, d := range []*device{home, away} {
			d.via, d.login = sip.TLS, auth.Credentials{User: number, Password: phonePassword}
		}
		time.Sleep(time.Second)
		registration := &connected{device: home, o: o}
		registration.refresh()
		caller, before := o.connect(o.caller, 0, number, home)
		o.until("audio at the first address", func() bool { return caller.heard.Load() == before.voice })
		time.Sleep(time.Second)

		before.quiet.Store(true)
		home.mu.Lock()
		relay, dialog := before.peer, before.dialog
		home.mu.Unlock()
		away.mu.Lock()
		after := away.open(dialog.CallID)
		after.peer, after.dialog = relay, dialog
		away.mu.Unlock()
		go after.speak()
		time.Sleep(time.Second)
		caller.heard.Store(0)
		if time.Sleep(4 * time.Second); caller.heard.Load() != 0 || after.heard.Load() != 0 {
			t.Error("RTP alone has moved the stream")
		}
		registration.device = away
		registration.reconnect()
		o.talk("at the new address", caller, after)
	})
}
