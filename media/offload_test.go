//go:build e2e

package media

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"maps"
	"math/rand/v2"
	"net/netip"
	"os/exec"
	"reflect"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pion/rtp"

	"tandem/media/codec"
	"tandem/media/kernel"
	"tandem/media/record"
	"tandem/media/sdp"
)

// TestKernelSuite runs the other tests of the package. With the tag e2e, every datagram on their simulated network
// passes through the eBPF program first.
func TestKernelSuite(t *testing.T) {
	skip := "^(TestKernel|Fuzz)|EveryPair|PacketTimes|Speech|SRTPTakeover|Epoll" // slow tests that never use the kernel
	if out, err := exec.Command("/proc/self/exe", "-test.short", "-test.skip", skip).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}

// useKernel puts the eBPF program on the world's network.
func (w *world) useKernel(cfg *Config) (stop func()) {
	k, err := kernel.Simulate(0)
	if err != nil {
		w.Fatalf("%+v", err)
	}
	cfg.Kernel = k
	w.net.filter = func(d *datagram, to *netip.AddrPort) {
		frame := frameOf(d.from, *to, d.data)
		if forwarded, err := k.Receive(frame); err != nil {
			w.Error(err)
		} else if forwarded {
			ip, be := frame[14:], binary.BigEndian
			d.from = netip.AddrPortFrom(netip.AddrFrom4([4]byte(ip[12:])), be.Uint16(ip[20:]))
			*to, d.data = netip.AddrPortFrom(netip.AddrFrom4([4]byte(ip[16:])), be.Uint16(ip[22:])), ip[28:]
			if checksum(ip[:20]) != 0 || udpChecksum(ip) != 0 {
				w.Errorf("wrong checksum in %x", ip)
			}
		}
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { _ = k.Run(ctx, func() time.Duration { return time.Second - time.Duration(w.unleased.Load()) }) })
	return func() {
		cancel()
		running.Wait()
		if n := k.Sessions(); n != 0 {
			w.Errorf("%d sessions are left in the kernel", n)
		}
		if err := k.Close(); err != nil {
			w.Error(err)
		}
	}
}

// frameOf puts an IPv4 datagram into an Ethernet frame.
func frameOf(from, to netip.AddrPort, payload []byte) []byte {
	be, frame := binary.BigEndian, append(make([]byte, 42), payload...)
	ip := frame[14:]
	frame[12], ip[0], ip[8], ip[9] = 8, 0x45, 9, 17
	be.PutUint16(ip[2:], uint16(len(ip)))
	copy(ip[12:16], from.Addr().AsSlice())
	copy(ip[16:20], to.Addr().AsSlice())
	be.PutUint16(ip[10:], checksum(ip[:20]))
	be.PutUint16(ip[20:], from.Port())
	be.PutUint16(ip[22:], to.Port())
	be.PutUint16(ip[24:], uint16(len(ip)-20))
	be.PutUint16(ip[26:], cmp.Or(udpChecksum(ip), 0xffff))
	return frame
}

func udpChecksum(ip []byte) uint16 {
	return checksum(append([]byte{0, 17, ip[24], ip[25]}, ip[12:]...))
}

// checksum returns the Internet checksum (RFC 1071), which is zero for data that includes its correct checksum.
func checksum(b []byte) uint16 {
	sum := 0
	for i, octet := range b {
		sum += int(octet) << (8 - i%2*8)
	}
	for sum > 0xffff {
		sum = sum>>16 + sum&0xffff
	}
	return ^uint16(sum)
}

// inKernel sends n packets from a side, and returns how many of them the kernel has forwarded.
func (w *world) inKernel(s *Session, side Side, from *peer, n int) int {
	before := w.relay.Totals().KernelPackets
	from.rtp(s.Local(side).Port(), n)
	return int(w.relay.Totals().KernelPackets - before)
}

