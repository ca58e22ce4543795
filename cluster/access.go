package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"time"
)

// AccessLevel is a node's level of rights in the cluster. It comes from the replicated state, because a certificate proves
// only the node's name.
type AccessLevel uint8

// The levels of rights that a node can have in the cluster, lowest first. Each level includes the rights of the lower
// levels.
const (
	Removed   AccessLevel = iota // removed; cannot return unless an operator admits it
	NotJoined                    // has not joined yet, and may only ask to join
	Witness                      // votes and stores the log
	Full
)

// ErrRemoved is returned for every request from a node that has been removed from the cluster.
var ErrRemoved = errors.New("this node was removed from the cluster")

// errAccessLevel is returned to a node that is not allowed to make the request that it sent.
var errAccessLevel = errors.New("this node is not allowed to make this request")

const (
	// maxRemovedConns limits the connections from a removed node. Such connections are accepted only to report the
	// removal, and must not use up the connection slots that the members need.
	maxRemovedConns = 4
	// findTimeout is the timeout of the handshake that checks a node's address.
	findTimeout = 2 * time.Second
)

// memberNetwork wraps a Network and blocks connections from and to nodes that were removed from the cluster.
type memberNetwork struct {
	Network
	accessLevel func(node string) AccessLevel
	log         *slog.Logger

	mu       sync.Mutex // guards the fields below
	accepted map[*memberConn]bool
}

// memberConn is an accepted connection from an authenticated node.
type memberConn struct {
	net.Conn
	peer          string
	removed       bool // the peer had already been removed when it connected
	memberNetwork *memberNetwork
}

// Peer returns the node name in the peer's certificate.
func (g *memberConn) Peer() string { return g.peer }

func (g *memberConn) Close() error {
	g.memberNetwork.mu.Lock()
	delete(g.memberNetwork.accepted, g)
	g.memberNetwork.mu.Unlock()
	return g.Conn.Close()
}

// peerOf returns the node name in the certificate of a connection's peer, if there is a certificate.
func peerOf(conn net.Conn) (name string, ok bool) {
	p, ok := conn.(interface{ Peer() string })
	if !ok {
		return "", false
	}
	return p.Peer(), true
}

// Dial implements Network. It checks the peer, because gossip may have given us the address of a removed node.
func (d *memberNetwork) Dial(ctx context.Context, addr string, proto Proto) (net.Conn, error) {
	conn, err := d.Network.Dial(ctx, addr, proto)
	if err != nil {
		return nil, err
	}
	if peer, ok := peerOf(conn); ok && d.accessLevel(peer) == Removed {
		conn.Close()
		return nil, fmt.Errorf("%s at %s: %w", peer, addr, ErrRemoved)
	}
	return conn, nil
}

// finds reports whether the node at an address presents the certificate of the given node.
func (d *memberNetwork) finds(node, addr string) bool {
	ctx, cancel := context.WithTimeout(context.Background(), findTimeout)
	defer cancel()
	conn, err := d.Dial(ctx, addr, ProtoRPC)
	if err != nil {
		return false
	}
	defer conn.Close()
	peer, certified := peerOf(conn)
	return !certified || peer == node
}

// connsOf returns the number of connections that this node has accepted from the given node.
func (d *memberNetwork) connsOf(node string) (n int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for g := range d.accepted {
		if g.peer == node {
			n++
		}
	}
	return n
}

// Listen implements Network.
func (d *memberNetwork) Listen(proto Proto) (net.Listener, error) {
	l, err := d.Network.Listen(proto)
	if err != nil {
		return nil, err
	}
	return &memberListener{Listener: l, memberNetwork: d, proto: proto}, nil
}

type memberListener struct {
	net.Listener
	memberNetwork *memberNetwork
	proto         Proto
}

// Accept returns the next connection. A node that was removed from the cluster may open only RPC connections, over
// which it learns that it was removed.
func (l *memberListener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		peer, ok := peerOf(conn)
		if !ok {
			return conn, nil
		}
		removed := l.memberNetwork.accessLevel(peer) == Removed
		if removed && (l.proto != ProtoRPC || l.memberNetwork.connsOf(peer) >= maxRemovedConns) {
			conn.Close()
			continue
		}
		g := &memberConn{Conn: conn, peer: peer, removed: removed, memberNetwork: l.memberNetwork}
		l.memberNetwork.mu.Lock()
		l.memberNetwork.accepted[g] = true
		l.memberNetwork.mu.Unlock()
		return g, nil
	}
}

// DisconnectRemoved closes the accepted connections of nodes that have since been removed. A connection that was opened
// after the removal stays open, so that the node learns why it is rejected. Each request on it is checked.
func (c *Cluster) DisconnectRemoved() {
	var out []*memberConn
	c.memberNetwork.mu.Lock()
	for g := range c.memberNetwork.accepted {
		if !g.removed && c.memberNetwork.accessLevel(g.peer) == Removed {
			out = append(out, g)
		}
	}
	c.memberNetwork.mu.Unlock()
	for _, g := range out {
		c.log.Warn("connection of a removed node closed", "node", g.peer, "remote", g.RemoteAddr().String())
		g.Close()
	}
}
