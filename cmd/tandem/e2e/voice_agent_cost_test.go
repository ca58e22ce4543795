//go:build e2e

package e2e_test

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pion/rtp"

	"tandem/cmd/tandem/lab/load"
	"tandem/node/client"
)

// A caller of timedNumber fills each packet with one µ-law byte, so that the agent and the caller can both recognise it.
const (
	timedNumber         = "33999999"
	talkByte, clearByte = 1, 2 // the agent begins its tone, and sends the message clear
	firstByte, lastByte = 10, 59
	ptimeRTP            = 20 * time.Millisecond
)

// measureAgentDelays measures the time from the caller's socket to the agent's handler, the time back, and the time until the
// message clear takes effect. The calls begin to talk at different points of the switch's packet time.
func (l *lab) measureAgentDelays(agent *process) {
	// A call that moves with its address connects to the agent again, and the audio of that moment is lost.
	within(l.t, time.Minute, "all service addresses are at home", func() (bool, string) {
		s, _, err := l.nodes[0].api.Status(l.t.Context())
		return err == nil && len(s.Away) == 0, fmt.Sprint(s.Away, err)
	})
	var toAgent, toCaller, silenced []time.Duration
	calls := length(1, 10)
	for n := range calls {
		caller := fmt.Sprint(442079460100 + n)
		sent, returned, toneEnded := l.timedCall(caller, time.Duration(n)*ptimeRTP/time.Duration(calls))
		heard := func(b byte) time.Time {
			ms, _ := strconv.ParseInt(agent.prints(fmt.Sprintf(`caller %s byte %d at (\d+)\n`, caller, b)), 10, 64) // the pattern has only digits
			return time.UnixMilli(ms).Add(time.Millisecond / 2)
		}
		var due time.Time // audio cannot be played before the agent has sent it, or while the agent's earlier audio is playing
		for b := byte(firstByte); b <= lastByte; b++ {
			at := heard(b)
			if due = due.Add(ptimeRTP); at.After(due) {
				due = at
			}
			toAgent, toCaller = append(toAgent, at.Sub(sent[b])), append(toCaller, returned[b].Sub(due))
		}
		silenced = append(silenced, toneEnded.Sub(heard(clearByte)))
	}
	slices.Sort(toAgent)
	slices.Sort(toCaller)
	l.t.Logf("medians of %d packets: %v to the agent, and %v to the caller", len(toAgent), toAgent[len(toAgent)/2], toCaller[len(toCaller)/2])
	measured(l.t, "the longest delay from the caller to the agent", slices.Max(toAgent), 40*time.Millisecond)
	measured(l.t, "the longest delay from the agent to the caller", slices.Max(toCaller), 40*time.Millisecond)
	measured(l.t, "the longest time from clear to the first packet without the tone", slices.Max(silenced), 100*time.Millisecond)
}

// timedCall sends the bytes from firstByte to lastByte, and then lets the agent talk and interrupt itself. It returns when each
// of those bytes was sent and came back, and when the first packet after the tone came.
func (l *lab) timedCall(caller string, phase time.Duration) (sent, returned map[byte]time.Time, toneEnded time.Time) {
	t, m := l.t, l.nodes[0]
	customer, voice := newRaw(t, customerIP), newTalker(t, customerIP)
	invite := outside("INVITE", m, customer, "timed"+caller)
	customer.send(m, strings.NewReplacer("4930123456", timedNumber, "442079460000", caller, "40000 RTP/AVP 8", voice.port()+" RTP/AVP 0").Replace(invite))
	ok, _ := customer.next("SIP/2.0 200")
	customer.send(m, inside("ACK", ok, customer, 1))
	relay, done := relayOf(t, ok), make(chan struct{})
	sent, returned = map[byte]time.Time{}, map[byte]time.Time{}
	buf := make([]byte, 2048)
	_ = voice.conn.SetReadDeadline(time.Now().Add(20 * time.Second)) // on a closed socket, the read fails
	if _, err := voice.conn.Read(buf); err != nil {
		t.Fatal("the agent is not connected: ", err)
	}
	go func() {
		defer close(done)
		for tone := false; toneEnded.IsZero(); {
			n, err := voice.conn.Read(buf)
			if err != nil {
				return
			}
			switch audio := buf[12:n]; {
			case bytes.Count(audio, audio[:1]) < len(audio):
				tone = true
			case tone:
				toneEnded = time.Now()
			case audio[0] >= firstByte && audio[0] <= lastByte:
				returned[audio[0]] = time.Now()
			}
		}
	}()
	time.Sleep(phase)
	tick, seq := time.NewTicker(ptimeRTP), 0
	defer tick.Stop()
	say := func(b byte, packets int) {
		for range packets {
			packet, _ := (&rtp.Packet{ // the header is valid
				Header: rtp.Header{Version: 2, SequenceNumber: uint16(seq), Timestamp: uint32(seq * 160), SSRC: voice.ssrc}, Payload: bytes.Repeat([]byte{b}, 160),
			}).Marshal()
			seq, sent[b] = seq+1, time.Now()
			_, _ = voice.conn.WriteToUDP(packet, relay) // a failure shows as a lack of audio
			<-tick.C
		}
	}
	for b := byte(firstByte); b <= lastByte; b++ {
		say(b, 1)
	}
	say(talkByte, 40)
	say(clearByte, 10)
	if <-done; len(returned) != lastByte-firstByte+1 || toneEnded.IsZero() {
		t.Fatalf("the bytes %v have come back, and the tone has ended at %v", slices.Sorted(maps.Keys(returned)), toneEnded)
	}
	customer.send(m, inside("BYE", ok, customer, 2))
	customer.next("SIP/2.0 200")
	return sent, returned, toneEnded
}

