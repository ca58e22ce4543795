package load

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"tandem/media"
	"tandem/media/codec"
	"tandem/media/sdp"
)

// The media directions of an SDP.
const (
	sendRecv = "sendrecv"
	sendOnly = "sendonly"
	recvOnly = "recvonly"
	inactive = "inactive"
)

// stream is the audio of one call, on a socket of its own. A nil stream stands for a call without RTP.
type stream struct {
	conn    net.PacketConn
	voice   *media.Stream
	once    sync.Once // starts the stream, or keeps it from starting after stop
	cancel  context.CancelFunc
	running sync.WaitGroup
}

// openStream opens the socket of a call. The stream is silent until start is called.
func openStream(listen Listen, ip netip.Addr, ssrc uint32) (*stream, error) {
	conn, err := listen(netip.AddrPortFrom(ip, 0))
	if err != nil {
		return nil, err
	}
	return &stream{conn: conn, voice: media.NewStream(media.StreamConfig{Conn: conn, SSRC: ssrc})}, nil
}

func (s *stream) port() uint16 {
	addr, err := netip.ParseAddrPort(s.conn.LocalAddr().String())
	if err != nil {
		return 0
	}
	return addr.Port()
}

// start sends audio to the address in the peer's SDP. Calling it again redirects the audio.
func (s *stream) start(body []byte) error {
	if s == nil {
		return nil
	}
	d, err := sdp.Parse(body)
	if err != nil {
		return err
	}
	audio, err := d.Audio()
	if err != nil {
		return err
	}
	s.voice.SetRemote(audio.RTP)
	s.once.Do(func() {
		ctx, cancel := context.WithCancel(context.Background())
		s.cancel = cancel
		s.running.Go(func() { s.voice.Run(ctx) }) // a socket error shows as missing audio in the report
	})
	return nil
}

// stop ends the audio and returns its statistics.
func (s *stream) stop() media.StreamReport {
	if s == nil {
		return media.StreamReport{}
	}
	s.once.Do(func() { s.cancel = func() {} })
	s.cancel()
	s.running.Wait()
	s.conn.Close()
	return s.voice.Report()
}

// describe returns the next SDP of a call, with one G.711 stream. Each SDP of a call has a higher version than
// the one before (RFC 3264 section 8). A call without RTP names a port where nothing listens.
func (p *phone) describe(l *leg, direction string) []byte {
	ip, port, family := p.addr.Addr(), p.addr.Port()+2, "IP4"
	if l.voice != nil {
		port = l.voice.port()
	}
	if ip.Is6() {
		family = "IP6"
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	l.version++
	id := codec.PCMA
	if l.muLaw {
		id = codec.PCMU
	}
	return fmt.Appendf(nil, "v=0\r\no=- 1 %[4]d IN %[1]s %[2]s\r\ns=-\r\nc=IN %[1]s %[2]s\r\nt=0 0\r\n"+
		"m=audio %[3]d RTP/AVP %[6]d\r\na=rtpmap:%[6]d %[7]s/8000\r\na=ptime:20\r\na=%[5]s\r\n",
		family, ip, port, l.version, direction, id.Payload(), id)
}

// answerOffer sends the audio of a call to the address in an SDP offer, and returns the SDP answer. If the offer is
// empty, it returns our own offer instead. The codec is A-law, unless the offer lists µ-law but not A-law. An offer of
// audio without G.711 is an error.
func (p *phone) answerOffer(l *leg, offer []byte) ([]byte, error) {
	if lacksG711(offer) {
		return nil, errors.New("the offer has no G.711")
	}
	if bytes.Contains(offer, []byte(" PCMU/")) && !bytes.Contains(offer, []byte(" PCMA/")) {
		p.mu.Lock()
		l.muLaw = true
		p.mu.Unlock()
		if l.voice != nil {
			l.voice.voice.UseMuLaw()
		}
	}
	if len(offer) > 0 {
		if err := l.voice.start(offer); err != nil {
			return nil, err
		}
	}
	return p.describe(l, mirror(offer)), nil
}

// lacksG711 reports whether an offer has audio, but neither of the payload types 0 and 8 (RFC 3551 section 6).
func lacksG711(offer []byte) bool {
	_, rest, hasAudio := strings.Cut(string(offer), "m=audio ")
	line, _, _ := strings.Cut(rest, "\n")
	_, formats, _ := strings.Cut(line, " ") // after the port
	return hasAudio && !slices.ContainsFunc(strings.Fields(formats), func(f string) bool { return f == "0" || f == "8" })
}

// mirror returns the direction that answers an offer (RFC 3264 section 6.1).
func mirror(offer []byte) string {
	switch {
	case bytes.Contains(offer, []byte("a="+sendOnly)):
		return recvOnly
	case bytes.Contains(offer, []byte("a="+recvOnly)):
		return sendOnly
	case bytes.Contains(offer, []byte("a="+inactive)):
		return inactive
	}
	return sendRecv
}
