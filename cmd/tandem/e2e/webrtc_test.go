//go:build e2e

package e2e_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	esbuild "github.com/evanw/esbuild/pkg/api"

	"tandem/cmd/tandem/internal/objects"
	"tandem/media/codec"
	"tandem/node/client"
	"tandem/sip/siptest"
)

// The tones of testdata/phones/phones.js, in Hz.
const browserTone, trunkTone = 550, 800

const webPassword = "correct-horse-battery"

// webLab is a cluster with floating addresses, Chromium in an office behind a NAT, and a carrier that has only G.729.
type webLab struct {
	*installed
	office, carrier *host
	page            *browser
	calls           []*webCall
	reference       [2]*trunkEnd // the caller and the callee of a plain SIP call
	placed          int
}

// webCall is a browser phone with the carrier's end of its calls.
type webCall struct {
	library, number string
	did             string // empty if the browser is the caller
	*trunkEnd
}

type trunkEnd struct {
	*siptest.Agent
	audio *siptest.Media
}

// TestBrowserPhones lets JsSIP and SIP.js call a G.729 trunk and take calls through a DID, while the calls' node fails.
// It also tests the portal's phone.
func TestBrowserPhones(t *testing.T) {
	w := newWebLab(t)
	w.callFromPortal()
	for round, fault := range length([]string{"kill"}, []string{"kill", "kill", "power loss", "power loss", "drain", "drain"}) {
		w.connectCalls()
		if round == 0 {
			w.holdAndPress()
		}
		restore := w.survive(fault)
		w.hangUp(round)
		if full() {
			restore()
		}
	}
}

func newWebLab(t *testing.T) *webLab {
	e := newEthernet(t)
	cert, key, _ := authority(t, "10.0.0.21")
	e.edit = strings.NewReplacer(`"tcp"]`, fmt.Sprintf("\"tcp\", \"wss\"]\ncertificate = %q\nkey = %q\norigins = [\"*\"]", cert, key)).Replace
	w := &webLab{office: e.office("office", officePublic), carrier: e.host("carrier", carrierHostIP)}
	w.installed = e.install("--service", "n1=10.0.0.21,n2=10.0.0.22,n3=10.0.0.23")
	w.carrier.has("10.0.0.52/24")
	doc := accountsWithRates()
	doc.Add("telco-in", client.MappingSettings{Account: "telco", Addrs: []string{carrierHostIP}, DeliversDIDs: true})
	doc.Add("acme", client.MappingSettings{Account: "acme", Addrs: []string{"10.0.0.52"}})
	for i := range 5 {
		at := netip.AddrPortFrom(w.carrier.ip, uint16(5060+i))
		doc.Add(fmt.Sprint("telco-", i), client.RoutingSettings{Account: "telco", Prefixes: []string{trunkNumber(i)}, Addrs: []string{at.String()}})
		if i == 4 {
			w.reference = [2]*trunkEnd{w.trunk(netip.MustParseAddrPort("10.0.0.52:5060"), browserTone), w.trunk(at, trunkTone)}
			break
		}
		c := &webCall{library: []string{"jssip", "sipjs"}[i%2], number: fmt.Sprint("1212555020", i), trunkEnd: w.trunk(at, trunkTone)}
		if i >= 2 {
			c.did = fmt.Sprint("1212555030", i)
		}
		w.calls = append(w.calls, c)
	}
	succeeds(t, doc.Apply(t.Context(), w.api, objects.Options{}))
	w.page = w.openPage()
	token := strings.TrimSpace(w.tandem("user", "token", "create", "web", "--role", "operator", "--may-call", "--quiet"))
	for _, c := range w.calls {
		w.tandem("phone", "create", c.number, "--account", "acme", "--password", webPassword)
		login := map[string]string{"server": "wss://10.0.0.21:8088", "uri": "sip:" + c.number + "@10.0.0.21", "username": c.number, "password": webPassword}
		if c.number == w.calls[0].number || c.number == w.calls[3].number { // these log in with a short-lived credential
			var k client.PhoneCredential
			made := w.tandem("phone", "credential", "create", c.number, "--to", trunkNumber(0), "--calls", "6", "--token", token, "--output", "json")
			succeeds(t, json.Unmarshal([]byte(made), &struct{ Object any }{&k}))
			login = map[string]string{"server": k.Servers[0], "uri": k.URI, "username": k.Username, "password": k.Password}
		}
		if c.did != "" {
			w.tandem("did", "create", c.did, "--currency", "USD", "--supplier", "telco", "--account", "acme", "--phone", c.number, "--rate-table", "sell")
		}
		w.page.run(`await addPhone(...args)`, c.number, c.library, login)
	}
	return w
}