// TestStreamsPerCore measures the CPU time of a node whose calls all talk to an echoing agent over TLS, or are all copied to a
// WebSocket server over TLS, or to a SIPREC recorder.
func TestStreamsPerCore(t *testing.T) {
	l, agent, token := newAgentLab(t)
	srs := newSIPRECServer(t)
	receiver := []string{"--role", "routing", "--account", "carrier", "--receives-copies", "--invite-timeout", "20", "--token", token}
	l.must(append([]string{"gateway", "create", "notes", "--url", agentURL + "/copy", "--password", agentSecret}, receiver...)...)
	l.must(append([]string{"gateway", "create", "srs", "--addrs", fmt.Sprint(carrierIP, ":", recorderPort)}, receiver...)...)
	carrier, err := load.NewCarrier(load.CarrierConfig{Listen: listenUDP, Addr: netip.AddrPortFrom(netip.MustParseAddr(carrierIP), carrierPort), RTP: true})
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	running.Go(func() { _ = carrier.Run(t.Context()) }) // a failure shows in the outcomes
	t.Cleanup(running.Wait)

	calls, period := length(10, 200), length(time.Second, 10*time.Second)
	least := calls * length(1, int(period/ptimeRTP)) // packets of one party
	pieces := func(path string) (sum int) {
		out, _ := os.ReadFile(agent.log) // a missing file has no match
		for _, found := range regexp.MustCompile(path+` closed after (\d+)`).FindAllSubmatch(out, -1) {
			n, _ := strconv.Atoi(string(found[1])) // the pattern has only digits
			sum += n
		}
		return sum
	}
	l.measureCalls("with an agent", "33", calls, period)
	l.must("account", "set", "acme", "--copy-to", "notes", "--token", token)
	l.measureCalls("with a WebSocket copy", "49", calls, period)
	l.must("account", "set", "acme", "--copy-to", "srs", "--token", token)
	l.measureCalls("with a SIPREC copy", "49", calls, period)
	within(t, 10*time.Second, "the servers have got the audio", func() (bool, string) {
		got := []int{pieces("/agent"), pieces("/copy") / 2, srs.captured() / 2}
		return slices.Min(got) >= least && srs.sessions() >= calls, fmt.Sprint(got, " packets of ", least, " in ", srs.sessions(), " sessions")
	})
	if books := l.settled(10 * time.Second); len(books.cdrs) != 3*calls {
		t.Errorf("%d CDRs, want %d", len(books.cdrs), 3*calls)
	}
}

// measureCalls places calls with RTP to a prefix through the first node, and prints that node's CPU time while all of them talk.
func (l *lab) measureCalls(what, prefix string, calls int, period time.Duration) {
	t := l.t
	ended := make(chan load.Outcome, calls)
	callers, err := load.NewCallers(load.CallersConfig{
		Listen: listenUDP, Addr: netip.AddrPortFrom(netip.MustParseAddr(customerIP), customerPort), Targets: []netip.AddrPort{netip.MustParseAddrPort(l.nodes[0].sip())},
		CPS: 100, Calls: calls, Drain: 2 * time.Minute, RTP: true, Callee: func(n int) string { return fmt.Sprintf("%s%09d", prefix, n) },
		OnEnd: func(o load.Outcome) { ended <- o },
	})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { _, _ = callers.Run(ctx) }) // a failure shows in the outcomes
	defer running.Wait()
	defer cancel()
	var talking []client.Call
	within(t, time.Minute, "all calls are answered", func() (bool, string) {
		if len(ended) > 0 {
			t.Fatalf("a call %s has ended: %+v\n%s", what, <-ended, regexp.MustCompile(`(?m)^tandem_.*(refused|overload).* [1-9].*`).FindAllString(l.metrics(l.nodes[0]), -1))
		}
		talking = slices.DeleteFunc(all(t, client.CallQuery{}, l.api.Calls), func(c client.Call) bool { return c.State != "answered" })
		return len(talking) == calls, fmt.Sprint(len(talking))
	})
	before, began := l.nodes[0].proc.cpuTime(), time.Now()
	time.Sleep(period)
	cores := (l.nodes[0].proc.cpuTime() - before).Seconds() / time.Since(began).Seconds()
	t.Logf("%d calls %s use %.3f cores, which is %.0f calls per core", calls, what, cores, float64(calls)/cores)
	for _, c := range talking {
		if _, err := l.api.EndCall(t.Context(), c.ID); err != nil {
			t.Error(err)
		}
	}
	running.Wait()
	if len(ended) != calls {
		t.Errorf("%d of %d calls %s have ended", len(ended), calls, what)
	}
	for range len(ended) {
		if o := <-ended; o.Status != 200 || o.RTP.Received == 0 {
			t.Errorf("%+v", o)
		}
	}
}

// cpuTime returns the CPU time that a process has used so far.
func (p *process) cpuTime() (total time.Duration) {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", p.cmd.Process.Pid))
	if err != nil {
		p.t.Fatal(err)
	}
	for _, field := range strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:]))[11:13] { // utime and stime
		ticks, _ := strconv.Atoi(field) // the kernel writes numbers
		total += time.Duration(ticks) * 10 * time.Millisecond
	}
	return total
}
