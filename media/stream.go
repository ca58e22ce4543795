package media

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"sync"
	"time"

	"tandem/media/codec"

	"github.com/pion/rtp"
)

// A Stream sends G.711 A-law (RFC 3551 section 4.5.14) in packets of 20 ms.
const (
	streamPtime   = 20 * time.Millisecond
	streamSamples = 160
	streamPayload = 8
	// maxCatchUp is the maximum number of RTP packets that a stream sends in one burst when it has fallen behind
	// schedule. Older packets are skipped, as a real phone would skip them.
	maxCatchUp = 5
)

// StreamConfig describes an RTP end point.
type StreamConfig struct {
	Conn   net.PacketConn // stays open after Run if it supports read deadlines
	Remote netip.AddrPort // where to send; if zero, nothing is sent until SetRemote
	SSRC   uint32
}

// Stream is a minimal RTP endpoint for load tests. It sends a G.711 A-law tone, one packet every 20 ms, and counts the
// packets that it receives.
type Stream struct {
	conn net.PacketConn
	ssrc uint32

	mu       sync.Mutex // guards the fields below; never held during I/O
	remote   netip.AddrPort
	muLaw    bool
	report   StreamReport
	gap      time.Duration // longest gap since the last TakeGap
	ssrcSeen uint32
	first    uint16 // first sequence number since the peer's sequence last restarted
	highest  uint16
	cycles   uint64
	run      uint64 // packets received since the sequence last restarted
	before   uint64 // packets lost before the sequence last restarted
}

// StreamReport counts one stream's packets.
type StreamReport struct {
	Sent       uint64
	Received   uint64
	Lost       uint64        // packets that never arrived
	Late       uint64        // packets that arrived out of order or twice
	LongestGap time.Duration // longest time between two received packets
	Resumed    time.Time     // when the longest gap ended
	First      time.Time     // when the first packet arrived
	Last       time.Time     // when the newest packet arrived
}

// NewStream returns a stream that does nothing until Run.
func NewStream(cfg StreamConfig) *Stream {
	return &Stream{conn: cfg.Conn, ssrc: cfg.SSRC, remote: cfg.Remote}
}

// SetRemote changes where packets go; a zero address pauses sending.
func (s *Stream) SetRemote(addr netip.AddrPort) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.remote = addr
}

// UseMuLaw changes the stream's codec from A-law to µ-law.
func (s *Stream) UseMuLaw() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.muLaw = true
}

// TakeGap returns the longest time without a packet since the previous call of TakeGap. The time since the latest
// packet counts as a gap too. TakeGap returns false until the first packet has arrived.
func (s *Stream) TakeGap() (time.Duration, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.report.Received == 0 {
		return 0, false
	}
	gap := max(s.gap, time.Since(s.report.Last))
	s.gap = 0
	return gap, true
}

// Report returns the statistics so far.
func (s *Stream) Report() StreamReport {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.report
	r.Lost = s.before + s.lost()
	return r
}

// Run sends and receives until ctx is done, and then returns nil. It may be called only once. The caller must not
// change the conn's read deadline while it runs.
func (s *Stream) Run(ctx context.Context) error {
	received := make(chan error, 1)
	go func() { received <- s.receive() }()
	sendErr := s.send(ctx)
	// A deadline in the past ends the receiver's blocking read. A conn without deadlines has to be closed instead.
	if err := s.conn.SetReadDeadline(time.Unix(1, 0)); err != nil {
		sendErr = errors.Join(sendErr, fmt.Errorf("end receiver: %w", err), s.conn.Close())
	}
	return errors.Join(sendErr, <-received)
}

// send sends a packet every 20 ms. A send error counts as packet loss, because the far end may be in a node failover.
func (s *Stream) send(ctx context.Context) error {
	packet := rtp.Packet{
		Header:  rtp.Header{Version: rtpVersion, PayloadType: streamPayload, SSRC: s.ssrc, Marker: true},
		Payload: tone(),
	}
	b := make([]byte, packet.MarshalSize())
	next := time.Now().Add(streamPtime)
	ticker := time.NewTicker(streamPtime)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case now := <-ticker.C:
			if late := now.Sub(next); late > maxCatchUp*streamPtime {
				next = now.Add(-maxCatchUp * streamPtime)
			}
			for ; !next.After(now); next = next.Add(streamPtime) {
				if err := s.sendOne(&packet, b); err != nil {
					return err
				}
			}
		}
	}
}

