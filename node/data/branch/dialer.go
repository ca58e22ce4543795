package branch

import (
	"context"
	"net"
	"slices"

	"tandem/chaos/contain"
	"tandem/cluster"
	"tandem/cluster/format"
	"tandem/cluster/pki"
	"tandem/cluster/transport"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/node/data/cdr"
	"tandem/node/host/config"
	"tandem/node/host/datadir"
)

// GroupOf returns the group that a data directory belongs to.
func GroupOf(id datadir.Identity) Group { return Group{id.Generation, core.BranchID(id.Founder)} }

// Follow makes a node without data join the group that is running, and returns the node's identity. A restore starts a new
// group, so the one that "tandem init" wrote may be out of date. A node that has data in its stores keeps its group.
func Follow(dir datadir.Dir, id datadir.Identity, stores cluster.Config, rows *cdr.Store, meet func(context.Context) []Card) (datadir.Identity, error) {
	if hasRows(rows) {
		return id, nil
	}
	if empty, err := cluster.Release(stores); !empty || err != nil {
		return id, err
	}
	group := choose(GroupOf(id), meet(context.Background()))
	if group == GroupOf(id) {
		return id, nil
	}
	id.Generation, id.Founder = group.Generation, uint64(group.Founder)
	return id, dir.WriteIdentity(id)
}

func hasRows(rows *cdr.Store) bool {
	unsealed, sealed := rows.Size()
	return unsealed+sealed > 0
}

// Dialer meets the nodes in the configuration of a node that is not running.
type Dialer struct {
	*transport.Network
	file *config.Config
}

// NewDialer returns a Dialer with a node's credentials. The caller must call Close.
func NewDialer(file *config.Config, id datadir.Identity, creds pki.Credentials) (*Dialer, error) {
	network, err := transport.NewDialer(transport.Config{
		Credentials: creds, Generation: id.Generation, From: &net.TCPAddr{IP: net.ParseIP(file.Cluster.Bind)},
		Levels: func() format.Levels { return format.Levels{Oldest: fsm.MinLevel, Newest: fsm.Level} },
	})
	return &Dialer{network, file}, err
}

// Meet returns the cards of the other nodes that answer. A node of feature level 1 may have no card. It then tells only its
// generation, and counts as having data.
func (d *Dialer) Meet(ctx context.Context) []Card {
	addrs := slices.DeleteFunc(cluster.Resolve(ctx, d.file.Cluster.Join), func(addr string) bool { return addr == d.file.Advertise() })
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
