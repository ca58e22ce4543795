package media

import (
	"net/netip"
	"testing"
	"time"

	"github.com/pion/rtcp"
)

func TestRoundTrip(t *testing.T) {
	const ms, stamp = time.Millisecond, 0xb7052000
	marshal := func(packets ...rtcp.Packet) []byte {
		b, err := rtcp.Marshal(packets)
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	blocks := func(stamp, heldSeconds uint32) []rtcp.ReceptionReport {
		return []rtcp.ReceptionReport{{SSRC: 9}, {SSRC: 3, LastSenderReport: stamp, Delay: heldSeconds << 16}}
	}
	answer := marshal(&rtcp.ReceiverReport{Reports: blocks(stamp, 2)})
	for name, c := range map[string]struct {
		answer      []byte
		after, want time.Duration
	}{
		"receiver report":       {answer, 2125 * ms, 125 * ms},
		"sender report":         {marshal(&rtcp.SenderReport{NTPTime: 1 << 40, Reports: blocks(stamp, 2)}), 2250 * ms, 250 * ms},
		"second packet":         {append(marshal(&rtcp.ReceiverReport{}), answer...), 2125 * ms, 125 * ms},
		"unknown sender report": {marshal(&rtcp.ReceiverReport{Reports: blocks(stamp+1, 2)}), 2125 * ms, 0},
		"held for too long":     {answer, 1900 * ms, 0},
		"implausible delay":     {answer, time.Minute, 0},
		"truncated":             {answer[:len(answer)-1], 2125 * ms, 0},
		"missing sender info":   {[]byte{0x81, 200, 0, 1, 0, 0, 0, 3}, 2125 * ms, 0},
	} {
		s, _ := router(t)
		first, second := marshal(&rtcp.SenderReport{NTPTime: stamp << 16}), marshal(&rtcp.SenderReport{NTPTime: (stamp + 1<<16) << 16})
		caller, callee := netip.MustParseAddrPort(phone+":4001"), netip.MustParseAddrPort(carrier+":5001")
		allocs := testing.AllocsPerRun(1, func() {
			s.route(componentOf(A, true), first, caller, time.Second)
			s.route(componentOf(A, true), second, caller, 2*time.Second)
			s.route(componentOf(B, true), c.answer, callee, time.Second+c.after)
		})
		if got := s.Stats().From; got[B].RoundTrip != c.want || got[A].RoundTrip != 0 || allocs != 0 {
			t.Errorf("%s: callee %v, caller %v, %v allocations; want %v for the callee", name, got[B].RoundTrip, got[A].RoundTrip, allocs, c.want)
		}
	}
}
