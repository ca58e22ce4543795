package sim

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"tandem/chaos"
)

// errNobody means that a fault targets a leader or a follower, but no node currently has that role.
var errNobody = errors.New("nobody has that role")

// injectFault injects a fault whose roles are resolved, and returns a function that undoes it.
func (w *World) injectFault(f chaos.Fault) (undo func()) {
	hit := slices.DeleteFunc(slices.Clone(w.Machines), func(m *Machine) bool { return !slices.Contains(f.Groups[0], m.Host.Name()) })
	switch f.Kind {
	case chaos.SlowDisk, chaos.HangDisk, chaos.FailDisk, chaos.FullDisk:
		return each(hit, func(m *Machine) func() { return w.injectDiskFault(f, m) })
	case chaos.LieDisk, chaos.Corrupt:
		return each(hit, func(m *Machine) func() { return w.injectDataLoss(f, m) })
	case chaos.Drain, chaos.Upgrade, chaos.Remove:
		return each(hit, func(m *Machine) func() { return w.Operate(f.Kind, m) })
	case chaos.Partition, chaos.Cut, chaos.Unplug:
		return w.injectPartition(f)
	case chaos.Loss, chaos.Dup, chaos.Reorder, chaos.Delay, chaos.Stall:
		return w.injectLinkFault(f, hit)
	default:
		return each(hit, func(m *Machine) func() { return w.injectProcessFault(f, m) })
	}
}

// roleWait is how long Resolve waits for a node to take a role. It outlasts the faults of a random schedule.
const roleWait = time.Minute

// Resolve replaces the roles in a fault, such as "leader", with the names of the nodes that have them. During an
// election, it waits for the result.
func (w *World) Resolve(f chaos.Fault) (chaos.Fault, error) {
	return f.Resolve(func(name string) ([]string, error) {
		for began := time.Now(); time.Since(began) < roleWait; time.Sleep(100 * time.Millisecond) {
			if found := w.find(name); found != nil {
				return found, nil
			}
			if name != chaos.Leader && name != chaos.Follower {
				return nil, fmt.Errorf("no machine is called %q", name)
			}
		}
		return nil, errNobody
	})
}

// find returns the names of the machines that a name or a role refers to now.
func (w *World) find(name string) (found []string) {
	lead := ""
	if w.Leader != nil && (name == chaos.Leader || name == chaos.Follower) {
		lead = w.Leader()
	}
	for _, m := range w.Machines {
		is := m.Host.Name()
		if is == name || name == chaos.All || name == chaos.Leader && is == lead ||
			name == chaos.Follower && is != lead && found == nil && m.Incarnation() != nil {
			found = append(found, is)
		}
	}
	return found
}

// condition is a state of a machine or of a link that several faults can cause at the same time.
type condition struct {
	kind          chaos.Kind
	machine, peer *Machine
}

// hold counts a fault that causes the condition c. The returned function ends the fault, and calls end if no other fault
// still causes c.
func (w *World) hold(c condition, end func()) (undo func()) {
	count := func(change int) int {
		w.mu.Lock()
		defer w.mu.Unlock()
		if w.held == nil {
			w.held = map[condition]int{}
		}
		w.held[c] += change
		return w.held[c]
	}
	count(+1)
	return func() {
		if count(-1) == 0 {
			end()
		}
	}
}

// Down ends a machine's program by calling stop. The returned function starts the program again, unless another fault
// still keeps it down.
func (w *World) Down(m *Machine, stop func()) (undo func()) {
	undo = w.hold(condition{kind: chaos.Kill, machine: m}, m.Start)
	stop()
	return undo
}

// Wipe deletes all data of a stopped machine.
func (w *World) Wipe(m *Machine) {
	m.Disk.Format()
	if w.Forget != nil {
		w.Forget(m)
	}
}

// each injects a fault into several machines, and returns a function that undoes it on all of them.
func each(hit []*Machine, injectFault func(*Machine) func()) func() {
	var undo []func()
	for _, m := range hit {
		undo = append(undo, injectFault(m))
	}
	return func() {
		for _, u := range undo {
			u()
		}
	}
}

