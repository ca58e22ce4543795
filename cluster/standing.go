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

// Standing is what a node is to the cluster, as the replicated state has it. A
// certificate only proves a name.
type Standing uint8

// The standings, least first: a node may do what the ones before it may.
const (
	Removed   Standing = iota // it was taken out, and may not come back by itself
	NotJoined                 // it has not joined yet: it may ask to
	Witness                   // it votes and stores
	Full
)

// ErrRemoved is what a removed node hears, whatever it asks for.
var ErrRemoved = errors.New("this node was removed from the cluster")

// errStanding refuses a request that its sender may not make.
var errStanding = errors.New("this node may not ask for that")

const (
	// maxRemovedConns bounds the connections of a removed node, which would otherwise take
	// the places of members while they wait for their refusal.
	maxRemovedConns = 4
	// findTimeout bounds the handshake that checks a node's address.
	findTimeout = 2 * time.Second
)

// door is a Network that removed nodes do not pass, in either direction.
type door struct {
	Network
	standing func(node string) Standing
	log      *slog.Logger

	mu     sync.Mutex // guards what follows
	guests map[*guest]bool
}

// guest is an accepted connection whose other end is known.
type guest struct {
	net.Conn
	peer string
	door *door
}

// Peer is the certified name of the node at the other end.
func (g *guest) Peer() string { return g.peer }

func (g *guest) Close() error {
	g.door.mu.Lock()
	delete(g.door.guests, g)
	g.door.mu.Unlock()
	return g.Conn.Close()
}

// peerOf returns the certified name at the other end of a connection, if it has one.
func peerOf(conn net.Conn) (name string, ok bool) {
	p, ok := conn.(interface{ Peer() string })
	if !ok {
		return "", false
	}
	return p.Peer(), true
}

// Dial implements Network. Gossip may have sent us to an address where a removed node is.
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

// finds reports whether a node shows its certificate at an address.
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

// connsOf counts the accepted connections of a node.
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

// Accept lets removed nodes in for rpc alone, which tells them why they are refused.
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

// Expel ends the connections of nodes that have been removed since they came in.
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
