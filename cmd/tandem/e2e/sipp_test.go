//go:build e2e

package e2e_test

import (
	"bufio"
	"cmp"
	"embed"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
)

//go:embed testdata/*.xml
var scenarios embed.FS

// sipp is one run of the SIP test tool SIPp. Its scenarios log the events of each call.
type sipp struct {
	*process
	l    *lab
	born time.Time // the time at which SIPp's clock was 0
	logs string    // file with the scenario's log lines
	errs string    // file with SIPp's unexpected messages; exists only if there were any
}

// phone holds the events of one call as SIPp logged them. Times are in milliseconds on SIPp's clock, and are -1 if the
// event has not happened.
type phone struct {
	id      string // SIP Call-ID
	node    int    // customers: the node that they called
	invite  int
	answer  int // customers: 200 received; carriers: ACK received
	bye     int // customers: BYE sent; carriers: BYE received
	done    int // customers: 200 to the BYE received
	cut     int // customers: BYE received
	refused int // when the call was rejected
	status  int // status of the rejection

	born time.Time // the time at which SIPp's clock was 0
}

// at converts a time on SIPp's clock to real time.
func (p *phone) at(clock int) time.Time { return p.born.Add(time.Duration(clock) * time.Millisecond) }

// setUp is how long the caller waited for the answer.
func (p *phone) setUp() time.Duration { return time.Duration(p.answer-p.invite) * time.Millisecond }

// sippArgs holds the arguments for every run of SIPp. They ignore the terminal, enlarge the buffers for a busy machine,
// disable SIPp's watchdog, and answer OPTIONS automatically.
func sippArgs() []string {
	return []string{
		"-nostdin", "-aa", "-buff_size", "4194304", "-timer_resol", "5", "-max_recv_loops", "2000", "-l", "5000",
		"-watchdog_major_maxtriggers", "100000", "-watchdog_minor_maxtriggers", "1000000",
		"-trace_logs", "-trace_err", "-cid_str", "%u-%p@%s",
	}
}

// sipp starts a run of SIPp. name must be unique in the lab. edits holds pairs of old and new text for the places in
// the scenario where SIPp accepts no variables. args holds the remote address and any other arguments for the scenario.
func (l *lab) sipp(name, scenario string, edits []string, ip string, port int, args ...string) *sipp {
	l.t.Helper()
	text, err := scenarios.ReadFile("testdata/" + scenario + ".xml")
	if err != nil {
		l.t.Fatal(err)
	}
	s := &sipp{l: l, logs: filepath.Join(l.dir, name+".calls"), errs: filepath.Join(l.dir, name+".err")}
	file := l.file(name+".xml", "%s", strings.NewReplacer(append(edits, "TALK", "1000")...).Replace(string(text)))
	all := append(sippArgs(), "-sf", file, "-log_file", s.logs, "-error_file", s.errs,
		"-i", ip, "-p", strconv.Itoa(port), "-mi", ip, "-mp", strconv.Itoa(port+mediaOffset))
	s.born = time.Now()
	s.process = start(l.t, l.dir, name, "sipp", append(all, args...)...)
	l.t.Cleanup(func() {
		if l.t.Failed() {
			if b, err := os.ReadFile(s.errs); err == nil {
				l.t.Logf("--- %s did not expect\n%s", name, b[:min(len(b), shownTail)])
			}
		}
	})
	return s
}

// mediaOffset is the distance between the signalling port and the media port of a SIPp process.
const mediaOffset = 10_000

// mainCarrier starts the carrier that all customers can reach.
func (l *lab) mainCarrier(scenario string) *sipp {
	l.t.Helper()
	return l.carrier("carrier", scenario, carrierPort, nil)
}

// carrier starts a carrier and waits until it listens.
func (l *lab) carrier(name, scenario string, port int, edits []string, args ...string) *sipp {
	l.t.Helper()
	s := l.sipp(name, scenario, edits, carrierIP, port, args...)
	listening(l.t, carrierIP, port)
	return s
}

// traffic describes the calls that the customers place.
type traffic struct {
	scenario string // empty: customer
	prefix   string // prefix of the called numbers
	caller   string
	cps      int           // over all nodes
	calls    int           // over all nodes
	talk     time.Duration // from answer to BYE
	args     []string
}

// customers starts one customer for each node.
func (l *lab) customers(c traffic) []*sipp {
	l.t.Helper()
	var out []*sipp
	l.runs++
	for i, m := range l.nodes {
		share := c.calls / len(l.nodes)
		if i < c.calls%len(l.nodes) {
			share++
		}
		// Each node gets a third of the rate, which is cps calls every three seconds.
		args := append([]string{
			m.sip(), "-key", "prefix", c.prefix, "-key", "caller", c.caller, "-m", strconv.Itoa(share),
			"-r", strconv.Itoa(c.cps), "-rp", strconv.Itoa(1000 * len(l.nodes)),
		}, c.args...)
		name := fmt.Sprintf("customer%d-%s", l.runs, m.name)
		edits := []string{"TALK", strconv.Itoa(int(c.talk.Milliseconds()))}
		out = append(out, l.sipp(name, cmp.Or(c.scenario, "customer"), edits, customerIP, customerPort+100*l.runs+10*i, args...))
	}
	return out
}

// finish waits for customers and returns their calls by Call-ID.
func (l *lab) finish(customers []*sipp, limit time.Duration) map[string]*phone {
	l.t.Helper()
	deadline := time.Now().Add(limit)
	all := map[string]*phone{}
	for i, c := range customers {
		c.wait(time.Until(deadline))
		for id, p := range c.calls() {
			p.node = i
			all[id] = p
		}
	}
	return all
}

// stop ends a run before it has finished.
func (s *sipp) stop() { s.signal(syscall.SIGKILL, 5*time.Second) }

// calls reads the log. A line is EVENT CLOCK CALL-ID [STATUS].
func (s *sipp) calls() map[string]*phone {
	s.l.t.Helper()
	out := map[string]*phone{}
	f, err := os.Open(s.logs)
	if err != nil {
		s.l.t.Errorf("%s has logged no call: %v", s.name, err)
		return out
	}
	defer f.Close()
	for lines := bufio.NewScanner(f); lines.Scan(); {
		words := strings.Fields(lines.Text())
		if len(words) < 3 {
			continue
		}
		clock, err := strconv.Atoi(words[1])
		if err != nil {
			continue
		}
		p := out[words[2]]
		if p == nil {
			p = &phone{id: words[2], invite: -1, answer: -1, bye: -1, done: -1, cut: -1, refused: -1, born: s.born}
			out[p.id] = p
		}
		switch words[0] {
		case "invite":
			p.invite = clock
		case "answer":
			p.answer = clock
		case "bye":
			p.bye = clock
		case "done":
			p.done = clock
		case "cut":
			p.cut = clock
		case "refused":
			p.refused = clock
			p.status, _ = strconv.Atoi(words[3])
		}
	}
	return out
}