func (w *World) injectProcessFault(f chaos.Fault, m *Machine) (undo func()) {
	switch f.Kind {
	case chaos.Kill:
		undo = w.Down(m, m.Kill)
	case chaos.Restart:
		undo = w.Down(m, m.Stop)
	case chaos.Power:
		undo = w.Down(m, m.PowerOff)
	case chaos.Vanish:
		undo = w.Down(m, m.Vanish)
	case chaos.Add:
		m.Start()
	case chaos.Pause:
		undo = w.freeze(m, func(inc *Incarnation) {
			if f.For == 0 {
				inc.Freeze()
				return
			}
			inc.FreezeFor(f.For)
		})
	case chaos.Suspend:
		undo = w.freeze(m, func(*Incarnation) { m.Host.Suspend(f.For) })
	case chaos.Transfer:
		if w.Transfer != nil {
			w.Transfer(m)
		}
	case chaos.Clock:
		m.Host.SetClock(f.Size, 1)
		undo = func() { m.Host.SetClock(0, 1) }
	case chaos.Drift:
		m.Host.SetBootRate(1 + f.Size.Seconds())
		undo = func() { m.Host.SetBootRate(1) }
	}
	return undo
}

// freeze stops a program and its disk. It does nothing if the program is not running or is already frozen.
func (w *World) freeze(m *Machine, stop func(*Incarnation)) (undo func()) {
	inc := m.Incarnation()
	if inc == nil || inc.Frozen() {
		return func() {}
	}
	stop(inc)
	resumeDisk := w.injectDiskFault(chaos.Fault{Kind: chaos.HangDisk}, m)
	return func() {
		resumeDisk()
		inc.Thaw()
	}
}

func (w *World) injectDiskFault(f chaos.Fault, m *Machine) (undo func()) {
	d, c := m.Disk, condition{kind: f.Kind, machine: m}
	switch f.Kind {
	case chaos.SlowDisk:
		d.Edit(func(d *DiskFaults) { d.StoreDelay += f.Size })
		return func() { d.Edit(func(d *DiskFaults) { d.StoreDelay -= f.Size }) }
	case chaos.HangDisk:
		d.Edit(func(d *DiskFaults) { d.Hang = true })
		return w.hold(c, func() { d.Edit(func(d *DiskFaults) { d.Hang = false }) })
	case chaos.FullDisk:
		d.Edit(func(d *DiskFaults) { d.Full = true })
		return w.hold(c, func() { d.Edit(func(d *DiskFaults) { d.Full = false }) })
	}
	d.Edit(func(d *DiskFaults) { d.FailStore = 1 })
	return func() {}
}

// never is a duration longer than any run. It is used as the sync delay of the fault LieDisk, so that writes never
// become durable.
const never = 1000 * time.Hour

// injectDataLoss injects the faults that destroy a machine's stored data. A machine restarts with an empty disk if its
// log was damaged, because a node refuses to open such a log.
func (w *World) injectDataLoss(f chaos.Fault, m *Machine) (undo func()) {
	if f.Kind == chaos.Corrupt {
		start := w.Down(m, m.Kill)
		return func() {
			w.Wipe(m)
			start()
		}
	}
	m.Disk.Edit(func(d *DiskFaults) { d.SyncLag = never })
	return func() {
		start := w.Down(m, m.PowerOff)
		m.Disk.Edit(func(d *DiskFaults) { d.SyncLag = 0 })
		start()
	}
}

// injectPartition injects a network fault between groups of hosts: either a full partition or a loss of traffic in one
// direction. A node that belongs to two groups can still reach both groups.
func (w *World) injectPartition(f chaos.Fault) (undo func()) {
	return each(w.Machines, func(src *Machine) func() {
		return each(w.Machines, func(dst *Machine) func() {
			if !f.Between(src.Host.Name(), dst.Host.Name()) {
				return func() {}
			}
			w.Net.Cut(src.Host, dst.Host)
			return w.hold(condition{chaos.Cut, src, dst}, func() { w.Net.EditLink(src.Host, dst.Host, func(l *Link) { l.Cut = false }) })
		})
	})
}

// injectLinkFault applies a network fault, such as packet loss, to all links to and from the given machines. It returns
// a function that removes the fault.
func (w *World) injectLinkFault(f chaos.Fault, hit []*Machine) (undo func()) {
	edit := func(sign int) {
		for _, src := range w.Machines {
			for _, dst := range w.Machines {
				if src == dst || !slices.Contains(hit, src) && !slices.Contains(hit, dst) {
					continue
				}
				w.Net.EditLink(src.Host, dst.Host, func(l *Link) {
					switch f.Kind {
					case chaos.Loss:
						l.Loss += float64(sign) * f.Chance
					case chaos.Dup:
						l.Dup += float64(sign) * f.Chance
					case chaos.Reorder:
						l.Reorder += float64(sign) * f.Chance
					case chaos.Stall:
						l.Stall += f.Size * time.Duration(sign)
					case chaos.Delay:
						l.Delay += f.Size * time.Duration(sign)
					}
				})
			}
		}
	}
	edit(+1)
	return func() { edit(-1) }
}
