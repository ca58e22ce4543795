// Package live injects the faults of package chaos into real processes. It uses signals, restarts, damaged files,
// packet filters between loopback addresses, and faults that nodes inject into themselves if they are configured to
// allow that.
//
// It undoes every fault that it injects: when the fault is over, and when Run returns for any reason. If the tool
// itself dies or a deadline passes, a separate healer process undoes them. The package starts no nodes itself and knows
// nothing of calls. The caller describes each node as a [Node], whose functions do the work.
//
//	d := live.New(live.Config{Nodes: nodes, Leader: leader, Safety: safety})
//	struck, err := d.Run(ctx, schedule)
package live

import (
	"cmp"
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

// Node is one process of the cluster under test.
type Node struct {
	Name  string
	IP    netip.Addr                  // address of the node's cluster port
	PID   func() int                  // returns 0 if not running; nil if the process is on another machine
	Kill  func() error                // sends SIGKILL, and returns when the process has exited
	Stop  func(context.Context) error // stops the node gracefully, and returns when it has exited
	Start func() error

	// Responds reports whether a process on another machine is running. It is required if PID is nil.
	Responds func(context.Context) bool

	// The following functions may be nil. The driver refuses to inject a fault whose function is nil.

	// Strike injects Power, Drain, Upgrade or Unplug, and returns the function that ends the fault. If PID is nil, it also
	// injects Kill, Restart and Pause, and the functions above are not used.
	Strike func(context.Context, chaos.Fault) (undo func() error, err error)
	// Ended waits until the node's process has exited by itself after the fault FailDisk.
	Ended  func(context.Context) error
	Damage func(context.Context) error // for Corrupt: kills the node, damages its log, and checks that it fails to start
	Remove func(context.Context) error // stops the node and removes it from the cluster
	Reset  func() error                // deletes the node's data and lets it join again
	// Lie starts the fault LieDisk, in which a node's disk only pretends to store data. It returns a function that
	// simulates a power cut, which discards everything that the node has written since the call to Lie. After the power
	// cut, the driver calls Start.
	Lie func() (cut func() error, err error)
}

func (n Node) running(ctx context.Context) bool {
	if n.PID == nil {
		return n.Responds(ctx)
	}
	return n.PID() != 0
}

// Config describes the cluster into which a Driver injects faults.
type Config struct {
	Nodes []Node
	// Leader returns the name of the leader, or "" if there is none.
	Leader func(context.Context) string
	// Transfer makes a node hand over the Raft leadership. If Transfer is nil, the driver rejects faults that ask for a
	// leadership transfer.
	Transfer func(ctx context.Context, node string) error
	// The Inside callback sends all nodes the list of faults that they must inject into their own processes: disk and
	// clock faults, and network faults if there is no packet filter. The driver calls it whenever the list changes, and
	// also every second, because a node undoes a fault that is not renewed. If the callback is nil, the driver rejects
	// every fault that the nodes would have to inject themselves.
	Inside func([]chaos.Fault) error
	// Notify is called when each fault begins and ends. It may be nil.
	Notify func(f chaos.Fault, over bool)
	// Observe, if not nil, is called when a fault has been injected. Its context ends just before the fault is undone,
	// and the fault stays until Observe returns.
	Observe func(context.Context, chaos.Fault)
	// Safety records the active faults in a file, so that another process can undo them if this tool dies. If it is
	// nil, the faults stay in effect after the tool dies.
	Safety *Safety
}

// Driver injects faults and undoes them.
type Driver struct {
	cfg   Config
	begin time.Time

	filtering sync.Mutex // serializes changes of the packet filter

	mu     sync.Mutex // guards the fields below
	undo   map[int]func() error
	next   int
	struck []chaos.Struck
	cuts   map[cut]int         // number of active faults that need each filter rule
	within map[int]chaos.Fault // active faults that the nodes inject into themselves
	tell   chan chan error     // requests that the faults in the map within be sent to the nodes
}

// simulated lists the kinds of fault that only the simulator supports, because they need a separate machine or clock.
var simulated = []chaos.Kind{chaos.Vanish, chaos.Suspend, chaos.Drift, chaos.Stall, chaos.Add}

// Possible returns an error for the first fault of a schedule that cannot be injected into real processes.
func Possible(s chaos.Schedule) error {
	for _, f := range s {
		if slices.Contains(simulated, f.Kind) {
			return fmt.Errorf("%v: only the simulator can do %s", f, f.Kind)
		}
	}
	return nil
}

// Check returns an error for the first fault that cannot be injected into this cluster.
func (d *Driver) Check(s chaos.Schedule) error {
	if err := Possible(s); err != nil {
		return err
	}
	for _, f := range s {
		for _, name := range slices.Concat(f.Groups...) {
			role := name == chaos.All || name == chaos.Leader || name == chaos.Follower
			if !role && !slices.ContainsFunc(d.cfg.Nodes, func(n Node) bool { return n.Name == name }) {
				return fmt.Errorf("%v: the cluster has no node %q", f, name)
			}
		}
		can := true
		for _, n := range d.cfg.Nodes {
			switch f.Kind {
			case chaos.Kill, chaos.Restart, chaos.Pause:
			case chaos.Power, chaos.Drain, chaos.Upgrade, chaos.Unplug:
				can = n.Strike != nil
			case chaos.Transfer:
				can = d.cfg.Transfer != nil
			case chaos.Corrupt:
				can = n.Damage != nil
			case chaos.Remove:
				can = n.Remove != nil
			case chaos.FailDisk:
				can = n.Ended != nil && d.cfg.Inside != nil
			case chaos.LieDisk:
				can = n.Lie != nil
			default:
				can = d.cfg.Inside != nil || d.filters(f)
			}
		}
		if !can {
			return fmt.Errorf("%v: the fault %s works only on a cluster that the chaos tool starts itself", f, f.Kind)
		}
	}
	return nil
}

// New returns a driver with no active faults.
func New(cfg Config) *Driver {
	if cfg.Notify == nil {
		cfg.Notify = func(chaos.Fault, bool) {}
	}
	return &Driver{
		cfg: cfg, undo: map[int]func() error{}, cuts: map[cut]int{}, within: map[int]chaos.Fault{}, tell: make(chan chan error),
	}
}

// Run injects the faults of a schedule, and returns when the last fault is over or ctx ends. It undoes all faults
// before it returns. A schedule may select a node by a role such as "leader". The returned faults name the node that
// actually had the role.
func (d *Driver) Run(ctx context.Context, s chaos.Schedule) (struck []chaos.Struck, err error) {
	if err := d.Check(s); err != nil {
		return nil, err
	}
	telling, enough := context.WithCancel(context.WithoutCancel(ctx))
	var teller sync.WaitGroup
	teller.Go(func() { d.keepTelling(telling) })
	defer teller.Wait()
	defer enough()
	d.begin = time.Now()
	var all sync.WaitGroup
	errs := make(chan error, len(s)) // buffered for one error from each fault
	for _, f := range s {
		if !sleep(ctx, time.Until(d.begin.Add(f.At))) {
			break
		}
		all.Go(func() { errs <- d.injectFault(ctx, f) })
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

// observeOpenEnded is how long a fault without a duration is observed.
const observeOpenEnded = 3 * time.Second

// injectFault injects one fault, waits for its duration, and undoes it.
func (d *Driver) injectFault(ctx context.Context, f chaos.Fault) error {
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
	lasting, cancel := context.WithTimeout(ctx, cmp.Or(f.For, observeOpenEnded))
	defer cancel()
	if d.cfg.Observe != nil {
		d.cfg.Observe(lasting, f)
	}
	if f.For > 0 {
		<-lasting.Done()
		err = d.end(id)
	}
	d.mu.Lock()
	d.struck = append(d.struck, chaos.Struck{Fault: f, From: from, To: time.Since(d.begin)})
	d.mu.Unlock()
	d.cfg.Notify(f, true)
	return err
}

// named replaces roles, such as "leader", with the names of the nodes that currently have them.
func (d *Driver) named(ctx context.Context, f chaos.Fault) (chaos.Fault, [][]Node, error) {
	lead := d.cfg.Leader(ctx)
	f, err := f.Resolve(func(want string) (found []string, _ error) {
		for _, n := range d.cfg.Nodes {
			follower := want == chaos.Follower && n.Name != lead && found == nil && n.running(ctx)
			if n.Name == want || want == chaos.All || want == chaos.Leader && n.Name == lead || follower {
				found = append(found, n.Name)
			}
		}
		if found == nil {
			return nil, fmt.Errorf("nobody is %q", want)
		}
		return found, nil
	})
	nodes := make([][]Node, len(f.Groups))
	for i, group := range f.Groups {
		nodes[i] = slices.DeleteFunc(slices.Clone(d.cfg.Nodes), func(n Node) bool { return !slices.Contains(group, n.Name) })
	}
	return f, nodes, err
}

// apply injects a fault and returns a function that undoes it. That function is returned even with an error, so that
// the caller can undo a partial injection.
func (d *Driver) apply(ctx context.Context, f chaos.Fault, groups [][]Node) (undo func() error, err error) {
	strike := func(n Node) (func() error, error) { return n.Strike(ctx, f) }
	if d.cfg.Nodes[0].PID == nil && (f.Kind == chaos.Kill || f.Kind == chaos.Restart || f.Kind == chaos.Pause) {
		return each(groups[0], strike)
	}
	switch f.Kind {
	case chaos.Power, chaos.Drain, chaos.Upgrade:
		return each(groups[0], strike)
	case chaos.Unplug: // the nodes must learn of the fault while they are still reachable
		if undo, err = d.inside(f); err == nil {
			_, err = each(groups[0], strike)
		}
		return undo, err
	case chaos.Kill:
		return each(groups[0], func(n Node) (func() error, error) { return n.Start, n.Kill() })
	case chaos.Restart:
		return each(groups[0], func(n Node) (func() error, error) { return n.Start, n.Stop(ctx) })
	case chaos.Pause:
		return each(groups[0], func(n Node) (func() error, error) { return d.pause(n) })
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

// restartAfter is the delay before a process that has exited is restarted, as a typical service manager would do.
const restartAfter = 2 * time.Second

// failDisk makes a disk write fail on the given nodes, waits for their processes to exit, and restarts them.
func (d *Driver) failDisk(ctx context.Context, f chaos.Fault, nodes []Node) error {
	undo, err := d.inside(f)
	for _, n := range nodes {
		if err == nil {
			err = n.Ended(ctx)
		}
	}
	err = errors.Join(err, undo()) // a service manager may already be starting the next process
	sleep(ctx, restartAfter)
	for _, n := range nodes {
		err = errors.Join(err, n.Start())
	}
	return err
}

func nothing() error { return nil }

// each injects a fault into several nodes, and returns a function that undoes it on all nodes where it succeeded.
func each(nodes []Node, injectFault func(Node) (func() error, error)) (func() error, error) {
	var undo []func() error
	var failed error
	for _, n := range nodes {
		revert, err := injectFault(n)
		if err != nil {
			failed = fmt.Errorf("%s: %w", n.Name, err)
			break
		}
		undo = append(undo, revert)
	}
	return func() (err error) {
		for _, revert := range undo {
			err = errors.Join(err, revert())
		}
		return err
	}, failed
}

// pause freezes a process.
func (d *Driver) pause(n Node) (func() error, error) {
	pid := n.PID()
	if pid == 0 {
		return nothing, errors.New("does not run")
	}
	if err := d.cfg.Safety.paused(pid); err != nil {
		return nothing, err
	}
	return func() error { return resume(pid) }, syscall.Kill(pid, syscall.SIGSTOP)
}

// resume sends SIGCONT to a process. A process that no longer exists is not an error.
func resume(pid int) error {
	if err := syscall.Kill(pid, syscall.SIGCONT); err != nil && !errors.Is(err, syscall.ESRCH) {
		return fmt.Errorf("continue process %d: %w", pid, err)
	}
	return nil
}

// remember stores the function that undoes a fault, and returns its ID.
func (d *Driver) remember(undo func() error) int {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.next++
	d.undo[d.next] = undo
	return d.next
}

// end undoes one fault, unless it was already undone.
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

// heal undoes all remaining faults.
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

// sleep waits for the given time. It returns false if ctx ends first.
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
