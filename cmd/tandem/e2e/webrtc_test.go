//go:build e2e

package e2e_test

import (
	"cmp"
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

// webLab is a cluster, Chromium in an office behind a NAT, and a carrier that has only G.729.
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
	t.Run("floating", browsersAtFloatingAddresses)
	if full() {
		t.Run("fixed", browsersAtFixedAddresses)
	}
}

// browsersAtFixedAddresses kills a node whose address cannot move. JsSIP then registers at another node, and the new owner
// restarts ICE. SIP.js has only one server.
func browsersAtFixedAddresses(t *testing.T) {
	w := newWebLab(t, "jssip")
	w.connectCalls()
	before := map[*webCall]webPath{}
	for _, c := range w.calls {
		before[c] = w.path(c)
	}
	struck := time.Now()
	w.kill(0, false)
	for _, c := range w.calls {
		w.awaitNewPath(c, before[c])
	}
	w.hearEachOther(w.calls...)
	for _, c := range w.calls {
		measured(t, "silence at a fixed address", time.Since(struck)-c.audio.Heard(browserTone, struck), 15*time.Second)
	}
	w.hangUp(0)
	w.checkBalance()
}

func browsersAtFloatingAddresses(t *testing.T) {
	w := newWebLab(t, "sipjs", "--service", "n1=10.0.0.21,n2=10.0.0.22,n3=10.0.0.23")
	w.callFromPortal()
	for round, fault := range length([]string{"kill"}, []string{"kill", "kill", "power loss", "power loss", "drain", "drain"}) {
		w.connectCalls()
		if round == 0 {
			w.restartICE()
			w.holdAndPress()
		}
		restore := w.survive(fault)
		w.hangUp(round)
		if full() {
			restore()
		}
	}
	w.transfer()
	w.checkBalance()
}

// newWebLab starts a cluster with the given arguments of "tandem init". Two browsers use JsSIP, and two the given library.
func newWebLab(t *testing.T, library string, args ...string) *webLab {
	e := newEthernet(t)
	cert, key, _ := authority(t, "10.0.0.21")
	e.edit = strings.NewReplacer(`"tcp"]`, fmt.Sprintf("\"tcp\", \"wss\"]\ncertificate = %q\nkey = %q\norigins = [\"*\"]", cert, key)).Replace
	w := &webLab{office: e.office("office", officePublic), carrier: e.host("carrier", carrierHostIP)}
	w.installed = e.install(args...)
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
		c := &webCall{library: []string{"jssip", library}[i%2], number: fmt.Sprint("1212555020", i), trunkEnd: w.trunk(at, trunkTone)}
		if i >= 2 {
			c.did = fmt.Sprint("1212555030", i)
		}
		w.calls = append(w.calls, c)
	}
	succeeds(t, doc.Apply(t.Context(), w.api, objects.Options{}))
	w.page = w.openPage()
	var servers []string
	for _, at := range w.sip {
		servers = append(servers, fmt.Sprintf("wss://%s:8088", at.Addr()))
	}
	token := strings.TrimSpace(w.tandem("user", "token", "create", "web", "--role", "operator", "--may-call", "--quiet"))
	for _, c := range w.calls {
		w.tandem("phone", "create", c.number, "--account", "acme", "--password", webPassword)
		login := map[string]any{"servers": servers, "uri": w.uri(c.number), "username": c.number, "password": webPassword}
		if c.number == w.calls[0].number || c.number == w.calls[3].number { // these log in with a short-lived credential
			var k client.PhoneCredential
			made := w.tandem("phone", "credential", "create", c.number, "--to", trunkNumber(0), "--calls", "6", "--token", token, "--output", "json")
			succeeds(t, json.Unmarshal([]byte(made), &struct{ Object any }{&k}))
			login = map[string]any{"servers": k.Servers, "uri": k.URI, "username": k.Username, "password": k.Password}
		}
		if c.did != "" {
			w.tandem("did", "create", c.did, "--currency", "USD", "--supplier", "telco", "--account", "acme", "--phone", c.number, "--rate-table", "sell")
		}
		if len(args) > 0 { // a floating address returns, so the page needs no other
			login["servers"] = login["servers"].([]string)[:1]
		}
		w.page.run(`await addPhone(...args)`, c.number, c.library, login)
	}
	return w
}

func (w *webLab) uri(number string) string { return fmt.Sprintf("sip:%s@%s", number, w.sip[0].Addr()) }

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

// pageWith serves an empty page that runs a script.
func pageWith(t *testing.T, script string) http.HandlerFunc {
	bundle := esbuild.Build(esbuild.BuildOptions{EntryPoints: []string{script}, Bundle: true})
	if len(bundle.Errors) > 0 {
		t.Fatalf("run npm ci in testdata/phones: %+v", bundle.Errors)
	}
	return func(rw http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/" {
			fmt.Fprint(rw, `<!doctype html><body><script src="script.js"></script>`)
		} else {
			rw.Write(bundle.OutputFiles[0].Contents)
		}
	}
}

