//go:build e2e

package e2e_test

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/rtp"

	"tandem/node/client"
)

// audioCase is a call with a fault that nftables injects.
type audioCase struct {
	name string
	// The rules apply from the start of the call, and after its first 3 s. $caller and $callee stand for the parties' ports.
	first, later string
	want         string // the verdicts and sides of both directions
}

// eachTenthRTP recognises RTP by its length.
const eachTenthRTP = "udp length 180 numgen inc mod 10 == 0 drop"

var audioCases = []audioCase{
	{"clean", "", "", "-/ -/"},
	{"loss-from-caller", "output udp sport $caller " + eachTenthRTP, "", "loss/caller -/"},
	{"loss-from-callee", "output udp sport $callee " + eachTenthRTP, "", "-/ loss/callee"},
	{"loss-to-callee", "input udp dport $callee " + eachTenthRTP, "", "loss/callee -/"},
	{"loss-then-silence", "output udp sport $callee " + eachTenthRTP, "output udp sport $callee udp length 180 drop", "-/ no-audio/callee"},
	{"silent-callee", "output udp sport $callee drop", "", "-/ no-audio/callee"},
	{"silent-caller", "output udp sport $caller drop", "", "no-audio/caller -/"},
}

// TestBadAudio injects loss and silence on one side of a call. The CDR, the search, the report, the metrics and the alarm must
// name that side, and HOMER must get the RTCP. Alarms count whole minutes, so only the full-length run waits for them.
func TestBadAudio(t *testing.T) {
	for _, mode := range []string{"kernel", "user"} {
		t.Run(mode, func(t *testing.T) {
			if t.Parallel(); !inOwnNetwork(t) {
				return
			}
			l := audioLab(t, mode == "kernel")
			homer := newRaw(t, "127.0.0.73")
			l.must("cdr", "sink", "create", "homer", "--type", "hep", "--url", "udp://"+homer.conn.LocalAddr().String())
			reported := make(chan string, 1)
			go func() { reported <- firstRTCPReport(homer) }()
			records := l.injectAudioFaults()
			for _, c := range audioCases {
				r := records[c.name]
				// A busy machine causes real jitter.
				got := strings.NewReplacer("good", "-", "jitter/caller", "-/", "jitter/callee", "-/", "jitter/both", "-/").Replace(
					fmt.Sprintf("%s/%s %s/%s", r.AudioA, r.AudioFaultA, r.AudioB, r.AudioFaultB))
				if got != c.want {
					t.Errorf("%s: got %s, want %s\n%s", c.name, got, c.want, l.must("cdr", "show", fmt.Sprint(r.Seq)))
				}
			}
			if r := records["clean"]; r.Reason != "operator" || r.MediaA.Packets == 0 || r.MediaB.Packets == 0 {
				t.Errorf("after a hang-up through the API: %s, %+v, %+v", r.Reason, r.MediaA, r.MediaB)
			}
			if got := <-reported; !strings.Contains(got, `"report_blocks":[`) {
				t.Errorf("HOMER got %q", got)
			}
			l.checkAudioTotals(mode == "kernel")
			if full() {
				l.checkAudioAlarms()
			}
		})
	}
}

// inOwnNetwork runs the test again in a network namespace of its own. It returns true only there.
func inOwnNetwork(t *testing.T) bool {
	const marker = "TANDEM_TEST_NETNS"
	t.Helper()
	if os.Getenv(marker) != "" {
		if out, err := exec.Command("ip", "link", "set", "lo", "up").CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		return true
	}
	program, err := binary()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("/proc/self/exe", "-test.run", "^"+strings.ReplaceAll(t.Name(), "/", "$/^")+"$", "-test.v")
	cmd.Env, cmd.SysProcAttr = append(os.Environ(), marker+"=1", "TANDEM_E2E_BIN="+program), &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}
	out, err := cmd.CombinedOutput()
	if t.Logf("%s", out); err != nil {
		t.Fatal(err)
	}
	return false
}

