package call

import (
	"encoding/binary"
	"sync/atomic"
	"testing"
	"time"
)

// After a takeover, a party's RTP sequence numbers must continue to rise, and skip little more than the outage.
func TestSequenceNumbersAcrossTakeover(t *testing.T) {
	for _, tc := range []struct {
		name    string
		every   time.Duration // the timestamps always advance by 20 ms
		planned bool
		maxStep int16
	}{
		{"kill", 20 * time.Millisecond, false, skipMargin + 10},
		{"kill, with more packets than expected", 10 * time.Millisecond, false, skipMargin + 10},
		{"planned move", 20 * time.Millisecond, true, 10},
	} {
		bubble(t, tc.name, "10", func(t *testing.T, w *world) {
			w.takeOrders()
			w.connect()
			w.transfer()
			w.listenAt(callerVoice)
			var last atomic.Int32
			w.lose(func(_, to netAddrPort, raw []byte) bool {
				if to.String() == callerVoice && isRTP(raw) {
					last.Store(int32(binary.BigEndian.Uint16(raw[2:])))
				}
				return false
			})
			conn, err := w.net.listen(netipAddr("10.2.0.2:40000"))
			w.check(err)
			defer conn.Close()
			n := 0
			send := func(packets int) int16 {
				for range packets {
					n++
					header := binary.BigEndian.AppendUint32([]byte{0x80, 8, byte(n >> 8), byte(n)}, uint32(160*n))
					_, err := conn.WriteTo(append(header, make([]byte, 4+160)...), udpAddr(w.relayAt(w.two.offered(), 0)))
					w.check(err)
					pause(tc.every)
				}
				return int16(last.Load())
			}
			before := send(1000)
			if tc.planned {
				w.node.control.Flush(w.node.control.listener(netipAddr(nodeAddr).Addr()))
				settle()
			}
			w.restart(0)
			if step := send(1) - before; step <= 0 || step > tc.maxStep {
				t.Errorf("the numbers step from %d by %d, want 1 to %d", before, step, tc.maxStep)
			}
		})
	}
}