func trunkNumber(i int) string { return fmt.Sprint("1212555010", i) }

// trunk starts a device on the carrier's host.
func (w *webLab) trunk(at netip.AddrPort, hz int) *trunkEnd {
	d := siptest.Device{RTP: netip.AddrPortFrom(at.Addr(), 2*at.Port()), Codecs: []codec.ID{codec.G729}, AutoAnswer: true, User: "12125550999"}
	signalling, err := w.carrier.listen(at)
	succeeds(w.t, err)
	rtp, err := w.carrier.listen(d.RTP)
	succeeds(w.t, err)
	agent := siptest.New(w.t, signalling, d)
	return &trunkEnd{agent, siptest.NewMedia(w.t, rtp, hz, agent.Stream)}
}

// inOffice returns the options that start Chromium in the office, and let it play audio.
func (w *webLab) inOffice() []chromedp.ExecAllocatorOption {
	return []chromedp.ExecAllocatorOption{
		chromedp.Flag("ignore-certificate-errors", true), chromedp.Flag("autoplay-policy", "no-user-gesture-required"),
		chromedp.ModifyCmdFunc(func(cmd *exec.Cmd) {
			inside := w.office.command(cmd.Path, cmd.Args[1:]...)
			cmd.Path, cmd.Args = inside.Path, inside.Args
		}),
	}
}

// openPage serves the phones' script in the office, and opens it in Chromium.
func (w *webLab) openPage() *browser {
	bundle := esbuild.Build(esbuild.BuildOptions{EntryPoints: []string{"testdata/phones/phones.js"}, Bundle: true})
	if len(bundle.Errors) > 0 {
		w.t.Fatalf("run npm ci in testdata/phones: %+v", bundle.Errors)
	}
	var port net.Listener
	succeeds(w.t, w.office.do(func() (err error) {
		port, err = net.Listen("tcp", "127.0.0.1:8000")
		return err
	}))
	server := http.Server{Handler: http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/" {
			fmt.Fprint(rw, `<!doctype html><body><script src="phones.js"></script>`)
		} else {
			rw.Write(bundle.OutputFiles[0].Contents)
		}
	})}
	go server.Serve(port)
	w.t.Cleanup(func() { server.Shutdown(context.Background()) })
	return openBrowser(w.t, "http://127.0.0.1:8000/", w.inOffice()...)
}

// await waits until a condition on the variable phone holds.
func (w *webLab) await(c *webCall, condition string) {
	w.t.Helper()
	within(w.t, stepTimeout, fmt.Sprintf("%s with %s: %s", c.number, c.library, condition), func() (bool, string) {
		state := eval[string](w.page, `const phone = phones[args[0]]; return (`+condition+`) ? "" : JSON.stringify(phone)`, c.number)
		return state == "", fmt.Sprintf("%s; the trunk has %+v", state, c.Status())
	})
}