// audioLab starts one node with or without the kernel relay.
func audioLab(t *testing.T, kernel bool) *lab {
	l := initializedWith(t, 1)
	m := l.nodes[0]
	text, err := os.ReadFile(filepath.Join(l.dir, m.file()))
	if err != nil {
		t.Fatal(err)
	}
	if !kernel {
		l.file(m.file(), "%s", strings.Replace(string(text), "[media]\n", "[media]\nkernel = false\n", 1))
	}
	l.start(m)
	l.ready()
	l.must("apply", "--file", l.file("objects.toml", "%s", l.objects("100", "")))
	return l
}

// nft adds a rule to the test's own table.
func (l *lab) nft(rule string) {
	l.t.Helper()
	cmd := exec.Command("nft", "-f", "-")
	cmd.Stdin = strings.NewReader("table inet audio {\nchain input { type filter hook input priority 0; }\n" +
		"chain output { type filter hook output priority 0; }\n}\nadd rule inet audio " + rule + "\n")
	if out, err := cmd.CombinedOutput(); err != nil {
		l.t.Fatalf("%s: %v: %s", rule, err, out)
	}
}

// injectAudioFaults runs the calls of all cases at once, and returns their CDRs by name. The API ends the clean call.
func (l *lab) injectAudioFaults() map[string]client.CDR {
	t, m := l.t, l.nodes[0]
	customer, carrier := newRaw(t, customerIP), newRawAt(t, carrierIP, carrierPort)
	stop, answers, later := make(chan struct{}), map[string]string{}, []string{}
	var talking sync.WaitGroup
	defer talking.Wait()
	defer close(stop)
	var last *talker
	for _, c := range audioCases {
		a, b := newTalker(t, customerIP), newTalker(t, carrierIP)
		ports := strings.NewReplacer("$caller", a.port()+" ip "+ipMatch(c.first)+" "+customerIP, "$callee", b.port()+" ip "+ipMatch(c.first)+" "+carrierIP)
		if c.first != "" {
			l.nft(ports.Replace(c.first))
		}
		if c.later != "" {
			later = append(later, ports.Replace(c.later))
		}
		customer.send(m, strings.Replace(outside("INVITE", m, customer, c.name), "audio 40000", "audio "+a.port(), 1))
		invite, from := carrier.next("INVITE ")
		carrier.reply(from, invite, "200 OK", b)
		for !strings.Contains(answers[c.name], "Call-ID: "+c.name+"\r\n") {
			answers[c.name], _ = customer.next("SIP/2.0 200")
		}
		customer.send(m, strings.Replace(inside("ACK", answers[c.name], customer, 1), "z9hG4bK", "z9hG4bK"+c.name, 1))
		carrier.next("ACK ")
		a.relay, b.relay, last = relayOf(t, answers[c.name]), relayOf(t, invite), a
		for _, side := range []*talker{a, b} {
			talking.Go(func() { side.talk(stop) })
			talking.Go(func() { side.listenAndReport(stop) })
		}
	}
	hears := func(seconds int64) {
		from := last.right.Load()
		within(t, time.Minute, "the calls continue", func() (bool, string) { return last.right.Load()-from >= 50*seconds, fmt.Sprint(last.right.Load()) })
	}
	hears(3)
	for _, rule := range later {
		l.nft(rule)
	}
	hears(7)
	for _, c := range all(t, client.CallQuery{}, l.api.Calls) {
		if c.SIPCallID != "clean" {
			customer.send(m, strings.Replace(inside("BYE", answers[c.SIPCallID], customer, 2), "z9hG4bK", "z9hG4bK"+c.SIPCallID, 1))
		} else if _, err := l.api.EndCall(t.Context(), c.ID); err != nil {
			t.Fatal(err)
		}
	}
	records := map[string]client.CDR{}
	within(t, 20*time.Second, "all calls have a CDR", func() (bool, string) {
		for _, r := range all(t, client.CDRQuery{}, l.api.CDRs) {
			records[r.SIPCallIDA] = r
		}
		return len(records) == len(audioCases), fmt.Sprint(len(records))
	})
	return records
}

// ipMatch returns the address of a packet that belongs to the port in a rule.
func ipMatch(rule string) string {
	if strings.Contains(rule, "dport") {
		return "daddr"
	}
	return "saddr"
}

