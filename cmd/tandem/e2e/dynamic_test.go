//go:build e2e

package e2e_test

import (
	"path/filepath"
	"strings"
	"testing"

	"tandem/cmd/tandem/internal/objects"
)

// TestSoftphoneAsGateway registers baresip as a routing gateway from behind a NAT. Another softphone calls through it,
// at another node, before and after the gateway's node is killed.
func TestSoftphoneAsGateway(t *testing.T) {
	const gatewayTone, callerTone = 440, 1000
	e := newEthernet(t)
	office, desk := e.office("office", officePublic), e.host("caller", "10.0.0.50")
	s := e.install("--service", "n1=10.0.0.21,n2=10.0.0.22,n3=10.0.0.23")
	if err := business("192.0.2.1", "192.0.2.2").Apply(t.Context(), s.api, objects.Options{}); err != nil {
		t.Fatal(err)
	}
	s.tandem("gateway", "create", "gsm", "--role", "routing", "--account", "telco", "--prefixes", "1555",
		"--dynamic", "--call-contact", "--username", "gsm1", "--password", officePassword)
	s.tandem("phone", "create", "2001", "--account", "acme", "--password", officePassword)
	softphone := func(on *host, user string, node, hz int) *baresip {
		p := phoneSet{
			User: user, Password: officePassword, Registrar: s.sip[node].String(), Host: on, Dir: t.TempDir(),
			Addr: on.ip.String() + ":5070", Control: "127.0.0.1:4444", Ports: "41000-41100",
		}
		p.Play = filepath.Join(p.Dir, "tone.wav")
		writeTone(t, p.Play, hz)
		return newBaresip(t, p)
	}
	gateway, caller := softphone(office, "gsm1", 0, gatewayTone), softphone(desk, "2001", 1, callerTone)
	if shown := s.tandem("gateway", "show", "gsm"); !strings.Contains(shown, "yes, at "+officePublic) {
		t.Errorf("the gateway is not shown as registered:\n%s", shown)
	}
	if shown := s.tandem("gateway", "ping", "gsm"); !strings.Contains(shown, officePublic) {
		t.Errorf("the ping does not go to the gateway:\n%s", shown)
	}
	call := func(during func()) {
		caller.do("dial", "15550001")
		gateway.wait("CALL_ESTABLISHED")
		during()
		caller.hears(gatewayTone)
		gateway.hears(callerTone)
		caller.do("hangup", "")
		gateway.wait("CALL_CLOSED")
	}
	call(func() { s.kill(0, false) })
	call(func() {})
}