// A stream enters the kernel when both sources are locked, leaves it for each feature that needs user space, and returns.
func TestKernelMovesStreams(t *testing.T) {
	features := map[string]func(w *world, s *Session) (end func()){
		"recording": func(w *world, s *Session) func() {
			tap := record.NewTap(time.Now())
			s.Tap(tap)
			return tap.Close
		},
		"transcoding": func(w *world, s *Session) func() {
			w.agree(s, codec.PCMA, codec.PCMU)
			return func() { w.agree(s, codec.PCMA, codec.PCMA); time.Sleep(time.Second) }
		},
		"playback": func(w *world, s *Session) func() {
			w.agree(s, codec.PCMA, codec.PCMA)
			s.Play(B, Playback{Sound: Tone(), Start: time.Now(), End: time.Now().Add(time.Hour)})
			return func() { s.Play(B, Playback{}) }
		},
		"inserted digit": func(w *world, s *Session) func() {
			s.SetTones(B, Tones{Payload: 101})
			if err := s.SendDigit(B, Digit{Key: '1'}); err != nil {
				w.Fatal(err)
			}
			return func() { time.Sleep(time.Second) }
		},
		"bridge": func(w *world, s *Session) func() {
			s.Vacate(B)
			return nil
		},
		"srtp": func(w *world, s *Session) func() {
			secured := at(carrier + ":5000")
			secured.Crypto.Suite = sdp.SuiteNone + 1
			w.setRemote(s, B, secured)
			return func() { w.setRemote(s, B, at(carrier+":5000")) }
		},
		"hold": func(w *world, s *Session) func() {
			w.setRemote(s, B, at("0.0.0.0:5000"))
			return func() { w.setRemote(s, B, at(carrier+":5000")) }
		},
		"end of the money": func(w *world, s *Session) func() {
			s.LimitKernel(time.Now().Add(time.Second))
			time.Sleep(time.Second)
			return func() { s.LimitKernel(time.Now().Add(time.Hour)) }
		},
		"lost lease": func(w *world, s *Session) func() {
			w.unleased.Store(int64(time.Hour))
			time.Sleep(time.Second)
			return func() { w.unleased.Store(0); time.Sleep(time.Second) }
		},
		"hand-over": func(w *world, s *Session) func() {
			w.relay.LeaveKernel()
			return nil
		},
	}
	for name, begin := range features {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(w *world) {
				s, a, b := w.call()
				if n := w.inKernel(s, A, a, 10) + w.inKernel(s, B, b, learnPackets); n != 0 {
					t.Errorf("%d packets in the kernel before both sources were locked", n)
				}
				if n := w.inKernel(s, A, a, 10) + w.inKernel(s, B, b, 10); n != 20 {
					t.Errorf("%d of 20 packets in the kernel", n)
				}
				end := begin(w, s)
				if n := w.inKernel(s, A, a, 10); n != 0 {
					t.Errorf("%d packets in the kernel", n)
				}
				if end == nil {
					return
				}
				end()
				a.rtp(s.Local(A).Port(), maxStep+10)
				b.got()
				if n, got := w.inKernel(s, A, a, 10), b.got(); n != 10 || got != 10 {
					t.Errorf("afterwards, %d of 10 packets were in the kernel and %d arrived", n, got)
				}
			})
		})
	}
}

func TestKernelFollowsANewSignallingAddress(t *testing.T) {
	inBubble(t, func(w *world) {
		behindNAT := func(ip string) Remote {
			return Remote{RTP: netip.MustParseAddrPort("192.0.0.4:4000"), Signalling: netip.MustParseAddr(ip)}
		}
		s, old, moved, far := w.open(SessionConfig{}), w.peer(phone+":61000"), w.peer(rogue+":62000"), w.peer(carrier+":5000")
		w.setRemote(s, A, behindNAT(phone))
		w.setRemote(s, B, at(carrier+":5000"))
		old.rtp(s.Local(A).Port(), 10)
		far.rtp(s.Local(B).Port(), learnPackets)
		for range 3 {
			time.Sleep(relearnAfter / 2)
			if n := w.inKernel(s, A, old, 10) + w.inKernel(s, B, far, 10); n != 20 {
				t.Fatalf("%d of 20 packets in the kernel", n)
			}
		}
		if moved.rtp(s.Local(A).Port(), 1); s.UnknownSource(A).IsValid() {
			t.Error("a side whose packets the kernel forwards counts as silent")
		}
		w.setRemote(s, A, behindNAT(rogue))
		old.got()
		far.got()
		if n := w.inKernel(s, A, old, 10) + w.inKernel(s, B, far, 10); n != 0 || old.got() != 0 || far.got() != 0 {
			t.Errorf("the old address still has the stream, with %d packets in the kernel", n)
		}
		moved.rtp(s.Local(A).Port(), maxStep+10)
		if n, got := w.inKernel(s, B, far, 10), moved.got(); n != 10 || got != 10 {
			t.Errorf("%d of 10 packets were in the kernel, and %d reached the new address", n, got)
		}
	})
}