// listenAndReport counts the RTP that arrives, and sends an RTCP report for every 50 packets.
func (v *talker) listenAndReport(stop <-chan struct{}) {
	var first uint16
	for buf := make([]byte, 2048); ; {
		select {
		case <-stop:
			return
		default:
		}
		_ = v.conn.SetReadDeadline(time.Now().Add(100 * time.Millisecond)) // Read reports a closed socket
		var p rtp.Packet
		if n, err := v.conn.Read(buf); err != nil || p.Unmarshal(buf[:n]) != nil || p.PayloadType != 8 {
			continue
		}
		seq, received := p.SequenceNumber, v.right.Add(1)
		if received == 1 {
			first = seq
		}
		if received%50 != 0 {
			continue
		}
		block := rtcp.ReceptionReport{SSRC: p.SSRC, LastSequenceNumber: uint32(seq), TotalLost: uint32(max(int64(seq-first)+1-received, 0))}
		report, err := rtcp.SenderReport{SSRC: v.ssrc, PacketCount: v.said.Load(), Reports: []rtcp.ReceptionReport{block}}.Marshal()
		if err != nil {
			v.t.Error(err)
		}
		_, _ = v.conn.WriteToUDP(report, v.relay)
	}
}

// firstRTCPReport returns the first HEP packet that has the type of RTCP and is correlated with the clean call.
func firstRTCPReport(server *raw) string {
	const typeChunk, correlationChunk = "\x00\x00\x00\x0b\x00\x07\x05", "\x00\x00\x00\x11\x00\x0bclean"
	_ = server.conn.SetReadDeadline(time.Now().Add(time.Minute)) // Read reports a closed socket
	for buf := make([]byte, 65536); ; {
		n, err := server.conn.Read(buf)
		if err != nil {
			return err.Error()
		}
		if bytes.Contains(buf[:n], []byte(typeChunk)) && bytes.Contains(buf[:n], []byte(correlationChunk)) {
			return string(buf[:n])
		}
	}
}

// checkAudioTotals checks the search, the report and the metrics.
func (l *lab) checkAudioTotals(kernel bool) {
	t := l.t
	if out := l.must("cdr", "search", "--audio", "no-audio", "--audio-fault", "carrier"); strings.Count(out, "no audio on the callee's side") != 2 {
		t.Errorf("the search finds:\n%s", out)
	}
	r, err := l.api.Report(t.Context(), "audio", client.ReportQuery{})
	if err != nil {
		t.Fatal(err)
	}
	for i, want := range []string{"carrier [7 2 2]", "acme [7 1 1]"} { // measured calls, no audio and loss
		if row := r.Tables[i].Rows[0]; fmt.Sprint(row[0], " ", row[2:5]) != want {
			t.Errorf("%s: got %v, want %s", r.Tables[i].Title, row, want)
		}
	}
	metrics := l.metrics(l.nodes[0])
	if got := found(metrics, `(?m)^tandem_audio_verdicts_total{fault="callee",verdict="no-audio"} (\S+)`); got != "2" {
		t.Errorf("the metrics count %q directions without audio from the callee", got)
	}
	if packets := found(metrics, `(?m)^tandem_rtp_kernel_packets_total (\S+)`); (packets != "" && packets != "0") != kernel {
		t.Errorf("the kernel has relayed %q packets", packets)
	}
}

// checkAudioAlarms checks that only the carrier, with four bad calls in seven, reaches a threshold of 50 %.
func (l *lab) checkAudioAlarms() {
	for _, rule := range []string{"carrier-audio", "customer-audio"} {
		l.must("alarm", "rule", "set", rule, "--threshold", "50", "--min-calls", "7", "--for", "1s")
	}
	within(l.t, 4*time.Minute, "the alarm names the carrier", func() (bool, string) {
		out := l.must("alarm", "list")
		if strings.Contains(out, "customer's side") {
			l.t.Fatalf("the customer is blamed:\n%s", out)
		}
		time.Sleep(time.Second)
		return strings.Contains(out, "carrier has bad audio on the carrier's side in 57% of its calls"), out
	})
	l.t.Logf("%s", l.must("report", "audio")+l.must("alarm", "list")+l.must("cdr", "search", "--audio", "bad"))
}
