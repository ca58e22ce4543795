package browsers

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"time"

	"github.com/pion/rtp"
)

const (
	frameTime = 20 * time.Millisecond
	slots     = 20 // the calls are spread over this many moments of each frame
	// checkFrames is the number of frames between two consent checks of a browser. It gives 2.5 s, which is twice as often
	// as RFC 7675 section 5.1 requires.
	checkFrames = 125
	lateTime    = 100 * time.Millisecond // how long the last packets may take
	rtpHeader   = 12
	samples     = 160
	maxLoss     = 0.005
)

// Report counts the traffic of all calls.
type Report struct {
	Sent             int    // voice packets from each side
	Heard            [2]int // voice packets that the browsers and the carrier have received with the other side's payload
	Checks, Consents int
}

// Packets returns the number of voice packets that the relay has delivered.
func (r Report) Packets() int { return r.Heard[browserSide] + r.Heard[carrierSide] }

// Verify returns an error if more than 0.5 % of the checks, or of the voice in either direction, were lost or damaged.
func (r Report) Verify() error {
	enough := func(got, sent int) bool { return sent > 0 && float64(got) >= (1-maxLoss)*float64(sent) && got <= sent }
	if enough(r.Heard[browserSide], r.Sent) && enough(r.Heard[carrierSide], r.Sent) && enough(r.Consents, r.Checks) {
		return nil
	}
	return fmt.Errorf("of %d packets from each side, the browsers got %d and the carrier got %d; %d of %d consent checks were answered",
		r.Sent, r.Heard[browserSide], r.Heard[carrierSide], r.Consents, r.Checks)
}

// Play sends 50 packets per second in each direction of each call, and the browsers' consent checks, for the given time.
func (c *Calls) Play(ctx context.Context, length time.Duration) (r Report, err error) {
	began := time.Now()
	for tick := 0; tick < slots*int(length/frameTime) && err == nil; tick++ {
		time.Sleep(time.Until(began.Add(time.Duration(tick) * frameTime / slots)))
		if tick%slots == 0 {
			c.frame++
		}
		c.receive(&r)
		err = ctx.Err()
		for n := tick % slots; n < len(c.calls) && err == nil; n += slots {
			err = c.send(c.calls[n], &r)
		}
	}
	time.Sleep(lateTime)
	c.receive(&r)
	return r, err
}

// packet returns the RTP packet that one side of a call sends in a frame. Its payload names the stream and the frame.
func (k *call) packet(b []byte, side int, frame uint32) []byte {
	stream := uint32(2*k.number + side + 1)
	b = binary.BigEndian.AppendUint16(append(b, 0x80, 8), uint16(frame)) // version 2, A-law
	b = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(b, frame*samples), stream)
	for range samples / 8 {
		b = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(b, frame), stream)
	}
	return b
}

// send sends one packet from each side of a call, and the browser's consent check if it is due.
func (c *Calls) send(k *call, r *Report) error {
	browser, carrier := &c.sockets[browserSide], &c.sockets[carrierSide]
	plain := k.packet(browser.buffer[:0], browserSide, c.frame)
	sealed, err := k.out.EncryptRTP(plain, plain, new(rtp.Header))
	if err != nil {
		return err
	}
	browser.send(sealed, k.relay[browserSide])
	carrier.send(k.packet(carrier.buffer[:0], carrierSide, c.frame), k.relay[carrierSide])
	if r.Sent++; (int(c.frame)+k.number)%checkFrames == 0 {
		browser.send(k.check(), k.relay[browserSide])
		r.Checks++
	}
	return nil
}

// receive counts the datagrams that have arrived intact.
func (c *Calls) receive(r *Report) {
	var want [rtpHeader + samples]byte
	var header rtp.Header
	for side := range c.sockets {
		for b, from := range c.sockets[side].waiting {
			k := c.byRelay[from]
			switch {
			case k == nil:
				continue
			case side == browserSide && b[0] < 4 && k.consents(b):
				r.Consents++
				continue
			case side == browserSide:
				b, _ = k.in.DecryptRTP(b, b, &header) // a packet that is not authentic yields nil
			}
			if len(b) == len(want) && bytes.Equal(b[rtpHeader:], k.packet(want[:0], 1-side, binary.BigEndian.Uint32(b[rtpHeader:]))[rtpHeader:]) {
				r.Heard[side]++
			}
		}
	}
}
