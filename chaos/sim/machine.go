package sim

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"tandem/chaos"
)

// Program is the code that runs on a simulated machine. It must run until ctx ends, and then wait for its goroutines.
// Returning earlier counts as a crash. It opens sockets through inc.Process and stores data in inc.Volume.
type Program func(ctx context.Context, inc *Incarnation) error

// Incarnation is one run of the program on a simulated machine. Each restart of the machine creates a new Incarnation.
type Incarnation struct {
	*Process
	Volume *Volume
	Number int // counts the incarnations, starting at 1

	stop context.CancelFunc
	over chan struct{} // closed when the program has returned
	err  error         // error from the program or from its shutdown
}

// Machine is a host with a disk and a program.
type Machine struct {
	Host *Host
	Disk *Disk
	// Died is called when the simulated process is killed or crashes. Its goroutines keep running, so a test can use
	// Died to discard what they later write to real files outside the simulated disk. Died may be nil.
	Died    func()
	program Program

	mu           sync.Mutex // guards the fields below
	incarnations []*Incarnation
	on           bool // the newest incarnation is running
}

// World is a network of machines that faults can be applied to.
type World struct {
	Net      *Net
	Machines []*Machine
	// Leader returns the name of the machine that is the Raft leader, or "". Transfer asks a machine to hand over the
	// leadership. They are required if a fault schedule selects machines by role, such as "leader", or transfers the
	// leadership.
	Leader   func() string
	Transfer func(m *Machine)
	// Operate performs the faults Drain, Upgrade and Remove, which need an operator who knows the program. It returns a
	// function that undoes the action.
	Operate func(kind chaos.Kind, m *Machine) (undo func())
	// Forget deletes the files that a machine's program has written outside the simulated disk. It may be nil.
	Forget func(m *Machine)

	mu       sync.Mutex        // guards the fields below
	held     map[condition]int // the number of active faults that cause each condition
	injected []injected
}

// injected is a fault that Run has injected. The field to is zero while the fault lasts.
type injected struct {
	fault    chaos.Fault
	from, to time.Time
}

// Add adds a machine to the world. Call Start to start its program.
func (w *World) Add(name string, addr netip.Addr, program Program) *Machine {
	m := &Machine{Host: w.Net.Host(name, addr), Disk: NewDisk(), program: program}
	w.Machines = append(w.Machines, m)
	return m
}

// Close stops every simulated machine, and waits until all programs that were ever started on them have exited,
// including programs that were killed. It returns the errors of programs that crashed or did not stop cleanly.
func (w *World) Close() (crashes []error) {
	for _, m := range w.Machines {
		if inc := m.Incarnation(); inc != nil {
			inc.Thaw()
			m.Disk.Edit(func(f *DiskFaults) { *f = DiskFaults{} })
		}
	}
	for _, m := range w.Machines {
		m.Stop()
	}
	for _, m := range w.Machines {
		for _, inc := range m.all() {
			<-inc.over
			if inc.err != nil {
				crashes = append(crashes, fmt.Errorf("%s, incarnation %d: %w", m.Host.Name(), inc.Number, inc.err))
			}
		}
	}
	return crashes
}

// Start boots the simulated machine and starts its program. It does nothing if the machine is already running.
func (m *Machine) Start() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.on {
		return
	}
	m.Host.Boot()
	ctx, stop := context.WithCancel(context.Background())
	inc := &Incarnation{
		Process: m.Host.Start(), Volume: m.Disk.Open(), Number: len(m.incarnations) + 1,
		stop: stop, over: make(chan struct{}),
	}
	m.incarnations, m.on = append(m.incarnations, inc), true
	go func() {
		defer close(inc.over)
		if err := m.program(ctx, inc); ctx.Err() == nil {
			inc.err = err
			m.crashed(inc)
		}
	}()
}

// crashed kills the simulated machine after the process running on it has exited unexpectedly. It does nothing if the
// machine has already been stopped or restarted.
func (m *Machine) crashed(inc *Incarnation) {
	if m.Incarnation() == inc {
		m.Kill()
	}
}

// Incarnation returns the incarnation that is running, nil if none is.
func (m *Machine) Incarnation() *Incarnation {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.on {
		return nil
	}
	return m.incarnations[len(m.incarnations)-1]
}

func (m *Machine) all() []*Incarnation {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.incarnations)
}

// die ends the running incarnation abruptly. Its argument is a function that simulates the kind of failure.
func (m *Machine) die(how func(*Incarnation)) {
	m.end(func(inc *Incarnation) {
		how(inc)
		if m.Died != nil {
			m.Died()
		}
	})
}

// end stops the program that runs on the simulated machine. The given function does the stopping, for example by
// killing the process. The program's context is then cancelled, so that its goroutines end even after a simulated
// crash.
func (m *Machine) end(die func(*Incarnation)) *Incarnation {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.on {
		return nil
	}
	m.on = false
	inc := m.incarnations[len(m.incarnations)-1]
	die(inc)
	inc.stop()
	return inc
}

// Stop gracefully shuts down the program that runs on the simulated machine, and waits for the program to exit. A
// frozen program begins to shut down only when it resumes, as it would after SIGTERM.
func (m *Machine) Stop() {
	if inc := m.Incarnation(); inc != nil {
		inc.awaitThaw()
	}
	if inc := m.end(func(*Incarnation) {}); inc != nil {
		<-inc.over
		if open := inc.open(); open != nil && inc.err == nil {
			inc.err = fmt.Errorf("stopped and left sockets open: %v", open)
		}
		inc.Kill()
		m.Disk.Kill()
	}
}

// Kill simulates SIGKILL of the program.
func (m *Machine) Kill() { m.die(func(inc *Incarnation) { m.Disk.Kill(); inc.Kill() }) }

// Vanish makes the machine and all its processes stop responding, without notice to their peers.
func (m *Machine) Vanish() { m.die(func(*Incarnation) { m.Disk.Kill(); m.Host.Vanish() }) }

// PowerOff stops the machine at once. Writes that its disk has not synced are lost.
func (m *Machine) PowerOff() { m.die(func(*Incarnation) { m.Disk.Crash(); m.Host.Vanish() }) }

// Run applies a schedule, whose faults may overlap. It injects each fault at its time and undoes it after its duration.
// It returns when the last fault is over or ctx ends.
func (w *World) Run(ctx context.Context, s chaos.Schedule) error {
	start := time.Now()
	var faults sync.WaitGroup
	defer faults.Wait()
	for _, f := range s {
		if !sleep(ctx, time.Until(start.Add(f.At))) {
			return ctx.Err()
		}
		named, err := w.Resolve(f)
		if err != nil {
			return fmt.Errorf("%v: %w", f, err)
		}
		faults.Go(func() { w.inject(ctx, named) })
	}
	return nil
}

// inject applies one fault from its beginning to its end, and records it.
func (w *World) inject(ctx context.Context, f chaos.Fault) {
	w.mu.Lock()
	i := len(w.injected)
	w.injected = append(w.injected, injected{fault: f, from: time.Now()})
	w.mu.Unlock()
	if undo := w.injectFault(f); f.For > 0 {
		sleep(ctx, f.For)
		undo()
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.injected[i].to = time.Now()
}

// Struck returns the faults that Run has injected, in the order in which they began. Times are measured from begin.
func (w *World) Struck(begin time.Time) (all []chaos.Struck) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, f := range w.injected {
		all = append(all, chaos.Struck{Fault: f.fault, From: f.from.Sub(begin), To: cmp.Or(f.to, time.Now()).Sub(begin)})
	}
	return all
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