// sendOne sends a packet if a remote address is set, and prepares the next packet.
func (s *Stream) sendOne(packet *rtp.Packet, b []byte) error {
	s.mu.Lock()
	remote, muLaw := s.remote, s.muLaw
	s.mu.Unlock()
	if !remote.IsValid() {
		return nil
	}
	if muLaw && packet.PayloadType == streamPayload {
		packet.PayloadType = codec.PCMU.Payload()
		for i, code := range packet.Payload {
			packet.Payload[i] = codec.MuLaw(codec.FromALaw(code))
		}
	}
	n, err := packet.MarshalTo(b)
	if err != nil {
		return fmt.Errorf("marshal rtp: %w", err)
	}
	_, err = s.conn.WriteTo(b[:n], net.UDPAddrFromAddrPort(remote))
	if errors.Is(err, net.ErrClosed) {
		return fmt.Errorf("send rtp: %w", err)
	}
	if err == nil {
		s.mu.Lock()
		s.report.Sent++
		s.mu.Unlock()
	}
	packet.SequenceNumber++
	packet.Timestamp += streamSamples
	packet.Marker = false
	return nil
}

// receive reads and counts incoming RTP packets until the read deadline of the socket passes.
func (s *Stream) receive() error {
	b := make([]byte, maxPacket)
	var packet rtp.Packet
	failures := 0
	for {
		n, _, err := s.conn.ReadFrom(b)
		switch {
		case errors.Is(err, os.ErrDeadlineExceeded):
			return nil
		case err != nil:
			if failures++; failures == maxReadErrors || errors.Is(err, net.ErrClosed) {
				return fmt.Errorf("receive rtp: %w", err)
			}
			continue
		}
		failures = 0
		if !isRTCP(b[:n]) && parseRTP(&packet, b[:n]) {
			s.count(&packet.Header, time.Now())
		}
	}
}

// count records a received packet.
func (s *Stream) count(h *rtp.Header, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := &s.report
	if r.Received > 0 {
		if gap := now.Sub(r.Last); gap > r.LongestGap {
			r.LongestGap, r.Resumed = gap, now
		}
		s.gap = max(s.gap, now.Sub(r.Last))
	} else {
		r.First = now
	}
	r.Last = now
	r.Received++
	step := h.SequenceNumber - s.highest
	switch {
	case s.run == 0 || h.SSRC != s.ssrcSeen:
		s.before += s.lost()
		s.ssrcSeen, s.first, s.highest, s.cycles, s.run = h.SSRC, h.SequenceNumber, h.SequenceNumber, 0, 0
	case step == 0 || step >= 1<<15:
		r.Late++
	default:
		if h.SequenceNumber < s.highest {
			s.cycles += 1 << 16
		}
		s.highest = h.SequenceNumber
	}
	s.run++
}

// lost returns the number of packets missing since the sequence last restarted.
func (s *Stream) lost() uint64 {
	if s.run == 0 {
		return 0
	}
	expected := s.cycles + uint64(s.highest) - uint64(s.first) + 1
	return expected - min(expected, s.run)
}

// tone returns 20 ms of a 400 Hz sine wave in A-law. One period is 20 samples, so all packets are identical and join
// without a click.
func tone() []byte {
	// One quarter of a sine period, with an amplitude of 8,000 out of 32,767.
	quarter := [6]int{0, 2472, 4702, 6472, 7608, 8000}
	b := make([]byte, streamSamples)
	for i := range b {
		phase := i % 20
		sample := quarter[min(phase%10, 10-phase%10)]
		if phase >= 10 {
			sample = -sample
		}
		b[i] = codec.ALaw(sample)
	}
	return b
}
