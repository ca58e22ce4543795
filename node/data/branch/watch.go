package branch

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"tandem/chaos/contain"
	"tandem/chaos/plant"
	"tandem/cluster"
	"tandem/cluster/pace"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/node/data/cdr"
)

const (
	// lookEvery is how often a node calls on the known addresses at which no node of its own group answers.
	lookEvery = 2 * time.Second
	// remembered is how long a node that has been met counts as running.
	remembered = 5 * lookEvery
)

// ErrJoin ends a [Watch] whose node has no data, and has met the group that it must join. The node must be opened again.
var ErrJoin = errors.New("the cluster has been restored, and this node joins it")

// Config connects a [Watch] to its node.
type Config struct {
	Group   Group
	Address string   // of this node's cluster port
	Join    []string // the cluster addresses in the configuration
	Network cluster.Network
	Status  func() cluster.Status
	Access  func(node string) cluster.AccessLevel
	View    func(func(*fsm.State))
	CDRs    *cdr.Store
	Serving func() bool // reports whether the node has caught up and holds its lease
	// Propose commits a command. It waits until the node has announced itself.
	Propose func(ctx context.Context, class cluster.Priority, key string, body core.Body) (fsm.Result, error)
	Logger  *slog.Logger
}

// Other is a node of another group.
type Other struct {
	Card
	Relation core.Relation
	met      time.Time
}

// Branch returns the other node's branch, or 0.
func (o *Other) Branch() core.BranchID { return o.Branches.Current().ID }

// Watch meets the nodes of other groups, and makes the cluster stand down when it has met its successor.
type Watch struct {
	cfg     Config
	arrived chan struct{} // capacity 1; a card of another group has arrived

	amended cachedIndex // this branch's amendments, for a visitor
	known   cachedIndex // this branch's CDRs of calls that another branch may have charged too

	mu     sync.Mutex
	others map[core.NodeID]Other
}

// NewWatch returns a Watch that has met nobody.
func NewWatch(cfg Config) *Watch {
	return &Watch{cfg: cfg, arrived: make(chan struct{}, 1), others: map[core.NodeID]Other{}}
}

// Card returns this node's card.
func (w *Watch) Card() Card {
	st := w.cfg.Status()
	k := Card{
		Node: core.NodeID(st.ID), Address: w.cfg.Address, Group: w.cfg.Group, Current: w.cfg.Serving(),
		Empty: st.Term == 0 && st.LastLog == 0 && !hasRows(w.cfg.CDRs),
	}
	w.cfg.View(func(s *fsm.State) {
		k.Branches, k.StoodDown = s.Branches(), s.Standing().Successor != 0
		for _, a := range s.Members.Addresses() {
			k.Addresses = append(k.Addresses, a.IP)
		}
	})
	return k
}

// Others returns the running nodes of other groups that have data, sorted by name.
func (w *Watch) Others() []Other {
	w.mu.Lock()
	maps.DeleteFunc(w.others, func(_ core.NodeID, o Other) bool { return time.Since(o.met) > remembered })
	others := slices.SortedFunc(maps.Values(w.others), func(a, b Other) int { return cmp.Compare(a.Node, b.Node) })
	w.mu.Unlock()
	if len(others) > 0 {
		w.cfg.View(func(s *fsm.State) {
			for i := range others {
				others[i].Relation = s.Branches().Relation(others[i].Branches)
			}
		})
	}
	return others
}

// note remembers a card. A node that is still fetching the state of its group says nothing about that group.
func (w *Watch) note(k Card) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if k.Empty || k.Group == w.cfg.Group || k.Group.Founder != 0 && !k.Branches.Has(k.Group.Founder) {
		delete(w.others, k.Node)
		return
	}
	if _, known := w.others[k.Node]; !known {
		w.cfg.Logger.Warn("a node of another branch is running", "node", k.Node, "address", k.Address, "branch", k.Branches.Current().ID.String())
	}
	w.others[k.Node] = Other{Card: k, met: time.Now()}
	select {
	case w.arrived <- struct{}{}:
	default:
	}
}

