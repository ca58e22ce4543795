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

// Standing is a node's level of rights in the cluster. It comes from the replicated state, because a certificate proves
// only the node's name.
type Standing uint8

// The levels of rights that a node can have in the cluster, lowest first. Each level includes the rights of the lower
// levels.
const (
	Removed   Standing = iota // removed; cannot return unless an operator admits it
	NotJoined                 // has not joined yet, and may only ask to join
	Witness                   // votes and stores the log
	Full
)

// ErrRemoved is returned for every request from a node that has been removed from the cluster.
var ErrRemoved = errors.New("this node was removed from the cluster")

// errStanding is returned to a node that is not allowed to make the request that it sent.
var errStanding = errors.New("this node is not allowed to make this request")

const (
	// maxRemovedConns limits the connections from a removed node. Such connections are accepted only to report the
	// removal, and must not use up the connection slots that the members need.
	maxRemovedConns = 4
	// findTimeout is the timeout of the handshake that checks a node's address.
	findTimeout = 2 * time.Second
)

// door wraps a Network and blocks connections from and to nodes that were removed from the cluster.
type door struct {
	Network
	standing func(node string) Standing
	log      *slog.Logger

	mu     sync.Mutex // guards the fields below
	guests map[*guest]bool
}

// guest is an accepted connection from an authenticated node.
type guest struct {
	net.Conn
	peer string
	door *door
}

// Peer returns the node name in the peer's certificate.
func (g *guest) Peer() string { return g.peer }

func (g *guest) Close() error {
	g.door.mu.Lock()
	delete(g.door.guests, g)
	g.door.mu.Unlock()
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
func (d *door) Dial(ctx context.Context, addr string, proto Proto) (net.Conn, error) {
	conn, err := d.Network.Dial(ctx, addr, proto)
	if err != nil {
		return nil, err
	}
	if peer, ok := peerOf(conn); ok && d.standing(peer) == Removed {
		conn.Close()
		return nil, fmt.Errorf("%s at %s: %w", peer, addr, ErrRemoved)
	}
	return conn, nil
}

// finds reports whether the node at an address presents the certificate of the given node.
func (d *door) finds(node, addr string) bool {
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
func (d *door) connsOf(node string) (n int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for g := range d.guests {
		if g.peer == node {
			n++
		}
	}
	return n
}

// Listen implements Network.
func (d *door) Listen(proto Proto) (net.Listener, error) {
	l, err := d.Network.Listen(proto)
	if err != nil {
		return nil, err
	}
	return &doorListener{Listener: l, door: d, proto: proto}, nil
}

type doorListener struct {
	net.Listener
	door  *door
	proto Proto
}

// Accept returns the next connection. A node that was removed from the cluster may open only RPC connections, over
// which it learns that it was removed.
func (l *doorListener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		peer, ok := peerOf(conn)
		if !ok {
			return conn, nil
		}
		if l.door.standing(peer) == Removed && (l.proto != ProtoRPC || l.door.connsOf(peer) >= maxRemovedConns) {
			conn.Close()
			continue
		}
		g := &guest{Conn: conn, peer: peer, door: l.door}
		l.door.mu.Lock()
		l.door.guests[g] = true
		l.door.mu.Unlock()
		return g, nil
	}
}

// Expel closes the accepted connections of nodes that have since been removed.
func (c *Cluster) Expel() {
	var out []*guest
	c.door.mu.Lock()
	for g := range c.door.guests {
		if c.door.standing(g.peer) == Removed {
			out = append(out, g)
		}
	}
	c.door.mu.Unlock()
	for _, g := range out {
		c.log.Warn("connection of a removed node closed", "node", g.peer, "remote", g.RemoteAddr().String())
		g.Close()
	}
}
