//go:build e2e

package e2e_test

import (
	"embed"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"text/template"
	"time"
)

//go:embed testdata/*.conf
var phoneFiles embed.FS

// phoneSet holds the values for a softphone's configuration file. All phones share one IP address, and are identified
// by their ports and passwords.
type phoneSet struct {
	User, Password string
	Registrar      string // service address at which the phone registers
	Addr           string // address at which the phone listens for SIP
	Control        string // address of the phone's control port
	Ports          string // RTP port range
	Play           string // file that it plays
	Dir            string
	Opus           bool   // the phone prefers Opus; baresip offers nothing else
	CA             string // file with the certificate of the nodes; if it is set, the phone requires TLS and SRTP
	Host           *host  // the host on which baresip runs; nil: the test's own
}

// IP returns the address of the phone's network interface.
func (p *phoneSet) IP() string {
	if p.Host != nil {
		return p.Host.ip.String()
	}
	return "127.0.0.1"
}

// Transport returns "tls" for a phone that requires TLS, and otherwise its argument.
func (p *phoneSet) Transport(plain string) string {
	if p.CA != "" {
		return "tls"
	}
	return plain
}

// write makes the configuration file of a phone.
func (p *phoneSet) write(t *testing.T, from, name string) {
	t.Helper()
	f, err := os.Create(filepath.Join(p.Dir, name))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if err := template.Must(template.ParseFS(phoneFiles, "testdata/"+from)).Execute(f, p); err != nil {
		t.Fatal(err)
	}
}

// phone creates a phone of the customer with a tone of its own.
func (l *lab) phone(number string, at *member, hz int) phoneSet {
	l.t.Helper()
	p := phoneSet{User: number, Password: "horse-battery", Registrar: at.sip(), Dir: filepath.Join(l.dir, number)}
	if err := os.Mkdir(p.Dir, 0o700); err != nil {
		l.t.Fatal(err)
	}
	p.Play = filepath.Join(p.Dir, "tone.wav")
	writeTone(l.t, p.Play, hz)
	l.must("phone", "create", number, "--account", "acme", "--password", p.Password)
	return p
}

// Tones of the phones, in Hz.
const baresipTone, linphoneTone = 440, 880

// talkTime is long enough for a tone to be detected.
const talkTime = 3 * enoughTone

// TestClients makes calls between third-party softphones, a carrier and a customer, each through a different node. The
// phones talk, hold, resume, send DTMF and hang up, and the other end must receive all of it. One phone has no
// listening port, so calls to it must use the connection that it has opened.
func TestClients(t *testing.T) {
	l := newLab(t, "1000", "\n"+peerGateways())
	l.carrier("carrier", "carrier", carrierPort, nil, "-rtp_echo")
	l.carrier("carrier-held", "held", heldPort, []string{`"a=sendrecv" search`, `"m=audio" search`}, "-rtp_echo")
	set := l.phone("1001", l.nodes[1], linphoneTone)
	set.Ports = "42000"
	bob := newLinphone(t, set)
	set = l.phone("1002", l.nodes[0], baresipTone)
	set.Addr, set.Control, set.Ports = "127.0.0.1:5071", "127.0.0.1:5080", "41000-41100"
	alice := newBaresip(t, set)

	t.Log("baresip calls linphone")
	bob.record()
	alice.do("dial", "sip:1001@tandem")
	alice.wait("CALL_ESTABLISHED")
	bob.speak()
	alice.hears(linphoneTone)
	alice.do("sndcode", "5")
	bob.wait("Receiving tone 5")
	alice.do("hold", "")
	bob.wait("has been paused by")
	bob.record()
	alice.do("resume", "")
	bob.wait("Media streams established")
	time.Sleep(talkTime) // this baresip records nothing more after a hold
	alice.do("hangup", "")
	bob.heard(baresipTone)

	t.Log("linphone calls baresip")
	bob.record()
	bob.do("call sip:1002@tandem")
	alice.wait("CALL_ESTABLISHED")
	bob.speak()
	alice.hears(linphoneTone)
	bob.do("7")
	alice.wait("CALL_DTMF_START")
	time.Sleep(talkTime)
	alice.do("hangup", "")
	bob.heard(baresipTone)

	t.Log("linphone calls a carrier, who sends back what he gets")
	bob.record()
	bob.do("call sip:4420123456@tandem")
	bob.speak()
	time.Sleep(talkTime) // its recordings are written when their streams end
	bob.do("pause")
	bob.wait("is now paused")
	bob.record()
	bob.do("resume")
	bob.speak()
	time.Sleep(talkTime)
	bob.do("terminate")
	bob.heard(linphoneTone)

	t.Log("and so does baresip")
	alice.do("dial", "sip:4930123456@tandem")
	alice.wait("CALL_ESTABLISHED")
	alice.hears(baresipTone)
	alice.do("hangup", "")
	alice.wait("CALL_CLOSED")

	t.Log("a customer calls linphone, and does the same")
	bob.record()
	customer := l.sipp("customer", "customer", []string{"TALK", "3000"}, customerIP, customerPort, l.nodes[2].sip(),
		"-key", "prefix", "100", "-key", "caller", "442079460000", "-m", "1", "-rtp_echo")
	bob.speak()
	bob.heard(linphoneTone)
	if code := customer.wait(10 * time.Second); code != 0 {
		t.Errorf("the customer's call failed: %s", tail(customer.errs))
	}

	b := l.settled(10 * time.Second)
	got := ""
	for _, c := range b.cdrs {
		got += fmt.Sprintf("%s calls %s, ended by the %s\n", c.Caller, c.Callee, c.EndedBy)
		inside := strings.HasPrefix(c.MappingGateway, "phone:") && strings.HasPrefix(c.RoutingGateway, "phone:") // calls within one account are free
		if c.Answered.IsZero() || (c.Fee == 0) != inside || c.MediaA.Packets == 0 || c.MediaB.Packets == 0 {
			t.Errorf("CDR %d: %+v", c.Seq, c)
		}
	}
	const want = `1002 calls 1001, ended by the caller
1001 calls 1002, ended by the callee
1001 calls 4420123456, ended by the caller
1002 calls 4930123456, ended by the caller
442079460000 calls 1001, ended by the caller
`
	if got != want {
		t.Errorf("the records say\n%swant\n%s", got, want)
	}
	l.balanced(b)
}