// hearEachOther waits until both ends of a call have decoded the other's tone for some time.
func (w *webLab) hearEachOther(c *webCall) {
	w.t.Helper()
	since := time.Now()
	w.page.run(`phones[args[0]].heard = 0`, c.number)
	w.await(c, fmt.Sprint(`phone.state === "talking" && phone.heard >= `, enoughTone.Milliseconds()))
	within(w.t, stepTimeout, "the trunk hears "+c.number, func() (bool, string) {
		return c.audio.Heard(browserTone, since) >= enoughTone && c.Stream().Codec() == codec.G729, fmt.Sprint(c.Stream())
	})
}

// callFromPortal lets a customer use the portal's phone.
func (w *webLab) callFromPortal() {
	w.tandem("user", "create", "carla", "--role", "portal", "--account", "acme", "--password", webPassword, "--may-call")
	microphone := filepath.Join(w.t.TempDir(), "tone.wav")
	writeTone(w.t, microphone, browserTone)
	b := newBrowser(w.t, "https://10.0.0.12:8443/#/browser-phone", "carla", webPassword, append(w.inOffice(), chromedp.Flag("use-fake-ui-for-media-stream", true),
		chromedp.Flag("use-fake-device-for-media-stream", true), chromedp.Flag("use-file-for-fake-audio-capture", microphone))...)
	b.run(`const capture = navigator.mediaDevices.getUserMedia.bind(navigator.mediaDevices); // a constant tone counts as noise
		navigator.mediaDevices.getUserMedia = () => capture({ audio: { noiseSuppression: false, echoCancellation: false, autoGainControl: false } });
		window.Audio = class extends Audio { constructor() { window.speaker = super(); } };`)
	trunk, since := w.reference[1], time.Now()
	b.fill("Call from phone", w.calls[1].number, "Number to call", trunkNumber(4))
	b.click("Start the call")
	b.sees("The call is answered.")
	within(w.t, stepTimeout, "the trunk hears the portal", func() (bool, string) { return trunk.audio.Heard(browserTone, since) >= enoughTone, b.text() })
	b.until("the portal plays the trunk's tone", `
		const audio = new AudioContext(), analyser = audio.createMediaStreamSource(speaker.srcObject).connect(audio.createAnalyser());
		await new Promise((heard) => setTimeout(heard, 300));
		const levels = new Uint8Array(analyser.frequencyBinCount);
		analyser.getByteFrequencyData(levels);
		return !speaker.paused && Math.abs(levels.indexOf(Math.max(...levels)) * audio.sampleRate / analyser.fftSize - args[0]) < 50`, trunkTone)
	b.click("5")
	within(w.t, stepTimeout, "the trunk gets the key", func() (bool, string) {
		keys := trunk.audio.Keys()
		return len(keys) == 1 && keys[0].Key == '5', fmt.Sprint(keys)
	})
	trunk.Hold(true)
	within(w.t, stepTimeout, "the portal accepts a hold", func() (bool, string) { return trunk.Status().Result == 200, fmt.Sprint(trunk.Status()) })
	b.picture("browser phone")
	b.click("Hang up")
	b.sees("The call has ended.")
	w.placed++
}

func (w *webLab) connectCalls() {
	for i, c := range w.calls {
		w.await(c, "phone.registered")
		if c.did != "" {
			c.Call("sip:"+c.did+"@10.0.0.21", w.sip[0])
		} else {
			w.page.run(`phones[args[0]].call(args[1])`, c.number, "sip:"+trunkNumber(i)+"@10.0.0.21")
		}
	}
	w.reference[0].Call("sip:"+trunkNumber(4)+"@10.0.0.21", w.sip[0])
	w.placed += len(w.calls) + 1
	for _, c := range w.calls {
		w.hearEachOther(c)
	}
}