// trusts reports whether a node may stop this cluster, or exchange bookings with it.
func (w *Watch) trusts(node core.NodeID) bool {
	access := w.cfg.Access(string(node))
	return access != cluster.Removed && access != cluster.Witness
}

// Uncommitted returns the command that the state lacks since this node has met a successor, or nil. The node must open no
// address meanwhile.
func (w *Watch) Uncommitted() (due *fsm.StandDown) {
	successors := slices.DeleteFunc(w.Others(), func(o Other) bool { return o.Relation != core.Successor || !w.trusts(o.Node) })
	if len(successors) == 0 || plant.On(plant.TwoClusters) {
		return nil
	}
	var standing core.Standing
	w.cfg.View(func(s *fsm.State) { standing = s.Standing() })
	successors = slices.DeleteFunc(successors, func(o Other) bool { return slices.ContainsFunc(standing.Overruled, o.Branches.Has) })
	due = &fsm.StandDown{Successor: standing.Successor, Addresses: slices.Clone(standing.Yielded)}
	for _, o := range successors {
		due.Successor, due.Addresses = cmp.Or(due.Successor, o.Branch()), append(due.Addresses, o.Addresses...)
	}
	due.Addresses = slices.Compact(slices.Sorted(slices.Values(due.Addresses)))
	if due.Successor == standing.Successor && slices.Equal(due.Addresses, standing.Yielded) {
		return nil
	}
	return due
}

// RunStandDown commits [Watch.Uncommitted] until ctx ends.
func (w *Watch) RunStandDown(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-w.arrived:
		}
		if due := w.Uncommitted(); due != nil {
			if r, err := w.cfg.Propose(ctx, cluster.PriorityUrgent, "", due); ctx.Err() == nil && (err != nil || r.Code != core.OK) {
				w.cfg.Logger.Warn("standing down failed", "successor", due.Successor.String(), "detail", r.Detail, "err", err)
			}
		}
	}
}

// RunSearch calls on absent nodes until ctx ends, or until it returns [ErrJoin].
func (w *Watch) RunSearch(ctx context.Context) error {
	for {
		if absent := w.absent(ctx); len(absent) > 0 {
			cards := Meet(ctx, w.cfg.Network, w.Card(), absent)
			for _, k := range cards {
				w.note(k)
			}
			if w.Card().Empty && choose(w.cfg.Group, cards) != w.cfg.Group {
				return ErrJoin
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-pace.After(lookEvery):
		}
	}
}

// absent returns the known cluster addresses at which gossip sees no node.
func (w *Watch) absent(ctx context.Context) []string {
	addrs, st := cluster.Resolve(ctx, w.cfg.Join), w.cfg.Status()
	for _, p := range st.Peers {
		addrs = append(addrs, p.Addr)
	}
	return slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(addrs))), func(addr string) bool {
		return addr == w.cfg.Address || slices.ContainsFunc(st.Members, func(m cluster.Member) bool { return m.Alive && m.Addr == addr })
	})
}

// Serve answers other nodes until ctx ends.
func (w *Watch) Serve(ctx context.Context) error {
	l, err := w.cfg.Network.Listen(cluster.ProtoMeet)
	if err != nil {
		return err
	}
	var visits contain.Group
	defer visits.Wait()
	defer context.AfterFunc(ctx, func() { l.Close() })()
	for {
		conn, err := l.Accept()
		if err != nil {
			<-ctx.Done() // the network has closed, so the node is stopping
			return nil
		}
		visits.Go(func() { _ = contain.Do(w.cfg.Logger, "visit", func() { w.receive(ctx, conn) }) })
	}
}

// receive serves one visit. The visitor learns of any failure, and tries again.
func (w *Watch) receive(ctx context.Context, conn net.Conn) {
	ctx, cancel := context.WithTimeout(ctx, pageWait)
	defer cancel()
	v := newVisit(ctx, conn)
	defer v.close()
	theirs, err := v.card()
	if err != nil {
		return
	}
	w.note(theirs)
	var from Cursor
	if v.send(new(w.Card()), nil) == nil && v.receive(&from) == nil {
		_ = v.send(w.ownBookings(ctx, &theirs, from))
	}
}