// openPage serves the phones' script in the office, and opens it in Chromium.
func (w *webLab) openPage() *browser {
	var port net.Listener
	succeeds(w.t, w.office.do(func() (err error) {
		port, err = net.Listen("tcp", "127.0.0.1:8000")
		return err
	}))
	server := http.Server{Handler: pageWith(w.t, "testdata/phones/phones.js")}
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

// hearEachOther waits until both ends of each call have decoded the other's tone for some time.
func (w *webLab) hearEachOther(calls ...*webCall) {
	w.t.Helper()
	since := time.Now()
	w.page.run(`for (const phone of Object.values(phones)) phone.before = phone.heard`)
	for _, c := range calls {
		w.await(c, fmt.Sprint(`phone.state === "talking" && phone.heard - phone.before >= `, enoughTone.Milliseconds()))
		within(w.t, stepTimeout, "the trunk hears "+c.number, func() (bool, string) {
			return c.audio.Heard(browserTone, since) >= enoughTone && c.Stream().Codec() == codec.G729, fmt.Sprint(c.Stream())
		})
	}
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

// dial starts the call of a browser, from the end that is its caller.
func (w *webLab) dial(c *webCall) {
	w.await(c, "phone.registered")
	if w.placed++; c.did != "" {
		c.Call(w.uri(c.did), w.sip[0])
	} else {
		w.page.run(`phones[args[0]].call(args[1])`, c.number, w.uri(trunkNumber(slices.Index(w.calls, c))))
	}
}

func (w *webLab) connectCalls() {
	for _, c := range w.calls {
		w.dial(c)
	}
	w.reference[0].Call(w.uri(trunkNumber(4)), w.sip[0])
	w.placed++
	w.hearEachOther(w.calls...)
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
	w.page.run(`for (const phone of Object.values(phones)) phone.unheard = Date.now() - phone.heard`)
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
	w.hearEachOther(w.calls...)
	silence := func(e *trunkEnd, hz int) time.Duration { return time.Since(struck) - e.audio.Heard(hz, struck) }
	const extra = 500 * time.Millisecond
	for _, c := range w.calls {
		noticed := time.UnixMilli(eval[int64](w.page, `return phones[args[0]].lost`, c.number)).Sub(struck)
		measured(w.t, fault+": "+c.library+" notices the dead connection", noticed, 5*time.Second)
		measured(w.t, fault+": silence from "+c.library, silence(c.trunkEnd, browserTone), silence(w.reference[1], browserTone)+extra)
		unheard := eval[time.Duration](w.page, `const phone = phones[args[0]]; return Date.now() - phone.heard - phone.unheard`, c.number)
		measured(w.t, fault+": silence in "+c.library, unheard*time.Millisecond, silence(w.reference[0], trunkTone)+extra)
	}
	if full() {
		time.Sleep(35 * time.Second) // a browser gives up after 30 s without consent
		w.hearEachOther(w.calls...)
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
	endedBy := map[string]string{trunkNumber(4): "caller"} // by the dialled number
	for i, c := range w.calls {
		byBrowser := (i == 0 || i == 3) == (round%2 == 0)
		if byBrowser {
			w.page.run(`phones[args[0]].hangUp()`, c.number)
		} else {
			c.HangUp()
		}
		endedBy[cmp.Or(c.did, trunkNumber(i))] = map[bool]string{true: "caller", false: "callee"}[byBrowser == (c.did == "")]
	}
	for _, c := range w.calls {
		w.await(c, `phone.state === "ended"`)
		within(w.t, stepTimeout, "the trunk's call ends", func() (bool, string) { return c.Status().Ended, c.number })
	}
	for _, c := range w.cdrs()[:len(endedBy)] {
		exact := !c.Estimated && c.OverGrant == 0 && c.Unrelayed == 0 && c.Ended.After(began.Add(-time.Second))
		if !exact || c.Fee == 0 || c.Reason != "normal" || c.EndedBy != endedBy[c.RawCallee] {
			w.t.Errorf("the call was not charged up to the hang-up of the %s at %v: %+v", endedBy[c.RawCallee], began, c)
		}
		measured(w.t, "the charged time ends after the hang-up", c.Ended.Sub(began), time.Second)
	}
}

// cdrs waits until each call has one CDR, and returns them, the newest first.
func (w *webLab) cdrs() (cdrs []client.CDR) {
	within(w.t, stepTimeout, "one CDR for each call", func() (bool, string) {
		cdrs = all(w.t, client.CDRQuery{Page: client.Page{Limit: 1000}}, w.Replica(1).CDRs)
		return len(cdrs) == w.placed, fmt.Sprintf("%+v", cdrs)
	})
	return cdrs
}

// checkBalance checks that the customer has paid for each call according to its rate, and for nothing else.
func (w *webLab) checkBalance() {
	want := accountsWithRates().TopUps[0].Amount
	for _, c := range w.cdrs() {
		charged(w.t, &c)
		want -= c.Fee
	}
	account, _, err := w.Replica(1).Account(w.t.Context(), "acme")
	if succeeds(w.t, err); account.Balance != want || account.Reserved != 0 {
		w.t.Errorf("the balance is %v with %v reserved, want %v", account.Balance, account.Reserved, want)
	}
}
