package cluster

import (
	"log/slog"
	"net"
	"testing"
)

// certifiedListener accepts any number of connections from the node n2.
type certifiedListener struct{ net.Listener }

func (certifiedListener) Accept() (net.Conn, error) {
	conn, _ := net.Pipe()
	return certifiedConn{conn}, nil
}

type certifiedConn struct{ net.Conn }

func (certifiedConn) Peer() string { return "n2" }

func TestRemovedNodeKeepsTheConnectionThatReportsItsRemoval(t *testing.T) {
	level := Full
	network := &memberNetwork{accessLevel: func(string) AccessLevel { return level }, accepted: map[*memberConn]bool{}}
	l := &memberListener{Listener: certifiedListener{}, memberNetwork: network, proto: ProtoRPC}
	for _, level = range []AccessLevel{Full, Removed} {
		if _, err := l.Accept(); err != nil {
			t.Fatal(err)
		}
	}
	c := &Cluster{memberNetwork: network, log: slog.New(slog.DiscardHandler)}
	c.DisconnectRemoved()
	if n := network.connsOf("n2"); n != 1 {
		t.Errorf("%d connections are open, want only the one from after the removal", n)
	}
}
