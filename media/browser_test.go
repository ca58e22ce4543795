package media

import (
	"encoding/binary"
	"net/netip"
	"strings"
	"testing"
	"time"

	"tandem/media/sdp"

	"github.com/pion/srtp/v3"
	"github.com/pion/stun/v4"
)

// browserAt describes a browser whose handshake has yielded keys of the given suite, or has not taken place.
func browserAt(suite sdp.Suite) Remote {
	r := at(phone + ":4000")
	r.Source, r.Crypto = SourceStrict, Crypto{Suite: suite, Theirs: sdp.NewKeying(suite, [64]byte{1}), Ours: sdp.NewKeying(suite, [64]byte{2})}
	r.Browser = &Browser{Theirs: sdp.WebRTC{Ufrag: "theirs", Fingerprint: sdp.Fingerprint(strings.Repeat("f", 32))}, Ufrag: "ours", Password: "secret"}
	return r
}

func nomination(password string) []byte {
	return stun.MustBuild(stun.TransactionID, stun.BindingRequest, stun.NewUsername("ours:theirs"),
		stun.RawAttribute{Type: stun.AttrUseCandidate}, stun.NewShortTermIntegrity(password), stun.Fingerprint).Raw
}

func browserCipher(tb testing.TB, c Crypto) *srtp.Context {
	ctx, err := newContext(c.Suite, c.Theirs, "")
	if err != nil {
		tb.Fatal(err)
	}
	return ctx
}

func TestBrowserWithoutKeysExchangesNoMedia(t *testing.T) {
	inBubble(t, func(w *world) {
		s, a, b := w.call()
		w.setRemote(s, A, browserAt(sdp.SuiteNone))
		if a.raw(s.Local(A).Port(), nomination("secret")); a.got() != 1 {
			t.Error("the check is not answered")
		}
		a.rtp(s.Local(A).Port(), 10)
		b.rtp(s.Local(B).Port(), 10)
		if fromA, fromB := b.got(), a.got(); fromA+fromB != 0 {
			t.Errorf("%d plain packets from the browser and %d to it", fromA, fromB)
		}
	})
}

func TestBrowserOnTheNodesHost(t *testing.T) {
	for port, answers := range map[string]int{"5060": 0, "7946": 0, "45433": 1} {
		inBubble(t, func(w *world) {
			s, _, _ := w.call()
			w.setRemote(s, A, browserAt(sdp.SuiteNone))
			local := w.peer(service + ":" + port)
			if local.raw(s.Local(A).Port(), nomination("secret")); local.got() != answers {
				t.Errorf("a check from port %s does not get %d responses", port, answers)
			}
		})
	}
}

func TestBrowserPath(t *testing.T) {
	inBubble(t, func(w *world) {
		s, first, b := w.call()
		remote := browserAt(sdp.SuiteAEAD128)
		w.setRemote(s, A, remote)
		second, denied := w.peer("198.51.100.99:4000"), w.peer("192.0.2.9:4000")
		port, cipher, sequence := s.Local(A).Port(), browserCipher(t, remote.Crypto), uint16(0)
		// talk sends one packet in each direction, and returns how many the carrier and each of the two addresses receive.
		talk := func(from *peer) [3]int {
			first.got()
			second.got()
			sequence++
			sealed, _ := cipher.EncryptRTP(nil, rtpPacket(7, sequence, 0), nil)
			from.raw(port, sealed)
			b.rtp(s.Local(B).Port(), 1)
			return [3]int{b.got(), first.got(), second.got()}
		}
		expect := func(when string, got, want [3]int) {
			if got != want {
				t.Errorf("%s: the carrier and the two addresses get %v packets, want %v", when, got, want)
			}
		}
		first.raw(port, nomination("guessed"))
		if denied.raw(port, nomination("secret")); first.got()+denied.got() > 0 {
			t.Error("a wrong password or a forbidden address gets a response")
		}
		expect("before a check", talk(first), [3]int{})
		first.raw(port, nomination("secret"))
		expect("after a check", talk(first), [3]int{1, 1, 0})
		expect("from an unchecked address", talk(second), [3]int{0, 1, 0})
		second.raw(port, nomination("secret"))
		expect("after a replayed check", talk(first), [3]int{1, 1, 0})
		time.Sleep(rivalAfter)
		expect("after a change of network", talk(second), [3]int{1, 0, 1})

		var state State
		stored, _ := s.State().MarshalBinary()
		if s.Close(); state.UnmarshalBinary(stored) != nil {
			t.Fatal("the state cannot be read")
		}
		s, err := w.relay.Reopen(SessionConfig{}, state)
		if err != nil {
			t.Fatal(err)
		}
		expect("after a takeover", talk(second), [3]int{1, 0, 1})
		time.Sleep(time.Second)
		if second.raw(port, nomination("secret")); second.got() != 1 || !s.Heard(A).Equal(time.Now()) {
			t.Error("the new owner does not take a consent check as a sign of life")
		}
	})
}

// BenchmarkBrowserPacket measures the work for one packet of 20 ms between a browser and a plain RTP device, without the
// system calls that BenchmarkRelay measures.
func BenchmarkBrowserPacket(b *testing.B) {
	for _, suite := range []sdp.Suite{sdp.SuiteAEAD128, sdp.SuiteAES128SHA80} {
		for _, from := range []Side{A, B} {
			b.Run(suite.String()+[...]string{"/decrypt", "/encrypt"}[from], func(b *testing.B) {
				s := &Session{relay: &Relay{cfg: Config{IP: netip.MustParseAddr(service)}, start: time.Now()}}
				remotes := [2]Remote{browserAt(suite), at(carrier + ":5000")}
				if s.SetRemote(A, remotes[A]) != nil || s.SetRemote(B, remotes[B]) != nil {
					b.Fatal("the session cannot be set up")
				}
				s.route(componentOf(A, false), nomination("secret"), remotes[A].RTP, 1)
				cipher, plain, packets := browserCipher(b, remotes[A].Crypto), rtpPacket(7, 0, 0), make([][]byte, 1024)
				for i := range packets {
					packets[i] = buffer(plain)
				}
				b.ReportAllocs()
				for n := 0; b.Loop(); n++ {
					if n%len(packets) == 0 {
						b.StopTimer()
						for i := range packets {
							binary.BigEndian.PutUint16(plain[2:], uint16(n+i))
							if packets[i] = append(packets[i][:0], plain...); from == A {
								packets[i], _ = cipher.EncryptRTP(packets[i], plain, nil)
							}
						}
						b.StartTimer()
					}
					if _, _, out := s.route(componentOf(from, false), packets[n%len(packets)], remotes[from].RTP, time.Second); out == nil {
						b.Fatal("dropped")
					}
				}
			})
		}
	}
}

// A route that has failed may have been a browser, which still sends its checks.
func TestDisconnectedBrowserIsForgotten(t *testing.T) {
	inBubble(t, func(w *world) {
		s, a, _ := w.call()
		w.setRemote(s, A, browserAt(sdp.SuiteNone))
		s.Disconnect(A)
		if a.raw(s.Local(A).Port(), nomination("secret")); a.got() != 0 || s.failed.Load() {
			t.Errorf("the check is answered, or the session has failed: %v", s.failed.Load())
		}
	})
}
