package sim

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"tandem/chaos"
)

// Program is what runs on a machine: it serves until ctx ends and returns after its goroutines
// have. Its sockets come from the incarnation's Process, its stores from its Volume. An error
// that it returns while it should serve is its crash.
type Program func(ctx context.Context, inc *Incarnation) error

// Incarnation is one run of a program, from its start to its death.
type Incarnation struct {
	*Process
	Volume *Volume
	Number int // 1 for the first

	stop context.CancelFunc
	over chan struct{} // closed when the program has returned
	err  error         // of the program or of its stop
}

// Machine is a host with a disk and a program.
type Machine struct {
	Host *Host
	Disk *Disk
	// Died runs in the moment in which an incarnation ends without having been stopped, for
	// the files that its program has beside the disk: goroutines outlive it, and
	// what they still write must be lost. It may be nil.
	Died    func()
	program Program

	mu           sync.Mutex // guards what follows
	incarnations []*Incarnation
	on           bool // the last of incarnations runs
}

// World is a network of machines that faults can be applied to.
type World struct {
	Net      *Net
	Machines []*Machine
	// Leader names the machine that leads, empty for none. Transfer asks a
	// machine to hand leadership over. A schedule that needs them and does not
	// find them is an error.
	Leader   func() string
	Transfer func(m *Machine)
	// Remove takes a machine that has stopped out of the cluster, Forget removes what
	// its program keeps beside the disk. Both may be nil.
	Remove, Forget func(m *Machine)
}

// Add puts a machine into the world. Its program starts with Start.
func (w *World) Add(name string, addr netip.Addr, program Program) *Machine {
	m := &Machine{Host: w.Net.Host(name, addr), Disk: NewDisk(), program: program}
	w.Machines = append(w.Machines, m)
	return m
}

// Close stops every machine and waits for the programs of all incarnations, also of
// the dead ones. It returns the errors of programs that ended by themselves.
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

// Start begins an incarnation of the program, if none is running.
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

// crashed takes an incarnation out of service whose program has ended by itself.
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

// die ends the running incarnation by an accident.
func (m *Machine) die(how func(*Incarnation)) {
	m.end(func(inc *Incarnation) {
		how(inc)
		if m.Died != nil {
			m.Died()
		}
	})
}

// end takes the running incarnation out of service by its last act; a dead program
// still gets to know, so that its goroutines end.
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

// Stop ends the program in good order and waits for it.
func (m *Machine) Stop() {
	if inc := m.end(func(*Incarnation) {}); inc != nil {
		<-inc.over
		if n := inc.open(); n > 0 && inc.err == nil {
			inc.err = fmt.Errorf("stopped and left %d sockets open", n)
		}
		inc.Kill()
		m.Disk.Kill()
	}
}

// Kill is kill -9 of the program.
func (m *Machine) Kill() { m.die(func(inc *Incarnation) { m.Disk.Kill(); inc.Kill() }) }

// Vanish cuts the machine off for good, with all that runs on it.
func (m *Machine) Vanish() { m.die(func(*Incarnation) { m.Disk.Kill(); m.Host.Vanish() }) }

// PowerOff ends the machine at once; what its disk had not synced is lost.
func (m *Machine) PowerOff() { m.die(func(*Incarnation) { m.Disk.Crash(); m.Host.Vanish() }) }

// Run applies a schedule: each fault at its time, and its end after its For. It
// returns when the last one has ended, or ctx has.
func (w *World) Run(ctx context.Context, s chaos.Schedule) error {
	start := time.Now()
	var endings sync.WaitGroup
	defer endings.Wait()
	for _, f := range s {
		if !sleep(ctx, time.Until(start.Add(f.At))) {
			return ctx.Err()
		}
		undo, err := w.strike(f)
		if err != nil {
			return fmt.Errorf("%v: %w", f, err)
		}
		if f.For > 0 {
			endings.Go(func() {
				sleep(ctx, f.For)
				undo()
			})
		}
	}
	return nil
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
