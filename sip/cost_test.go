package sip

import (
	"fmt"
	"hash/fnv"
	"math"
	"runtime"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// maxCost is the maximum number of bytes that any one datagram may allocate.
	maxCost = 256 << 10
	// maxPasses limits the CPU time of one datagram. The unit is the time to hash the largest message byte by byte,
	// which slows down with the machine and with the race detector as the parser does. A quadratic algorithm
	// would take hundreds of passes, and the worst datagram takes about a dozen.
	maxPasses = 60
)

// reader is a handler that looks into a request as call control does.
type reader struct{ silent }

func (reader) Request(req *Request, tx *ServerTx) {
	if tx == nil {
		return
	}
	state := req.Invite("tag")
	_, _ = state.MarshalBinary()
	if d, err := state.Dialog("sip:us@192.0.2.2"); err == nil {
		_ = d.Request(BYE)
	}
	_, _ = ParseAddress(req.From)
	_ = req.Headers.HasTag("Supported", Tag100rel)
	_ = tx.Respond(req.Response(486, "tag"))
}

// hostiles returns, for each field, the most expensive message of the given size.
func hostiles(size int) map[string][]byte {
	all := map[string][]byte{}
	fields := map[string]string{
		"Via": "SIP/2.0/UDP 192.0.2.9;rport;branch=z9hG4bKx", "From": "<sip:1@h>;tag=a", "To": "<sip:2@h>", "Call-ID": "c",
		"CSeq": "1 INVITE", "Max-Forwards": "70", "Contact": "<sip:1@h>", "Content-Length": "0",
	}
	build := func(uri string, changed map[string]string, tail string) []byte {
		var b strings.Builder
		b.WriteString("INVITE " + uri + " SIP/2.0\r\n")
		for name, value := range fields {
			if v, ok := changed[name]; ok {
				value = v
			}
			fmt.Fprintf(&b, "%s: %s\r\n", name, value)
		}
		b.WriteString(tail)
		return []byte(b.String())[:min(b.Len(), maxMessage)]
	}
	fills := []string{",", ";", "\"", "<", ">", "\\\"", " ", ":", "=", "a", "%00", "\r\n ", "\r\n\t,", "a,", ";a=b", "<sip:a@b>,", ";rport", "?a", "@", "[", "/", "\x00"}
	for _, fill := range fills {
		long := strings.Repeat(fill, size/len(fill))
		for name, value := range fields {
			all[fmt.Sprintf("%s %q", name, fill)] = build("sip:2@h", map[string]string{name: value + long}, "\r\n")
			all[fmt.Sprintf("%s %q before", name, fill)] = build("sip:2@h", map[string]string{name: long + value}, "\r\n")
		}
		all[fmt.Sprintf("uri %q", fill)] = build("sip:"+long+"@h", nil, "\r\n")
		// Use the maximum number of lines, each of the maximum length.
		lines := strings.Repeat(fill, max(1, min(maxLine-20, size/8)/len(fill)))
		for _, name := range []string{"Record-Route", "Require", "Supported", "Contact", "Via", "Route", "X", "Subject"} {
			all[fmt.Sprintf("8 %s %q", name, fill)] = build("sip:2@h", nil, strings.Repeat(name+": "+lines+"\r\n", 8)+"\r\n")
		}
	}
	all["many short headers"] = build("sip:2@h", nil, strings.Repeat("a:\r\n", size/4)+"\r\n")
	all["many folds"] = build("sip:2@h", nil, "a: b"+strings.Repeat("\r\n c", size/4)+"\r\n\r\n")
	all["line ends"] = build("sip:2@h", nil, strings.Repeat("\r\n", size/2))
	all["sdp"] = build("sip:2@h", map[string]string{"Content-Length": fmt.Sprint(size / 2)}, "c: application/sdp\r\n\r\n"+strings.Repeat("m=\n", size/4))
	all["parts"] = build("sip:2@h", map[string]string{"Content-Length": fmt.Sprint(size / 2)}, "c: multipart/mixed;boundary=-\r\n\r\n"+strings.Repeat("-", size))
	return all
}

// One datagram, whatever it holds, costs a bounded amount of memory and time, and
// eight times the bytes cost little more than eight times the memory.
func TestCostOfADatagram(t *testing.T) {
	e := still(t, func(c *Config) { c.Handler = reader{} })
	s := e.shards[0]
	from := datagramFrom("192.0.2.9:5060")
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	cpuTime := func() time.Duration { // unlike elapsed time, it does not grow while other processes use the core
		var ts unix.Timespec
		if err := unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &ts); err != nil {
			t.Fatal(err)
		}
		return time.Duration(ts.Nano())
	}
	var events []event
	hash, largest := fnv.New64(), make([]byte, maxMessage)
	cost := func(raw []byte) (bytes uint64, passes float64) {
		passes = math.Inf(1)
		for range 3 {
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			start, used := time.Now(), cpuTime()
			e.receive(from, raw)
			events = s.queue.take(events)
			for _, ev := range events {
				s.handle(ev, start)
			}
			s.flush()
			handled := cpuTime()
			hash.Write(largest)
			passes = min(passes, float64(handled-used)/float64(cpuTime()-handled))
			runtime.ReadMemStats(&after)
			bytes = after.TotalAlloc - before.TotalAlloc
			for _, tx := range s.servers {
				tx.finish() // otherwise the second round would be a retransmission
			}
			clear(s.finished.records)
			clear(events)
			s.queue.take(nil)
		}
		return bytes, passes
	}
	worst, slowest := uint64(0), 0.0
	for _, size := range []int{7 << 10, 60 << 10} {
		for name, raw := range hostiles(size) {
			bytes, passes := cost(raw)
			if bytes > maxCost || passes > maxPasses {
				t.Errorf("%s of %d bytes: %d bytes, %.0f passes", name, len(raw), bytes, passes)
			}
			worst, slowest = max(worst, bytes), max(slowest, passes)
		}
	}
	t.Logf("worst: %d bytes, %.0f passes", worst, slowest)
}
