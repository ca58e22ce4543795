// Package live applies the faults of package chaos to real processes: signals,
// restarts, damaged files, packet filters between loopback addresses, and what nodes
// that allow it do to themselves.
//
// It owns what it has broken and heals all of it: when a fault is over, when Run
// returns for whatever reason, and, by a healer process, when the tool itself has
// died or a deadline has passed. It starts nothing by itself and knows nothing of
// calls: nodes come in as values whose functions do the work.
//
//	d := live.New(live.Config{Nodes: nodes, Leader: leader, Safety: safety})
//	struck, err := d.Run(ctx, schedule)
package live

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"time"

	"tandem/chaos"
)

// Node is a process of the cluster that is tried.
type Node struct {
	Name  string
	IP    netip.Addr                  // of its cluster port
	PID   func() int                  // 0: it does not run; nil: its process is elsewhere
	Kill  func() error                // SIGKILL; returns when it is gone
	Stop  func(context.Context) error // in good order; returns when it is gone
	Start func() error

	// What follows may be nil: then the fault is refused, and Pause is a signal.

	Freeze func(time.Duration) error // for Pause: stopped for that long
	// Ended is for FailDisk: it returns when the process has ended by itself. Nil:
	// nobody looks, and somebody else starts it again.
	Ended  func(context.Context) error
	Damage func(context.Context) error // for Corrupt: killed, damaged, and it has refused to run
	Remove func(context.Context) error // stopped, and taken out of the cluster
	Reset  func() error                // what it has stored is gone, and it joins anew
	// Lie is for LieDisk: nothing that the node stores from now on is kept when cut
	// ends its power. After that Start is called.
	Lie func() (cut func() error, err error)
}

// Config says what to strike.
type Config struct {
	Nodes []Node
	// Leader names the node that leads, empty for none.
	Leader func(context.Context) string
	// Transfer has a node hand leadership over. Nil: the fault is refused.
	Transfer func(ctx context.Context, node string) error
	// Inside has all nodes apply faults to themselves: those of the disk and the
	// clock, and of the network where there is no packet filter. It gets all that are
	// in force at each change, and again each second: nodes that are not asked again
	// heal by themselves. Nil: those faults are refused.
	Inside func([]chaos.Fault) error
	// Notify hears of each fault when it strikes and when it ends. May be nil.
	Notify func(f chaos.Fault, over bool)
	// Safety outlives the driver; nil: nobody heals when the tool dies.
	Safety *Safety
}

// Driver strikes and heals.
type Driver struct {
	cfg   Config
	begin time.Time

	filtering sync.Mutex // one change of the packet filter at a time

	mu     sync.Mutex // guards what follows
	undo   map[int]func() error
	next   int
	struck []chaos.Struck
	cuts   map[cut]int         // how many faults hold each cut
	within map[int]chaos.Fault // in force inside the nodes
	tell   chan chan error     // sends the faults of within to the nodes
}

// simulated are the kinds that need a machine or a clock of their own.
var simulated = []chaos.Kind{chaos.Power, chaos.Vanish, chaos.Suspend, chaos.Drift}

// Possible reports the first fault of a schedule that no process can be struck with.
func Possible(s chaos.Schedule) error {
	for _, f := range s {
		if slices.Contains(simulated, f.Kind) {
			return fmt.Errorf("%v: only the simulator can do %s", f, f.Kind)
		}
	}
	return nil
}

// possible reports the first fault that this cluster cannot be struck with.
func (d *Driver) possible(s chaos.Schedule) error {
	if err := Possible(s); err != nil {
		return err
	}
	for _, f := range s {
		can := true
		for _, n := range d.cfg.Nodes {
			switch f.Kind {
			case chaos.Kill, chaos.Restart, chaos.Pause:
			case chaos.Transfer:
				can = d.cfg.Transfer != nil
			case chaos.Corrupt:
				can = n.Damage != nil
			case chaos.Remove:
				can = n.Remove != nil
			case chaos.LieDisk:
				can = n.Lie != nil
			default:
				can = d.cfg.Inside != nil || d.filters(f)
			}
		}
		if !can {
			return fmt.Errorf("%v: this cluster cannot be struck with %s", f, f.Kind)
		}
	}
	return nil
}

