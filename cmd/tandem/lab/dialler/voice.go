package dialler

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"net/netip"
	"slices"
	"time"
	"unsafe"

	"github.com/pion/rtp"
	"github.com/pion/srtp/v3"
	"golang.org/x/sys/unix"
)

// Path holds the IPv4 addresses to which the caller and the callee of one call send their RTP.
type Path struct{ Caller, Callee netip.AddrPort }

// Voice sends and receives the RTP of many calls through one socket for all callers and one socket for all callees.
// Only one goroutine may use it.
type Voice struct {
	sockets []int         // the callers' socket and the callees' socket
	frame   uint32        // number of packets that each stream has sent
	srtp    *srtp.Context // encrypts what the callers send; nil without SRTP

	headers [voiceBatch]message
	vectors [voiceBatch]unix.Iovec
	names   [voiceBatch]unix.RawSockaddrInet4
	packets [voiceBatch][packetSize + srtpTag]byte
}

// message is struct mmsghdr of sendmmsg(2).
type message struct {
	header unix.Msghdr
	length uint32
}

// VoiceReport holds the statistics of all streams. A call has two streams.
type VoiceReport struct {
	Sent, Received int
	Encrypted      int       // packets that the callers received with an SRTP tag; they are not part of Received or Silences
	Silences       []Silence // the longest silence of each stream; streams 2n and 2n+1 belong to path n
}

// Silence is a period in which a stream received no packet.
type Silence struct{ From, To time.Time }

func (s *Silence) keepLonger(from, to time.Time) {
	if to.Sub(from) > s.To.Sub(s.From) {
		*s = Silence{from, to}
	}
}

const (
	frameTime  = 20 * time.Millisecond
	slots      = 10 // the streams are spread over this many moments of each frame
	voiceBatch = 64
	rtpHeader  = 12
	samples    = 160
	packetSize = rtpHeader + samples
	srtpTag    = 10
)

// OpenVoice opens the RTP sockets that [SDP] describes. The sockets are not registered with Go's network poller, so an
// arriving packet does not wake a thread.
func (c Config) OpenVoice() (_ *Voice, err error) {
	v := &Voice{}
	if c.SRTP {
		if v.srtp, err = srtp.CreateContext([]byte(srtpKey[:16]), []byte(srtpKey[16:]), srtp.ProtectionProfileAes128CmHmacSha1_80); err != nil {
			return nil, err
		}
	}
	for _, ip := range []netip.Addr{c.Customer, c.Carrier} {
		err := c.at(ip, func() error {
			fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
			if err != nil {
				return err
			}
			v.sockets = append(v.sockets, fd)
			return errors.Join(unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUF, socketBuffer),
				unix.Bind(fd, &unix.SockaddrInet4{Addr: ip.As4(), Port: voicePort}))
		})
		if err != nil {
			return nil, errors.Join(fmt.Errorf("open the voice socket on %s: %w", ip, err), v.Close())
		}
	}
	for i := range v.headers {
		v.vectors[i].Base = &v.packets[i][0]
		h := &v.headers[i].header
		h.Namelen, h.Iov = unix.SizeofSockaddrInet4, &v.vectors[i]
		h.SetIovlen(1)
	}
	return v, nil
}

// Close closes the sockets.
func (v *Voice) Close() (err error) {
	for _, fd := range v.sockets {
		err = errors.Join(err, unix.Close(fd))
	}
	v.sockets = nil
	return err
}

// Play sends 50 packets per second in each direction of each path until ctx ends. It skips invalid paths, whose
// streams then count as silent.
func (v *Voice) Play(ctx context.Context, paths []Path) (r VoiceReport) {
	heard := slices.Repeat([]time.Time{time.Now()}, 2*len(paths))
	r.Silences = make([]Silence, len(heard))
	pace(ctx, slots/frameTime.Seconds(), math.MaxInt, func(tick int) {
		if tick%slots == 0 {
			v.frame++
		}
		for side := range v.sockets {
			v.receive(side, heard, &r)
		}
		for side := range v.sockets {
			r.Sent += v.send(side, paths, tick%slots)
		}
	})
	for stream, last := range heard {
		r.Silences[stream].keepLonger(last, time.Now())
	}
	return r
}

// send sends one RTP packet for each call in the given time slot, and returns the number of packets sent. The argument
// side selects one of the call's two streams. Each payload begins with the number of its stream.
func (v *Voice) send(side int, paths []Path, slot int) (sent int) {
	var header rtp.Header
	size := packetSize
	if side == 0 && v.srtp != nil {
		size += srtpTag
	}
	for call := slot; call < len(paths); {
		n := 0
		for ; n < voiceBatch && call < len(paths); call += slots {
			to := [2]netip.AddrPort{paths[call].Caller, paths[call].Callee}[side]
			if !to.Addr().Is4() {
				continue
			}
			port := binary.NativeEndian.Uint16([]byte{byte(to.Port() >> 8), byte(to.Port())})
			v.names[n] = unix.RawSockaddrInet4{Family: unix.AF_INET, Addr: to.Addr().As4(), Port: port}
			p, stream := v.packets[n][:], uint32(2*call+side)
			p[0], p[1] = 0x80, 8 // version 2, A-law
			binary.BigEndian.PutUint16(p[2:], uint16(v.frame))
			binary.BigEndian.PutUint32(p[4:], v.frame*samples)
			binary.BigEndian.PutUint32(p[8:], stream+1)
			binary.BigEndian.PutUint32(p[rtpHeader:], stream)
			if size > packetSize {
				if _, err := v.srtp.EncryptRTP(p, p[:packetSize], &header); err != nil {
					continue // the packet counts as not sent
				}
			}
			n++
		}
		sent += v.transfer(unix.SYS_SENDMMSG, side, n, size)
	}
	return sent
}

// receive reads all packets that are waiting at one socket.
func (v *Voice) receive(side int, heard []time.Time, r *VoiceReport) {
	for n := voiceBatch; n == voiceBatch; {
		n = v.transfer(unix.SYS_RECVMMSG, side, voiceBatch, packetSize+srtpTag)
		now := time.Now()
		for i := range n {
			stream := int(binary.BigEndian.Uint32(v.packets[i][rtpHeader:]))
			switch length := v.headers[i].length; {
			case side == 0 && v.srtp != nil && length == packetSize+srtpTag:
				r.Encrypted++
			case length == packetSize && stream >= 0 && stream < len(heard):
				r.Received++
				r.Silences[stream].keepLonger(heard[stream], now)
				heard[stream] = now
			}
		}
	}
}

// transfer sends or receives at most n packets of at most the given size without waiting, and returns their number.
func (v *Voice) transfer(call uintptr, side, n, size int) int {
	for i := range n {
		v.vectors[i].SetLen(size)
		if v.headers[i].header.Name = nil; call == unix.SYS_SENDMMSG { // the kernel need not copy the source of a packet
			v.headers[i].header.Name = (*byte)(unsafe.Pointer(&v.names[i]))
		}
	}
	done, _, errno := unix.Syscall6(call, uintptr(v.sockets[side]), uintptr(unsafe.Pointer(&v.headers[0])), uintptr(n), unix.MSG_DONTWAIT, 0, 0)
	if errno != 0 {
		return 0
	}
	return int(done)
}
