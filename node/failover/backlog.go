package failover

import (
	"context"
	"errors"
	"net/netip"
	"time"

	"tandem/cluster/wire"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/node/failover/listener"
	"tandem/sip"
)

// rpcMessages is the RPC with which the former owner of a service address passes received SIP messages to the owner.
const rpcMessages = "address.messages"

// passTime is the timeout of rpcMessages. If a batch arrives twice, its messages are treated as retransmissions.
const passTime = time.Second

var errNotOpen = errors.New("the service address is not open yet")

// messages is the request of rpcMessages.
type messages struct {
	ip    string
	sent  core.Time
	batch []listener.Waiting
}

func (m *messages) fields(c *wire.Codec) {
	core.WireName(c, &m.ip)
	wire.Int(c, &m.sent)
	wire.Slice(c, &m.batch, listener.MaxBacklog, func(c *wire.Codec, w *listener.Waiting) {
		source, age := core.Addr{IP: w.Source.Addr.Addr().As16(), Port: w.Source.Addr.Port()}, time.Since(w.Since)
		source.Fields(c)
		wire.Enum(c, &w.Source.Transport, sip.H323)
		wire.Uint(c, &w.Conn)
		wire.Int(c, &age)
		c.Borrow(&w.Raw, sip.MaxMessage)
		if c.Decoding() {
			w.Source.Addr, w.Since = netip.AddrPortFrom(netip.AddrFrom16(source.IP).Unmap(), source.Port), time.Now().Add(-age)
		}
	})
}

// RunBacklog delivers the SIP messages that arrive while their service address moves, until ctx is done.
func (f *Agent) RunBacklog(ctx context.Context) error {
	f.listeners.RunBacklog(ctx, f.passMessages)
	return nil
}

// passMessages implements [listener.Pass]. A node whose disk hangs cannot learn who owns the address, so it tries all nodes.
func (f *Agent) passMessages(ctx context.Context, ip netip.Addr, batch []listener.Waiting) error {
	var candidates []core.NodeID
	f.cfg.State.View(func(s *fsm.State) {
		if a, _ := s.Members.Address(ip.String()); f.cluster.DiskStalled() > diskPoll {
			candidates = s.Members.Targets(f.id)
		} else if a.Owner != "" && a.Owner != f.id {
			candidates = append(candidates, a.Owner)
		}
	})
	for _, id := range candidates {
		c := wire.Encoder(nil)
		(&messages{ip.String(), f.cfg.State.LogTime(), batch}).fields(c)
		if _, err := f.ask(ctx, passTime, id, rpcMessages, c.Buffer()); err == nil {
			return nil
		}
	}
	return errNotOpen
}

// receiveMessages handles rpcMessages.
func (f *Agent) receiveMessages(_ context.Context, _ string, req []byte) ([]byte, error) {
	var m messages
	c := wire.Decoder(req)
	m.fields(c)
	if err := c.Finish(); err != nil {
		return nil, err
	}
	// A batch can wait in the socket of a frozen process. Its sender has then delivered it elsewhere, and its calls may
	// have been rejected long ago.
	if f.cfg.State.LogTime().Sub(m.sent) > passTime {
		return nil, context.DeadlineExceeded
	}
	if ip, _ := netip.ParseAddr(m.ip); !f.listeners.Receive(ip, m.batch) { // an invalid address has no listener
		return nil, errNotOpen
	}
	return nil, nil
}
