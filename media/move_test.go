package media

import (
	"maps"
	"math/rand/v2"
	"net/netip"
	"testing"
	"time"

	"tandem/media/sdp"
)

// takeOver returns the session that another node builds from the encoded state of s.
func takeOver(t *testing.T, s *Session) *Session {
	t.Helper()
	var state State
	b, _ := s.State().MarshalBinary()
	if err := state.UnmarshalBinary(b); err != nil {
		t.Fatal(err)
	}
	next := &Session{relay: s.relay, inherited: true}
	if err := next.restore(state); err != nil {
		t.Fatal(err)
	}
	return next
}

// talker sends packets from side A of a session, one every 20 ms.
type talker struct {
	s   *Session
	now time.Duration
}

// send sends n packets from each source in turn, and returns how many of each source's packets were relayed.
func (k *talker) send(n int, sources ...netip.AddrPort) []int {
	relayed := make([]int, len(sources))
	for range n {
		k.now += 20 * time.Millisecond
		for i, src := range sources {
			packet := rtpPacket(uint32(src.Port()), uint16(k.now/(20*time.Millisecond)), 0)
			if _, _, out := k.s.route(componentOf(A, false), buffer(packet), src, k.now); out != nil {
				relayed[i]++
			}
		}
	}
	return relayed
}

func TestPortThatWasLeftNeverWins(t *testing.T) {
	moved := netip.MustParseAddrPort(phone + ":4002")
	for _, rule := range []Source{SourceAuto, SourceAny} {
		for _, failover := range []bool{false, true} {
			k := talker{s: bareCall(t, nil)}
			k.send(10, fromPhone)
			if err := k.s.SetRemote(A, Remote{RTP: moved, Source: rule}); err != nil {
				t.Fatal(err)
			}
			if failover {
				k.s = takeOver(t, k.s)
			}
			k.send(300, fromPhone)
			if to := k.s.legs[A].rtp.target(); to != moved {
				t.Errorf("%s, failover %t: voice goes to %s while the new port only listens", rule, failover, to)
			}
			if got := k.send(50, fromPhone, moved); got[0] > 1 || got[1] != 50 {
				t.Errorf("%s, failover %t: relayed %v of 50 from the old and the new port", rule, failover, got)
			}
			if got := k.send(300, fromPhone); got[0] != 0 {
				t.Errorf("%s, failover %t: the old port won during a pause of the new port", rule, failover)
			}
		}
	}
}

func TestSignalledPortDisplacesAnother(t *testing.T) {
	k, tone := talker{s: bareCall(t, nil)}, netip.MustParseAddrPort(phone+":4500")
	k.send(20, tone)
	if got := k.send(50, tone, fromPhone); got[0] > 1 || got[1] != 50 {
		t.Errorf("relayed %v of 50 from the tone and the signalled port", got)
	}
}

func TestNATMayKeepItsPort(t *testing.T) {
	k, public := talker{s: bareCall(t, nil)}, netip.MustParseAddrPort(phone+":61000")
	for _, private := range []string{"10.0.0.5:4002", "10.0.0.5:4004"} {
		if err := k.s.SetRemote(A, Remote{RTP: netip.MustParseAddrPort(private), Signalling: public.Addr()}); err != nil {
			t.Fatal(err)
		}
		if got := k.send(120, public); got[0] != 120 || k.s.legs[A].rtp.target() != public {
			t.Errorf("%s: %d of 120 packets were relayed, and voice goes to %s", private, got[0], k.s.legs[A].rtp.target())
		}
	}
}

// TestSRTPSourcesSurviveTakeovers lets several sources wrap their sequence numbers, and resumes each of them after each
// of several takeovers.
func TestSRTPSourcesSurviveTakeovers(t *testing.T) {
	c := secureCall(t, sdp.SuiteAES128SHA80)
	sequence := [maxSources]uint16{}
	for round := range 12 {
		for i := range sequence {
			for range 3 {
				sequence[i] += 9000
				packet := rtpPacket(uint32(1+i), sequence[i], 0)
				if c.send(packet, time.Second) == nil || c.hear(packet, time.Second) == nil {
					t.Fatalf("round %d: packet %d of source %d did not pass", round, sequence[i], i)
				}
			}
		}
		c.session = takeOver(t, c.session)
	}
}

// TestEachKeyIsTakenOnce loses, duplicates and reorders the packets of a series of keys. At least one packet of each
// key arrives.
func TestEachKeyIsTakenOnce(t *testing.T) {
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		got, want := map[byte]int{}, map[byte]int{}
		s := bareCall(t, func(e Event) {
			if e.Kind == EventInfo {
				got[e.Digit.Key]++
			}
		})
		s.SetTones(B, Tones{Info: true})
		var packets [][]byte
		for key := range uint16(10) {
			code, sure := byte(random.IntN(3)), uint16(random.IntN(7))
			want[digits[code]]++
			for i := range uint16(7) {
				copies := random.IntN(3)
				if i == sure {
					copies++
				}
				for range copies {
					packets = append(packets, eventPacket(key*7+i, uint32(key)*1600, code, i >= 4, min(i, 4)*160))
				}
			}
		}
		for range 10 {
			i := random.IntN(len(packets))
			j := min(i+random.IntN(8), len(packets)-1)
			packets[i], packets[j] = packets[j], packets[i]
		}
		for _, b := range packets {
			s.route(componentOf(A, false), buffer(b), fromPhone, time.Second)
		}
		s.tick(2 * time.Second)
		if s.tell(); !maps.Equal(got, want) {
			t.Fatalf("seed %d: got the keys %v, want %v", seed, got, want)
		}
	}
}