// The kernel forwards the packet after a loss, but does not overtake a few packets that may be waiting in the socket. It
// does overtake a long backlog, and keeps the stream while user space works the backlog off.
func TestKernelOvertakesOnlyLongBacklogs(t *testing.T) {
	inBubble(t, func(w *world) {
		s, a, b := w.call()
		w.inKernel(s, B, b, 10)
		w.inKernel(s, A, a, 10)
		for _, step := range []struct {
			seq    uint16
			kernel int
		}{{10, 1}, {13, 1}, {15, 1}, {12, 0}, {18, 0}, {19, 1}, {21, 1}, {21, 0}, {50, 1}, {22, 0}, {51, 1}, {23, 0}, {52, 1}} {
			if a.seq = step.seq; w.inKernel(s, A, a, 1) != step.kernel {
				t.Errorf("packet %d took the wrong path", step.seq)
			}
		}
	})
}

// The kernel forwards packets with CSRCs, a header extension or padding, and counts their payload like user space.
func TestKernelForwardsOptionalParts(t *testing.T) {
	inBubble(t, func(w *world) {
		s, a, b := w.call()
		a.ssrc = 3
		w.inKernel(s, B, b, 10)
		w.inKernel(s, A, a, 10)
		octets := func() (n uint32) {
			s.locked(func() { n = s.legs[B].sender.octets })
			return n
		}
		for name, packet := range validPackets() {
			b.got()
			packets, before, want := w.relay.Totals().KernelPackets, octets(), uint32(160)
			if name == "everything" {
				want += 3
			}
			binary.BigEndian.PutUint16(packet[2:], a.seq)
			a.seq++
			if a.raw(s.Local(A).Port(), packet); w.relay.Totals().KernelPackets != packets+1 {
				t.Errorf("%s: not forwarded by the kernel", name)
			}
			if got := (<-b.conn.queue).data; !bytes.Equal(got, packet) || octets()-before != want {
				t.Errorf("%s: received %x, and counted %d octets", name, got, octets()-before)
			}
		}
	})
}

// Of a call with pauses, losses and RTCP, user space relays only the first packets and the RTCP.
func TestKernelKeepsAUsualCall(t *testing.T) {
	inBubble(t, func(w *world) {
		s, a, b := w.call()
		var lost, reports uint64
		for i := range 3000 {
			time.Sleep(streamPtime)
			synctest.Wait() // the relay's periodic work stops the kernel's streams for a moment
			for side, p := range []*peer{a, b} {
				port, packet := s.Local(Side(side)).Port(), rtpPacket(1, uint16(i), uint32(i)*160)
				switch {
				case i%70 == 69:
					lost++
					continue
				case i%100 == 99:
					packet[1] = noisePayload
				case i%100 == 0:
					packet[1] |= 0x80 // the marker bit
				case i%250 == 10:
					reports++
					p.raw(port, rtcpPacket(1))
				}
				p.raw(port, packet)
			}
		}
		if got := w.relay.Totals(); got.Packets-got.KernelPackets != 2*learnPackets+reports {
			t.Errorf("user space has relayed %d packets, of which %d were RTCP", got.Packets-got.KernelPackets, reports)
		}
		for _, f := range s.Stats().From {
			if f.Lost != lost/2 || f.MaxJitter != 0 || f.PayloadType != noisePayload {
				t.Errorf("%+v", f)
			}
		}
	})
}

// The kernel forwards no packet whose optional parts user space finds malformed.
func TestKernelChecksOptionalParts(t *testing.T) {
	inBubble(t, func(w *world) {
		s, a, b := w.call()
		a.ssrc = 3
		w.inKernel(s, B, b, 10)
		r, shapes := rand.New(rand.NewPCG(1, 0)), validPackets()
		var forwarded, malformed int
		for _, name := range slices.Sorted(maps.Keys(shapes)) {
			for range 500 {
				w.inKernel(s, A, a, 2)
				packet := bytes.Clone(shapes[name])
				packet = packet[:max(rtpHeader, len(packet)-140-r.IntN(30))]
				packet[0] ^= byte(r.IntN(2) * r.IntN(0x40))
				for i := rtpHeader; i < len(packet); i++ {
					if r.IntN(8) == 0 {
						packet[i] = byte(r.IntN(1 << r.IntN(9)))
					}
				}
				binary.BigEndian.PutUint16(packet[2:], a.seq)
				a.seq++
				before := w.relay.Totals().KernelPackets
				a.raw(s.Local(A).Port(), packet)
				switch inKernel, valid := w.relay.Totals().KernelPackets > before, parseRTP(new(rtp.Packet), packet); {
				case inKernel && !valid:
					t.Fatalf("the kernel has forwarded %x", packet)
				case inKernel:
					forwarded++
				case !valid:
					malformed++
				}
			}
		}
		if forwarded < 500 || malformed < 500 {
			t.Errorf("only %d packets were forwarded and %d were malformed", forwarded, malformed)
		}
	})
}

