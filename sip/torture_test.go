package sip_test

import (
	"bytes"
	"fmt"
	"maps"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tandem/sip"
)

// The expected outcome of a message. A status code means that the endpoint itself rejects the message.
const (
	taken     = 200 // it reaches the handler, which answers 200
	unmatched = -1  // a well-formed response that matches no transaction
	dropped   = 0   // no response
)

// TestRFC4475 checks each message of RFC 4475. Where the RFC allows a choice, a comment says which one we take.
// Messages reach the handler if a higher layer has to evaluate them (authentication, body types, methods).
func TestRFC4475(t *testing.T) { tortured(t, "rfc4475.txt", 49, rfc4475()) }

func rfc4475() map[string]int {
	return map[string]int{
		// 3.1.1: valid.
		"wsinv": taken, "intmeth": taken, "esc01": taken, "escnull": taken, "esc02": taken, "lwsdisp": taken,
		"longreq": taken, "semiuri": taken, "transports": taken, "mpart01": taken,
		"dblreq":   taken, // bytes after the body in a datagram are ignored
		"unreason": unmatched, "noreason": unmatched,
		// 3.1.2: invalid.
		"badinv01": 400, "clerr": 400, "ncl": 400, "scalar02": 400, "quotbal": 400, "ltgtruri": 400, "lwsruri": 400,
		"scalarlg": dropped, "bigcode": dropped,
		"lwsstart": 400, "trws": 400, // repairing is allowed, but other elements could read another URI
		"escruri":  400,   // ignoring the header is allowed too
		"baddate":  taken, // only an element that needs the date must reject it
		"regbadct": 400,
		"badaspec": 400, "baddn": 400, // guessing the meaning is allowed too
		"badvers":    505,
		"mismatch01": 400, "mismatch02": 400, // 501 would be allowed for mismatch02 too
		// 3.2: the branch consists only of the magic cookie.
		"badbranch": taken,
		// 3.3: application layer.
		"insuf": 400, "unkscm": 416, "novelsc": 416, "unksm2": 400, "bext01": 420,
		"invut": taken, "regaut01": taken, "multi01": 400, "mcl01": 400,
		"bcast":    dropped, // meant for another element; never forwarded to its second Via
		"zeromf":   taken,   // we are the last hop of an OPTIONS
		"cparam01": taken, "cparam02": taken, "regescrt": taken, "sdp01": taken,
		// 3.4: RFC 2543.
		"inv2543": taken,
	}
}

// RFC 5118: SIP with IPv6.
func TestRFC5118(t *testing.T) { tortured(t, "rfc5118.txt", 12, rfc5118()) }

func rfc5118() map[string]int {
	return map[string]int{
		"ipv6-good": taken, "ipv6-bad": 400,
		"port-ambiguous":   taken, // an address without a port
		"port-unambiguous": taken,
		// Both spellings of the received parameter are accepted.
		"via-received-param-with-delim": taken, "via-received-param-no-delim": taken,
		"ipv6-in-sdp": taken, "mult-ip-in-header": taken, "mult-ip-in-sdp": taken, "ipv4-mapped-ipv6": taken,
		// Section 4.10: must be tolerated.
		"ipv6-bug-abnf-3-colons": taken, "ipv6-correct-abnf-2-colons": taken,
	}
}

// The messages of RFC 4475 and RFC 5118 have the same outcome over TCP, unless their Content-Length is wrong.
func TestTortureOverTCP(t *testing.T) {
	expectations := rfc4475()
	maps.Copy(expectations, rfc5118())
	maps.Copy(expectations, map[string]int{
		"inv2543": 400,                         // without Content-Length, the next message cannot be found
		"clerr":   dropped, "multi01": dropped, // the rest never comes
	})
	messages := sip.Torture(t, "rfc4475.txt")
	maps.Copy(messages, sip.Torture(t, "rfc5118.txt"))
	for name, raw := range messages {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newNetwork()
				b := n.start(t, "192.0.2.2:5060")
				b.request = func(req *sip.Request, tx *sip.ServerTx) { tx.Respond(req.Response(200, "ours")) }
				nc := dialTCP(t, n, "192.0.2.9", b)
				answers := lines(nc)
				if _, err := nc.Write(raw); err != nil {
					t.Fatal(err)
				}
				synctest.Wait()
				want, first := expectations[name], ""
				if want == dropped {
					time.Sleep(10 * time.Second) // the wait for the rest of a message times out
				}
				if len(answers) > 0 {
					first = <-answers
				}
				if want <= dropped && first != "" || want > dropped && !strings.HasPrefix(first, fmt.Sprintf("SIP/2.0 %d ", want)) {
					t.Errorf("answer %q, want %d", first, want)
				}
				if seen := b.events(); (seen != "") != (want == taken || want == unmatched) {
					t.Errorf("handler saw %q", seen)
				}
				if got, lost := refusals(b.Stats()), want != taken; got != 0 && !lost || got != 1 && lost {
					t.Errorf("counted %d times", got)
				}
			})
		})
	}
}

