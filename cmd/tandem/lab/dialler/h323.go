package dialler

import (
	"context"
	"errors"
	"net"
	"net/netip"

	"tandem/sip/h323"
)

// newAdapter creates the interworking function through which a party speaks H.323.
func (p *party) newAdapter() (err error) {
	p.adapter, err = h323.New(h323.Config{Local: netip.AddrPortFrom(p.ip, h323.Port), Network: tcpNetwork{p.ip}, Fixed: true})
	return err
}

// serveH323 opens the party's H.323 port, and serves its calls until ctx ends.
func (p *party) serveH323(ctx context.Context) error {
	port, err := net.ListenTCP("tcp", net.TCPAddrFromAddrPort(netip.AddrPortFrom(p.ip, h323.Port)))
	if err != nil {
		return err
	}
	p.running.Go(func() { p.adapter.Serve(port) })
	p.running.Go(func() { p.fail(errors.Join(p.adapter.Run(ctx, p.endpoint), port.Close())) })
	return nil
}

// tcpNetwork opens ordinary TCP connections from one IP address. It implements [h323.Network].
type tcpNetwork struct{ ip netip.Addr }

// Dial implements h323.Network.
func (n tcpNetwork) Dial(ctx context.Context, _ uint16, to netip.AddrPort) (net.Conn, error) {
	d := net.Dialer{LocalAddr: &net.TCPAddr{IP: n.ip.AsSlice()}}
	return d.DialContext(ctx, "tcp", to.String())
}

// Listen implements h323.Network.
func (n tcpNetwork) Listen() (net.Listener, error) {
	return net.Listen("tcp", netip.AddrPortFrom(n.ip, 0).String())
}

// Restore implements h323.Network. It always fails, because the parties never fail over.
func (tcpNetwork) Restore([]byte) (net.Conn, error) { return nil, errors.ErrUnsupported }
