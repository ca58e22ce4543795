package branch

import (
	"context"
	"net"
	"slices"

	"tandem/chaos/contain"
	"tandem/cluster/format"
	"tandem/cluster/pki"
	"tandem/cluster/transport"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/node/host/config"
	"tandem/node/host/datadir"
)

// GroupOf returns the group that a data directory belongs to.
func GroupOf(id datadir.Identity) Group { return Group{id.Generation, core.BranchID(id.Founder)} }

// Dialer meets the nodes in the configuration of a node that is not running.
type Dialer struct {
	*transport.Network
	Group Group
	file  *config.Config
}

// NewDialer returns a Dialer with a node's credentials. The caller must call Close.
func NewDialer(file *config.Config, id datadir.Identity, creds pki.Credentials) (*Dialer, error) {
	network, err := transport.NewDialer(transport.Config{
		Credentials: creds, Generation: id.Generation, From: &net.TCPAddr{IP: net.ParseIP(file.Cluster.Bind)},
		Levels: func() format.Levels { return format.Levels{Oldest: fsm.MinLevel, Newest: fsm.Level} },
	})
	return &Dialer{network, GroupOf(id), file}, err
}

// Meet returns the cards of the other nodes that answer. A node of feature level 1 may have no card. It then tells only its
// generation, and counts as having data.
func (d *Dialer) Meet(ctx context.Context) []Card {
	addrs := slices.DeleteFunc(slices.Clone(d.file.Cluster.Join), func(addr string) bool { return addr == d.file.Advertise() })
	cards := make([][]Card, len(addrs))
	ctx, cancel := context.WithTimeout(ctx, meetWait)
	defer cancel()
	var all contain.Group
	for i, addr := range addrs {
		all.Go(func() {
			if cards[i] = Meet(ctx, d.Network, Card{Node: core.NodeID(d.file.Node.Name), Empty: true}, []string{addr}); len(cards[i]) > 0 {
				return
			}
			if generation, err := d.Generation(ctx, addr); err == nil {
				cards[i] = []Card{{Address: addr, Group: Group{Generation: generation}}}
			}
		})
	}
	all.Wait()
	return slices.Concat(cards...)
}
