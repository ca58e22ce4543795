package cluster

import (
	"context"
	"log/slog"
	"net"
	"slices"
	"testing"

	"github.com/hashicorp/memberlist"
)

// certified is a connection to an authenticated peer.
type certified struct {
	net.Conn
	name string
}

func (c certified) Peer() string { return c.name }

// TestNobodySpeaksForAnother checks that any message in a node's name, including the report of its exit, is accepted
// only on a connection with that node's certificate.
func TestNobodySpeaksForAnother(t *testing.T) {
	r := newRPC(hello{node: "n3", cluster: "c", generation: 2}, nil, slog.New(slog.DiscardHandler))
	for _, c := range []struct {
		peer string
		says hello
		ok   bool
	}{
		{"n1", hello{"n1", "c", 2}, true},
		{"n1", hello{"n2", "c", 2}, false},
		{"n1", hello{"n1", "c", 1}, false},
		{"n1", hello{"n1", "d", 2}, false},
	} {
		from, err := r.admit(certified{name: c.peer}, encoded(c.says.code))
		if (err == nil) != c.ok || c.ok && from != c.peer {
			t.Errorf("certificate of %s, hello %+v: %q, %v", c.peer, c.says, from, err)
		}
	}
}

// directory is a fake network that defines which node's certificate is presented at each address.
type directory struct {
	Network
	at map[string]string
}

func (d directory) Dial(_ context.Context, addr string, _ Proto) (net.Conn, error) {
	conn, _ := net.Pipe()
	return certified{conn, d.at[addr]}, nil
}

// A removed node still has the gossip key, so it can announce a false address for any member.
func TestGossipAloneMovesNobody(t *testing.T) {
	c := &Cluster{
		gossip: &gossip{members: map[string]member{}, notify: func(Event) {}},
		memberNetwork: &memberNetwork{
			Network:     directory{at: map[string]string{"10.0.0.3:1": "n3", "10.0.0.4:1": "n2"}},
			accessLevel: func(string) AccessLevel { return Full },
		},
	}
	for i, want := range []string{"10.0.0.2:1", "10.0.0.2:1", "10.0.0.4:1"} {
		said := &memberlist.Node{Name: "n2", Addr: net.IPv4(10, 0, 0, byte(2+i)), Port: 1}
		c.gossip.NotifyUpdate(said)
		c.verifyGossipAddrs()
		if got, _ := c.addrOf("n2"); got != want {
			t.Errorf("gossip says %s: n2 is called at %s, want %s", said.Address(), got, want)
		}
	}
}

// backlog is a fake listener with one pending connection from each of several nodes.
type backlog struct {
	net.Listener
	peers []string
}

func (b *backlog) Accept() (net.Conn, error) {
	if len(b.peers) == 0 {
		return nil, net.ErrClosed
	}
	conn, _ := net.Pipe()
	next := certified{conn, b.peers[0]}
	b.peers = b.peers[1:]
	return next, nil
}

func TestRemovedNodeLeavesPlacesForMembers(t *testing.T) {
	d := &memberNetwork{accepted: map[*memberConn]bool{}, accessLevel: func(string) AccessLevel { return Removed }}
	l := &memberListener{Listener: &backlog{peers: slices.Repeat([]string{"n3"}, maxPeers)}, memberNetwork: d, proto: ProtoRPC}
	accepted := 0
	for _, err := l.Accept(); err == nil; _, err = l.Accept() {
		accepted++
	}
	if accepted != maxRemovedConns {
		t.Errorf("%d connections, want %d", accepted, maxRemovedConns)
	}
}