// New makes a driver that has broken nothing yet.
func New(cfg Config) *Driver {
	if cfg.Notify == nil {
		cfg.Notify = func(chaos.Fault, bool) {}
	}
	return &Driver{
		cfg: cfg, undo: map[int]func() error{}, cuts: map[cut]int{}, within: map[int]chaos.Fault{}, tell: make(chan chan error),
	}
}

// Run applies a schedule and returns when its last fault is over, or ctx is. It leaves nothing
// broken. Faults are reported with the nodes that had their roles at that time.
func (d *Driver) Run(ctx context.Context, s chaos.Schedule) (struck []chaos.Struck, err error) {
	if err := d.possible(s); err != nil {
		return nil, err
	}
	telling, enough := context.WithCancel(context.WithoutCancel(ctx))
	var teller sync.WaitGroup
	teller.Go(func() { d.keepTelling(telling) })
	defer teller.Wait()
	defer enough()
	d.begin = time.Now()
	var all sync.WaitGroup
	errs := make(chan error, len(s)) // one for each fault
	for _, f := range s {
		if !sleep(ctx, time.Until(d.begin.Add(f.At))) {
			break
		}
		all.Go(func() { errs <- d.strike(ctx, f) })
	}
	all.Wait()
	close(errs)
	for e := range errs {
		err = errors.Join(err, e)
	}
	err = errors.Join(err, d.heal())
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.struck, errors.Join(err, ctx.Err())
}

// strike lets one fault happen, waits for its end, and undoes it.
func (d *Driver) strike(ctx context.Context, f chaos.Fault) error {
	f, nodes, err := d.named(ctx, f)
	if err != nil {
		return fmt.Errorf("%v: %w", f, err)
	}
	from := time.Since(d.begin)
	d.cfg.Notify(f, false)
	undo, err := d.apply(ctx, f, nodes)
	if err != nil {
		return errors.Join(fmt.Errorf("%v: %w", f, err), undo())
	}
	id := d.remember(undo)
	if f.For > 0 {
		sleep(ctx, f.For)
		err = d.end(id)
	}
	d.mu.Lock()
	d.struck = append(d.struck, chaos.Struck{Fault: f, From: from, To: time.Since(d.begin)})
	d.mu.Unlock()
	d.cfg.Notify(f, true)
	return err
}

// named replaces roles by the nodes that have them just now.
func (d *Driver) named(ctx context.Context, f chaos.Fault) (chaos.Fault, [][]Node, error) {
	lead := d.cfg.Leader(ctx)
	groups, nodes := make([][]string, len(f.Groups)), make([][]Node, len(f.Groups))
	for i, group := range f.Groups {
		for _, want := range group {
			found := 0
			for _, n := range d.cfg.Nodes {
				follower := want == chaos.Follower && n.Name != lead && found == 0 && (n.PID == nil || n.PID() != 0)
				if n.Name == want || want == chaos.All || want == chaos.Leader && n.Name == lead || follower {
					groups[i], nodes[i] = append(groups[i], n.Name), append(nodes[i], n)
					found++
				}
			}
			if found == 0 {
				return f, nil, fmt.Errorf("nobody is %q", want)
			}
		}
	}
	f.Groups = groups
	return f, nodes, nil
}