// holdAndPress lets each end hold the call and take it back, and sends a key from the browser.
func (w *webLab) holdAndPress() {
	for _, c := range w.calls {
		for _, on := range []bool{true, false} {
			w.page.run(`await phones[args[0]].hold(args[1])`, c.number, on)
			within(w.t, stepTimeout, "the trunk follows the hold", func() (bool, string) { return c.Stream().Paused == on, c.number })
		}
		for _, on := range []bool{true, false} {
			within(w.t, stepTimeout, "the browser follows the hold", func() (bool, string) {
				c.Hold(on) // a 491 means that the browser's ACK has not arrived yet
				within(w.t, stepTimeout, "a response", func() (bool, string) { return c.Status().Result != 0, c.number })
				return c.Status().Result == 200, fmt.Sprint(c.number, c.Status())
			})
		}
		w.hearEachOther(c)
		w.page.run(`phones[args[0]].press("7")`, c.number)
		within(w.t, stepTimeout, "the trunk gets one key", func() (bool, string) {
			keys := slices.Concat(c.audio.Keys(), c.Status().Keys)
			return len(keys) == 1 && keys[0].Key == '7', fmt.Sprint(c.number, keys)
		})
	}
}

// survive strikes the node of the calls, and returns the function that undoes the fault.
func (w *webLab) survive(fault string) (restore func()) {
	bridge, struck := &host{t: w.t, name: netSwitch}, time.Now()
	undo := func() { w.start(0) }
	switch fault {
	case "drain":
		w.tandem("node", "drain", "n1")
		undo = func() { w.tandem("node", "undrain", "n1") }
	case "power loss":
		bridge.nft(fmt.Sprintf("table bridge fault { chain cut { type filter hook forward priority 0; iifname %[1]q drop; oifname %[1]q drop; }; }", w.hosts[0].port()))
		undo = func() { bridge.nft("flush ruleset"); w.start(0) }
		fallthrough
	default:
		w.kill(0, fault == "power loss")
	}
	for _, c := range w.calls {
		w.await(c, fmt.Sprint("phone.registered && phone.lost > ", struck.UnixMilli()))
	}
	silence := func(e *trunkEnd) time.Duration { return time.Since(struck) - e.audio.Heard(browserTone, struck) }
	for _, c := range w.calls {
		noticed := time.UnixMilli(eval[int64](w.page, `return phones[args[0]].lost`, c.number)).Sub(struck)
		measured(w.t, fault+": "+c.library+" notices the dead connection", noticed, 5*time.Second)
		measured(w.t, fault+": silence of "+c.library, silence(c.trunkEnd), silence(w.reference[1])+500*time.Millisecond)
	}
	time.Sleep(length(0, 35*time.Second)) // a browser gives up after 30 s without consent
	for _, c := range w.calls {
		w.hearEachOther(c)
	}
	return func() {
		returned := time.Now()
		undo()
		w.serving()
		for _, c := range w.calls {
			w.await(c, fmt.Sprint("phone.lost > ", returned.UnixMilli()))
		}
	}
}

// hangUp ends half of the calls from each end, and checks that each call is charged once, up to its hang-up.
func (w *webLab) hangUp(round int) {
	began := time.Now()
	w.reference[0].HangUp()
	for i, c := range w.calls {
		if (i == 0 || i == 3) == (round%2 == 0) {
			w.page.run(`phones[args[0]].hangUp()`, c.number)
		} else {
			c.HangUp()
		}
	}
	for _, c := range w.calls {
		w.await(c, `phone.state === "ended"`)
		within(w.t, stepTimeout, "the trunk's call ends", func() (bool, string) { return c.Status().Ended, c.number })
	}
	var cdrs []client.CDR
	within(w.t, stepTimeout, "one CDR for each call", func() (bool, string) {
		cdrs = all(w.t, client.CDRQuery{Page: client.Page{Limit: 1000}}, w.Replica(1).CDRs)
		return len(cdrs) == w.placed, fmt.Sprintf("%+v", cdrs)
	})
	for _, c := range cdrs[:len(w.calls)+1] {
		if charged(w.t, &c); c.Fee == 0 || c.Reason != "normal" || c.Ended.Before(began.Add(-time.Second)) {
			w.t.Errorf("the call was not charged up to its hang-up at %v: %+v", began, c)
		}
	}
}