func tortured(t *testing.T, file string, count int, expectations map[string]int) {
	messages := sip.Torture(t, file)
	if len(messages) != count || len(expectations) != count {
		t.Fatalf("%d messages, %d expectations, want %d", len(messages), len(expectations), count)
	}
	for name, raw := range messages {
		want, ok := expectations[name]
		if !ok {
			t.Errorf("%s: nothing is expected of it", name)
		}
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newNetwork()
				b := n.start(t, "192.0.2.2:5060")
				b.request = func(req *sip.Request, tx *sip.ServerTx) {
					state := req.Invite("ours")
					if b, err := state.MarshalBinary(); err != nil || new(sip.InviteState).UnmarshalBinary(b) != nil {
						t.Errorf("it cannot be kept: %v", err)
					}
					tx.Respond(req.Response(200, "ours"))
				}
				n.send(addr("192.0.2.9:5060"), b.addr, raw)
				synctest.Wait()
				n.mu.Lock()
				answers := n.log[1:]
				n.mu.Unlock()
				switch {
				case want == unmatched || want == dropped:
					if got := b.events(); len(answers) != 0 || (got == "unmatched") != (want == unmatched) {
						t.Errorf("answers %q, handler saw %q", answers, got)
					}
				case len(answers) != 1 || !strings.HasPrefix(answers[0], fmt.Sprintf("SIP/2.0 %d ", want)):
					t.Errorf("answers %q, want %d", answers, want)
				case (b.events() != "") != (want == taken):
					t.Errorf("handler saw %q", b.events())
				}
				if got, lost := refusals(b.Stats()), want != taken; got != 0 && !lost || got != 1 && lost {
					t.Errorf("counted %d times", got)
				}
			})
		})
	}
}

// refusals returns the sum of all counters of rejected and dropped messages. Each message counts in only one of them.
func refusals(s *sip.Stats) (sum uint64) {
	for i := range s.Malformed {
		sum += s.Malformed[i].Load()
	}
	return sum + s.Refused.Load() + s.Unmatched.Load() + s.DroppedGate.Load() + s.DroppedPermit.Load() + s.DroppedFull.Load() +
		s.DroppedSource.Load() + s.DroppedUnknown.Load() + s.SendErrors.Load() + s.AcceptErrors.Load() + s.HandshakeErrors.Load()
}

// For every rejection reason there is a message that increments exactly that counter.
func TestEveryRefusalCountsOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork()
		b := n.start(t, "192.0.2.2:5060", func(c *sip.Config) {
			c.Gate = func(_ netip.AddrPort, raw []byte) bool { return !bytes.HasPrefix(raw, []byte("REGISTER")) }
			c.Permit = func(status int, _ bool) bool { return status != 486 }
		})
		b.request = func(req *sip.Request, tx *sip.ServerTx) { tx.Respond(req.Response(486, "")) }
		branch := 0
		for name, raw := range map[string][]byte{
			"gate":      message("REGISTER sip:h SIP/2.0", "CSeq: 1 REGISTER"),
			"permit":    message(options),
			"481":       message("CANCEL sip:2@192.0.2.2 SIP/2.0", "CSeq: 1 CANCEL"),
			"483":       message("INVITE sip:2@192.0.2.2 SIP/2.0", "CSeq: 1 INVITE", "Max-Forwards: 0"),
			"482":       message("MESSAGE sip:2@192.0.2.2 SIP/2.0", "CSeq: 1 MESSAGE", "Via: SIP/2.0/UDP h;branch=z9hG4bKl"+strings.Repeat(", SIP/2.0/UDP 192.0.2.2:5060;branch=z9hG4bKl", 4)),
			"513":       message("INVITE sip:2@192.0.2.2 SIP/2.0", "CSeq: 1 INVITE", "Record-Route: <sip:"+strings.Repeat("r", 4001)+"@h;lr>"),
			"416":       message("OPTIONS mailto:2@192.0.2.2 SIP/2.0"),
			"420":       message(options, "Require: foo"),
			"400":       message(options, "Contact: <sip:1@h"),
			"505":       message("OPTIONS sip:2@192.0.2.2 SIP/1.0"),
			"garbage":   []byte("\x00\x01\x02\x03\x04\x05\x06"),
			"unmatched": message("SIP/2.0 200 OK", "Via: SIP/2.0/UDP 192.0.2.2;branch=z9hG4bKnobody"),
		} {
			branch++
			raw = bytes.Replace(raw, []byte("z9hG4bKtest"), fmt.Appendf(nil, "z9hG4bKt%d", branch), 1)
			before := refusals(b.Stats())
			n.send(addr("192.0.2.9:5060"), b.addr, raw)
			synctest.Wait()
			if got := refusals(b.Stats()) - before; got != 1 {
				t.Errorf("%s counts %d times", name, got)
			}
		}
	})
}
