package address

import (
	"bytes"
	"context"
	"iter"
	"net"
	"net/netip"
	"time"
)

// maxFrame is the number of bytes read from each frame. A frame that claims an address fits completely; other frames
// may be truncated.
const maxFrame = 256

// watch is a packet socket on a network interface. It sends Ethernet frames, and receives the frames with which other
// hosts announce that they own an IP address.
type watch struct {
	file  FrameConn
	hears func(net.HardwareAddr, bool) bool // see Config.Hears
	mac   net.HardwareAddr
	buf   [maxFrame]byte
}

// openWatch opens a packet socket on the named interface. It needs CAP_NET_RAW.
func openWatch(k Kernel, name string) (*watch, error) {
	file, mac, err := k.Listen(name)
	if err != nil {
		return nil, err
	}
	return &watch{file: file, mac: mac}, nil
}

func (w *watch) send(frame []byte) error {
	_, err := w.file.Write(frame)
	return err
}

// claimed waits for another host on the LAN to announce that it has the given IP address, and returns that host's MAC
// address. It returns nil if the timeout elapses or ctx ends first.
func (w *watch) claimed(ctx context.Context, ip netip.Addr, d time.Duration) net.HardwareAddr {
	mac, _ := w.await(ctx, ip, d)
	return mac
}

// await listens for up to d for another host to announce that it has the address ip. It also listens for address probes
// that signal one of the given intents (takeover or standby). It returns the other host's MAC address and the intent of
// the probe. The intent is zero for an announcement.
func (w *watch) await(ctx context.Context, ip netip.Addr, d time.Duration, intents ...intent) (net.HardwareAddr, intent) {
	for frame := range w.frames(ctx, d) {
		whose, mac, ok := claim(frame)
		if ok && whose == ip && !bytes.Equal(mac, w.mac) {
			return bytes.Clone(mac), intent{}
		}
		for _, why := range intents {
			if mac := probedBy(frame, ip, why); mac != nil && !bytes.Equal(mac, w.mac) {
				return bytes.Clone(mac), why
			}
		}
	}
	return nil, intent{}
}

// frames yields the frames that arrive until d has elapsed or ctx ends. Each frame overwrites the one before it.
func (w *watch) frames(ctx context.Context, d time.Duration) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		stop := context.AfterFunc(ctx, func() { w.file.SetReadDeadline(time.Unix(1, 0)) })
		defer stop()
		deadline := time.Now().Add(d)
		for usable := w.file.SetReadDeadline(deadline) == nil; usable && ctx.Err() == nil; {
			n, err := w.file.Read(w.buf[:])
			if err != nil {
				break
			}
			unheard := w.hears != nil && n >= etherSize && !w.hears(w.buf[6:12], bytes.Equal(w.buf[:6], w.mac))
			if !unheard && !yield(w.buf[:n]) {
				return
			}
		}
		select { // a socket that fails at once must not turn the caller's loop into a busy loop
		case <-ctx.Done():
		case <-time.After(time.Until(deadline)):
		}
	}
}

func (w *watch) close() { w.file.Close() }