// apply breaks something and returns what mends it, also of a part.
func (d *Driver) apply(ctx context.Context, f chaos.Fault, groups [][]Node) (undo func() error, err error) {
	switch f.Kind {
	case chaos.Kill:
		return each(groups[0], func(n Node) (func() error, error) { return n.Start, n.Kill() })
	case chaos.Restart:
		return each(groups[0], func(n Node) (func() error, error) { return n.Start, n.Stop(ctx) })
	case chaos.Pause:
		return each(groups[0], func(n Node) (func() error, error) { return d.pause(n, f.For) })
	case chaos.Corrupt:
		return each(groups[0], func(n Node) (func() error, error) { return n.Reset, n.Damage(ctx) })
	case chaos.Remove:
		return each(groups[0], func(n Node) (func() error, error) { return n.Reset, n.Remove(ctx) })
	case chaos.LieDisk:
		return each(groups[0], func(n Node) (func() error, error) {
			cut, err := n.Lie()
			return func() error { return errors.Join(cut(), n.Start()) }, err
		})
	case chaos.Transfer:
		if d.cfg.Transfer == nil {
			return nothing, errors.New("this cluster cannot hand leadership over")
		}
		return nothing, d.cfg.Transfer(ctx, groups[0][0].Name)
	}
	if f.Kind == chaos.FailDisk {
		return nothing, d.failDisk(ctx, f, groups[0])
	}
	if d.filters(f) {
		return d.filter(cutsOf(f, d.cfg.Nodes))
	}
	return d.inside(f)
}

// restartAfter is what a process that has ended by itself stays away, as with the
// usual service manager.
const restartAfter = 2 * time.Second

// failDisk lets a write fail, sees the process end, and starts it again.
func (d *Driver) failDisk(ctx context.Context, f chaos.Fault, nodes []Node) error {
	undo, err := d.inside(f)
	for _, n := range nodes {
		if err == nil && n.Ended != nil {
			err = n.Ended(ctx)
		}
	}
	sleep(ctx, restartAfter)
	err = errors.Join(err, undo())
	for _, n := range nodes {
		if n.Ended != nil {
			err = errors.Join(err, n.Start())
		}
	}
	return err
}

func nothing() error { return nil }

// each strikes several nodes; what it returns mends all that were struck.
func each(nodes []Node, strike func(Node) (func() error, error)) (func() error, error) {
	var undo []func() error
	var failed error
	for _, n := range nodes {
		mend, err := strike(n)
		if err != nil {
			failed = fmt.Errorf("%s: %w", n.Name, err)
			break
		}
		undo = append(undo, mend)
	}
	return func() (err error) {
		for _, mend := range undo {
			err = errors.Join(err, mend())
		}
		return err
	}, failed
}

// pause stops a process where it is.
func (d *Driver) pause(n Node, length time.Duration) (func() error, error) {
	if n.Freeze != nil {
		return nothing, n.Freeze(length)
	}
	pid := n.PID()
	if pid == 0 {
		return nothing, errors.New("does not run")
	}
	if err := d.cfg.Safety.paused(pid); err != nil {
		return nothing, err
	}
	return func() error { return resume(pid) }, syscall.Kill(pid, syscall.SIGSTOP)
}

// resume lets a stopped process go on; one that is gone needs nothing.
func resume(pid int) error {
	if err := syscall.Kill(pid, syscall.SIGCONT); err != nil && !errors.Is(err, syscall.ESRCH) {
		return fmt.Errorf("continue process %d: %w", pid, err)
	}
	return nil
}

// remember keeps what mends a fault until it is over.
func (d *Driver) remember(undo func() error) int {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.next++
	d.undo[d.next] = undo
	return d.next
}

// end mends one fault, once.
func (d *Driver) end(id int) error {
	d.mu.Lock()
	undo := d.undo[id]
	delete(d.undo, id)
	d.mu.Unlock()
	if undo == nil {
		return nil
	}
	return undo()
}

// heal mends everything that is still broken.
func (d *Driver) heal() (err error) {
	d.mu.Lock()
	ids := make([]int, 0, len(d.undo))
	for id := range d.undo {
		ids = append(ids, id)
	}
	d.mu.Unlock()
	slices.Sort(ids)
	for _, id := range ids {
		err = errors.Join(err, d.end(id))
	}
	return err
}

// sleep reports whether the time passed before ctx ended.
func sleep(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-timer.C:
		return true
	}
}
