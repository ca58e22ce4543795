//go:build e2e

package e2e_test

import (
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
)

// TestCallControl connects two third-party softphones by a callback, plays a sound to one of them, kills the call's
// owner meanwhile, and transfers the call. Each phone must receive the right audio. TestEachMomentOfControl in package
// node/call covers kills at all other moments.
func TestCallControl(t *testing.T) {
	l := newLab(t, "10", "")
	l.must("account", "create", "shop", "--type", "customer", "--currency", "USD", "--rate-table", "sell")
	l.must("account", "topup", "shop", "10")
	tones, phones := []int{500, 700, 900}, []*baresip{}
	for i, hz := range tones {
		set := l.phone(fmt.Sprint(3301+i), l.nodes[i], hz)
		set.Addr, set.Control, set.Ports = fmt.Sprint("127.0.0.1:", 5071+2*i), fmt.Sprint("127.0.0.1:", 5080+i), fmt.Sprintf("4%[1]d000-4%[1]d100", i+1)
		phones = append(phones, newBaresip(t, set))
	}
	const notice = 1100
	writeTone(t, filepath.Join(l.dir, "notice.wav"), notice)
	l.must("calls", "sound", "import", "notice", "notice.wav")

	id := strings.TrimSpace(l.must("calls", "originate", "3301", "3302", "--account", "shop", "--second-account", "acme", "--quiet"))
	phones[0].hears(tones[1])
	phones[1].hears(tones[0])
	phones[0].do("sndcode", "5")
	phones[1].wait("CALL_DTMF_START")
	l.must("calls", "play", id, "notice")
	phones[0].hears(notice)

	call, _, err := l.api.Call(t.Context(), id)
	if err != nil {
		t.Fatal(err)
	}
	owner := l.nodes[slices.IndexFunc(l.nodes, func(m *member) bool { return m.name == call.Node })]
	owner.proc.kill()
	phones[0].hears(notice)
	phones[1].hears(tones[0])
	l.must("calls", "stop-playback", id)
	phones[0].hears(tones[1])

	l.must("calls", "transfer", id, "3303")
	phones[1].wait("CALL_CLOSED")
	phones[0].hears(tones[2])
	phones[2].hears(tones[0])
	l.must("calls", "kill", id, "--yes")
	phones[0].wait("CALL_CLOSED")
	phones[2].wait("CALL_CLOSED")

	l.start(owner)
	l.carrier("carrier", "carrier", carrierPort, nil, "-rtp_echo")
	l.ready()
	t.Log(l.must("gateway", "test", "carrier", "3399", "--account", "acme", "--seconds", "1"))
	books := l.settled(10 * time.Second)
	l.balanced(books)
	var paid []string
	for _, r := range books.cdrs {
		if paid = append(paid, r.Callee+" "+r.Account); r.Fee == 0 || r.MediaB.Packets == 0 {
			t.Errorf("free or silent: %+v", r)
		}
	}
	if slices.Sort(paid); fmt.Sprint(paid) != "[3301 shop 3302 acme 3303 shop 3399 acme]" {
		t.Errorf("paid: %q", paid)
	}
}

// TestConsoleCallControl stores a sound, and tests, places, plays to and transfers calls in the console.
func TestConsoleCallControl(t *testing.T) {
	d := newConsoleUser(t, "100")
	wav := filepath.Join(d.lab.dir, "notice.wav")
	writeTone(d.t, wav, 1100)
	d.open("Sounds", "Screen")
	d.click("New")
	d.fill("Name", "notice")
	d.do(chromedp.SetUploadFiles(chromedp.CSS("input[type=file]"), []string{wav}))
	d.click("Confirm")
	d.sees("1:00")
	d.picture("job sounds")
	d.click("Upload a language")
	d.fill("Language code", "de")
	d.do(chromedp.SetUploadFiles(chromedp.CSS("input[type=file]"), []string{wav}))
	d.click("Confirm")
	d.sees("Prompts missing in this language", "Your balance is too low")
	d.click("Listen now")
	d.picture("job prompts")

	d.open("carrier", "Routing gateway")
	d.click("Test call")
	d.fill("Number to call", "3301", "Paid by", "acme", "Seconds of tone", "1")
	d.click("Confirm")
	d.sees("200 Normal")
	d.picture("job test call")

	d.open("Live calls", "Screen")
	d.click("Place a call")
	d.fill("Number to call", "3302", "Paid by", "acme", "Then connect with", "3303")
	d.picture("job callback")
	d.click("Confirm", "Play")
	d.fill("Sound", "notice")
	d.click("Confirm")
	d.sees("Connected with", "Stop the sound")
	d.picture("job call control")
	d.click("Transfer the call")
	d.fill("Number to call", "3304")
	d.click("Confirm", "Hang up", "Confirm")
	d.sees("This call has ended.")
}

// TestAttendedTransfer lets a third-party softphone connect a caller to a colleague. The two calls are on different nodes,
// and the node that joins them is killed afterwards.
func TestAttendedTransfer(t *testing.T) {
	l := newLab(t, "10", "")
	tones, phones := []int{500, 700, 900}, []*baresip{}
	for i, hz := range tones {
		set := l.phone(fmt.Sprint(3301+i), l.nodes[i], hz)
		set.Addr, set.Control, set.Ports = fmt.Sprint("127.0.0.1:", 5071+2*i), fmt.Sprint("127.0.0.1:", 5080+i), fmt.Sprintf("4%[1]d000-4%[1]d100", i+1)
		phones = append(phones, newBaresip(t, set))
	}
	caller, desk, colleague := phones[0], phones[1], phones[2]
	caller.do("dial", "3302")
	caller.hears(tones[1])
	desk.wait("CALL_ESTABLISHED")

	// The caller is not put on hold, because baresip would stop recording what it hears.
	desk.do("dial", "3303")
	desk.wait("CALL_ESTABLISHED")
	colleague.hears(tones[1])
	// This version of baresip has no key for an attended transfer, so the Replaces header is taken from its SIP trace.
	trace, err := os.ReadFile(desk.log)
	acks := regexp.MustCompile(`(?s)ACK sip:.*?To: <sip:3303[^\n]*tag=(\w+).*?From: [^\n]*tag=(\w+).*?Call-ID: (\S+)`).FindAllSubmatch(trace, -1)
	if err != nil || len(acks) == 0 {
		t.Fatalf("no ACK in the trace: %v", err)
	}
	ack := acks[len(acks)-1]
	desk.do("line", "1")
	desk.do("transfer", "sip:3303@tandem?Replaces="+url.QueryEscape(fmt.Sprintf("%s;to-tag=%s;from-tag=%s", ack[3], ack[1], ack[2])))
	desk.wait("CALL_CLOSED")
	desk.wait("CALL_CLOSED")
	caller.hears(tones[2])
	colleague.hears(tones[0])

	l.nodes[0].proc.kill()
	caller.hears(tones[2])
	colleague.hears(tones[0])
	colleague.do("hangup", "")
	caller.wait("CALL_CLOSED")
	l.start(l.nodes[0])
	l.ready()
	books := l.settled(10 * time.Second)
	if l.balanced(books); len(books.cdrs) != 2 {
		t.Errorf("want two CDRs: %+v", books.cdrs)
	}
}