// The kernel and user space deliver the same packets and compute the same statistics, whatever arrives.
func TestKernelMatchesUserSpace(t *testing.T) {
	for seed := range uint64(4) {
		var heard [2][]datagram
		var stats [2]Stats
		for i := range heard {
			inBubble(t, func(w *world) {
				if i == 0 {
					w.relay.LeaveKernel()
				}
				heard[i], stats[i] = w.converse(rand.New(rand.NewPCG(seed, 0)))
				if got := w.relay.Totals(); i == 1 && got.KernelPackets < got.Packets/2 {
					t.Errorf("seed %d: only %d of %d packets were in the kernel", seed, got.KernelPackets, got.Packets)
				}
			})
		}
		if !reflect.DeepEqual(heard[0], heard[1]) {
			t.Errorf("seed %d: the kernel delivers other packets than user space", seed)
		}
		if stats[0] != stats[1] {
			t.Errorf("seed %d:\nuser space %+v\nkernel     %+v", seed, stats[0], stats[1])
		}
	}
}

// converse runs a call with jitter, loss, reordering, digits and strange packets. It returns what the parties receive.
func (w *world) converse(r *rand.Rand) (heard []datagram, stats Stats) {
	s, a, b := w.call()
	parties, unknown := [2]*peer{a, b}, w.peer(phone+":4002")
	a.seq = 65000
	s.SetTones(A, Tones{Payload: 101})
	s.SetTones(B, Tones{Payload: 96, Info: r.IntN(2) == 0})
	for range 3000 {
		time.Sleep(time.Duration(r.IntN(20e6)))
		side := Side(r.IntN(2))
		p, port := parties[side], s.Local(side).Port()
		packet := rtpPacket(p.ssrc, p.seq, uint32(p.seq)*160)[:rtpHeader+r.IntN(160)]
		switch p.seq++; r.IntN(300) {
		case 0:
			p.seq += uint16(r.IntN(40)) - 10
		case 1:
			p.seq += uint16(r.IntN(4000))
		case 2:
			p.ssrc++
		case 3:
			packet[r.IntN(rtpHeader)] = byte(r.Uint32())
		case 4:
			packet = eventPacket(p.seq-1, uint32(p.seq)*160, 1, r.IntN(2) == 0, 160)
		case 5:
			packet = rtcpPacket(p.ssrc)
		case 6:
			p = unknown
		case 7:
			s.Renumber(side, uint16(r.Uint32()))
		case 8:
			packet = append(packet, make([]byte, r.IntN(3000))...)
		case 9:
			if r.IntN(4) == 0 && s.SendDigit(A, Digit{Key: '5'}) != nil {
				w.Error("cannot send a digit")
			}
		case 10, 11, 12, 13, 14, 15:
			p.seq += uint16(r.IntN(3)) // loss
		case 16, 17, 18, 19, 20, 21:
			packet = slices.Insert(packet, rtpHeader, 0xbe, 0xde, 0, 1, 0x10, 1, 0, 0)
			packet[0] |= 0x10
		case 22, 23, 24, 25, 26, 27:
			packet[1] = noisePayload
		}
		p.raw(port, packet)
		for i, to := range parties {
			for len(to.conn.queue) > 0 {
				d := <-to.conn.queue
				if d.from != s.Local(Side(i)) {
					w.Errorf("packet to side %s from %s", Side(i), d.from)
				}
				heard = append(heard, datagram{data: bytes.Clone(d.data), from: to.addr()})
			}
		}
	}
	synctest.Wait()
	return heard, s.Stats()
}

// The kernel holds a limited number of sessions.
func TestKernelIsFull(t *testing.T) {
	k, err := kernel.Simulate(0)
	if err != nil {
		t.Fatal(err)
	}
	defer k.Close()
	router := k.NewRouter(netip.MustParseAddr(service))
	defer router.Close()
	peers := [2]netip.AddrPort{netip.MustParseAddrPort(phone + ":4000"), netip.MustParseAddrPort(carrier + ":5000")}
	var last *kernel.Session
	for i := range uint16(kernel.MaxSessions) {
		if last, err = router.Add([2]uint16{2 * i, 2*i + 1}, peers); err != nil {
			t.Fatal(i, err)
		}
	}
	if _, err := router.Add([2]uint16{60000, 60002}, peers); !errors.Is(err, kernel.ErrFull) {
		t.Errorf("one session too many: %v", err)
	}
	if err := router.Remove(last); err != nil {
		t.Error(err)
	}
	if _, err := router.Add([2]uint16{60000, 60002}, peers); err != nil {
		t.Errorf("after a session was removed: %v", err)
	}
}
