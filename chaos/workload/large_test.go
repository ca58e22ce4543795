package workload_test

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"tandem/billing"
	"tandem/chaos/workload"
	"tandem/cluster/memory"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ledger"
	"tandem/fsm/members"
	"tandem/fsm/rates"
)

var size = flag.Int("size", 1, "size of the state in TestLarge, in thousandths of the full size")

// TestLarge builds a large installation, and measures how long each kind of log entry and query blocks Apply. It logs
// the times and never fails because of them. "make large" runs it at the full size.
func TestLarge(t *testing.T) {
	runtime.LockOSThread() // for the CPU time of the thread
	defer runtime.UnlockOSThread()
	m := newMeasurement(t, *size)
	midnight := m.now.Add(time.Hour)
	m.step("create rates and accounts", func() { m.Build(m.operate) })
	for i := range 10 {
		m.index(i, 1)
	}
	m.heap("without calls")
	for _, n := range largeNodes {
		m.up(n, 1)
	}
	m.now = midnight.Add(-time.Minute)
	m.step("start calls", func() {
		for len(m.live) < m.Calls() {
			m.apply(m.newCalls()...)
		}
	})
	m.heap("with calls")
	m.step("calls and payments", func() { m.traffic(1100) })
	m.now = max(m.now, midnight)
	m.step("calls and rents at midnight", func() { m.traffic(500) })
	m.administer()
	m.query()
	m.failOver()
	file := filepath.Join(t.TempDir(), "snapshot")
	m.snapshot(file)
	m.worstMoments()
	m.restart(file)
}

var largeNodes = []core.NodeID{"n1", "n2", "n3"}

// measurement holds a large state and the times that were measured on it.
type measurement struct {
	workload.Large
	t       *testing.T
	state   *fsm.State
	now     core.Time
	random  *rand.Rand
	live    []core.CallID // oldest first
	started int
	current step
}

// newMeasurement returns an empty state, one hour before midnight.
func newMeasurement(t *testing.T, size int) *measurement {
	return &measurement{
		Large: workload.Large(size), t: t, state: fsm.New(fsm.Config{}), random: rand.New(rand.NewPCG(1, 2)),
		now: core.Time(time.Date(2027, time.February, 28, 23, 0, 0, 0, time.UTC).UnixMicro()),
	}
}

// step holds the longest times for which one kind of work blocked the state.
type step struct {
	count, slow int
	cpu, wall   time.Duration
}

func (m *measurement) step(name string, run func()) {
	m.current = step{}
	run()
	s := m.current
	m.t.Logf("%-40s %6d times, longest %6.1f ms of CPU and %6.1f ms in all; %d above 50 ms of CPU",
		name, s.count, s.cpu.Seconds()*1000, s.wall.Seconds()*1000, s.slow)
}

// timed returns the CPU time that the calling thread spends in run, and the time that passes. The CPU time includes
// page faults and help for the garbage collector, but does not depend on what else the machine is doing.
func timed(run func()) (cpu, wall time.Duration) {
	var before, after unix.Timespec
	began := time.Now()
	_ = unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &before) // fails only for an unknown clock
	run()
	_ = unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &after)
	return time.Duration(after.Nano() - before.Nano()), time.Since(began)
}

// blocking runs work during which a node could not apply another entry.
func (m *measurement) blocking(run func()) {
	cpu, wall := timed(run)
	s := &m.current
	if s.count, s.cpu, s.wall = s.count+1, max(s.cpu, cpu), max(s.wall, wall); cpu > 50*time.Millisecond {
		s.slow++
	}
}

func (m *measurement) apply(commands ...core.Command) {
	m.now = m.now.Add(10 * time.Millisecond)
	var out fsm.Applied
	m.blocking(func() { out = m.state.Apply(m.state.Index()+1, fsm.Entry{At: m.now, Commands: commands}) })
	for i, r := range out.Results {
		if r.Code != core.OK {
			m.t.Fatalf("%s: %s %s", commands[i].Body.Kind(), r.Code, r.Detail)
		}
	}
}

// operate applies an operator's commands in one entry.
func (m *measurement) operate(bodies ...core.Body) {
	commands := make([]core.Command, len(bodies))
	for i, b := range bodies {
		commands[i].Body = b
	}
	m.apply(commands...)
}

func (m *measurement) from(n core.NodeID, b core.Body) core.Command {
	member, _ := m.state.Members.Member(n)
	return core.Command{Origin: core.Origin{Node: n, Incarnation: member.Incarnation}, Body: b}
}

func addressOf(n core.NodeID) string { return "10.0.0." + string(n[1:]) }

func (m *measurement) up(n core.NodeID, incarnation uint64) {
	m.operate(&members.NodeUp{Node: n, Incarnation: incarnation, Level: fsm.Level, Addresses: []members.ServiceAddress{{IP: addressOf(n)}}})
}

// index builds the index of a rate table, which a node does in the background.
func (m *measurement) index(table int, version uint64) {
	chunks, _ := m.state.Rates.RateChunks(m.Table(table), version)
	index, err := rates.BuildIndex(chunks, nil)
	if err != nil {
		m.t.Fatal(err)
	}
	m.state.Rates.InstallIndex(index)
}

func (m *measurement) heap(when string) {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	var usage unix.Rusage
	_ = unix.Getrusage(unix.RUSAGE_SELF, &usage) // fails only for an invalid argument
	m.t.Logf("heap %s: %d MB in use, %d MB obtained from the kernel, at most %d MB resident",
		when, stats.HeapAlloc>>20, stats.Sys>>20, usage.Maxrss>>10)
}

// newCalls returns the commands that start and answer 20 calls, with SIP and media data of the usual sizes.
func (m *measurement) newCalls() (commands []core.Command) {
	data := func(n int) []byte { return bytes.Repeat([]byte{'x'}, n) }
	for range 20 {
		var id core.CallID
		binary.BigEndian.PutUint64(id[:], m.random.Uint64())
		m.live, m.started = append(m.live, id), m.started+1
		address, _ := m.state.Members.Address(addressOf(largeNodes[m.started%len(largeNodes)]))
		commands = append(commands,
			m.from(address.Owner, &calls.StartCall{
				Call: id, Source: m.Source(m.started), SourceVia: "udp", SIPCallID: fmt.Sprintf("%x", id), ServiceAddr: address.IP,
				Caller: fmt.Sprintf("4420%08d", m.started), Callee: m.Prefix(m.random.Int()) + fmt.Sprintf("%03d", m.started%1000),
				Invite: data(300), Offer: data(250),
			}),
			m.from(address.Owner, &calls.AnswerCall{Call: id, Epoch: 1, DialogA: data(500), DialogB: data(500), Media: data(100)}))
	}
	return commands
}

// traffic applies entries in which 20 calls start, 20 are extended, 20 end and a customer pays. Each node sends a
// heartbeat every 100 entries.
func (m *measurement) traffic(entries int) {
	for n := range min(entries, 10*int(m.Large)) {
		var commands []core.Command
		rest := m.live[20:]
		first := m.random.IntN(len(rest))
		for i, id := range m.live[:20] {
			c, _ := m.state.Calls.Call(id)
			commands = append(commands, m.from(c.Owner, &calls.EndCall{Call: id, Epoch: c.Epoch, How: calls.EndFact, By: core.ByCaller, Reason: core.EndNormal}))
			c, _ = m.state.Calls.Call(rest[(first+i)%len(rest)])
			commands = append(commands, m.from(c.Owner, &calls.ExtendCall{Call: c.ID, Epoch: c.Epoch, QuotaSeq: c.QuotaSeq + 1}))
		}
		for _, member := range m.state.Members.List() {
			if member.Up && n%100 == 0 {
				commands = append(commands, m.from(member.Node, &calls.Beat{}))
			}
		}
		m.live = rest
		payment := core.Command{Body: &ledger.TopUp{Account: m.Account(m.random.Int()), Amount: billing.Unit}}
		m.apply(append(append(commands, payment), m.newCalls()...)...)
	}
}

// administer applies the operators' commands whose work could grow with the size of the state.
func (m *measurement) administer() {
	m.step("replace a rate table twice", func() {
		m.Import(1, 2, m.operate)
		m.Import(1, 3, m.operate)
	})
	m.index(1, 3)
	m.step("change a parameter", func() { m.operate(&core.SetParameter{Name: "CALL_MAX_DURATION", Value: "7200"}) })
	m.step("switch the counting of callers", func() {
		m.operate(&core.SetParameter{Name: "SS_BLACK_LIST_CALLER_CONCURRENT_LIMIT", Value: "5"})
		m.operate(&core.SetParameter{Name: "CENTRAL_CROSS_ACCOUNT", Value: "1"})
		m.operate(&core.SetParameter{Name: "CENTRAL_CROSS_ACCOUNT", Value: "0"})
		m.operate(&core.SetParameter{Name: "SS_BLACK_LIST_CALLER_CONCURRENT_LIMIT", Value: "None"})
	})
	m.step("move the time forward", func() {
		m.operate(&fsm.AdvanceTime{To: m.now.Add(time.Second)})
		m.now = m.state.At()
	})
	m.step("calls after the time has moved", func() { m.traffic(1100) })
	m.step("create 20 phones", func() {
		var phones []core.Body
		for i := range 20 {
			phones = append(phones, &fsm.Put{Record: &directory.Phone{Number: fmt.Sprint(8000 + i), Account: m.Account(i)}})
		}
		m.operate(phones...)
	})
	m.step("create and delete a customer", func() {
		m.operate(&fsm.Put{Record: &ledger.Account{ID: "brief", Type: ledger.Customer, Currency: "USD"}})
		m.operate(&fsm.Delete{Entity: core.SubjectAccount, ID: "brief"})
	})
	m.step("create and delete a carrier", func() {
		m.operate(&fsm.Put{Record: &ledger.Account{ID: "brief", Type: ledger.Carrier, Currency: "USD"}})
		m.operate(&fsm.Delete{Entity: core.SubjectAccount, ID: "brief"})
	})
	m.step("try to delete a rate table in use", func() {
		entry := fsm.Entry{At: m.now, Commands: []core.Command{{Body: &fsm.Delete{Entity: core.SubjectRateTable, ID: m.Table(0)}}}}
		m.blocking(func() { m.state.Apply(m.state.Index()+1, entry) })
	})
}

// query runs the largest queries of a node.
func (m *measurement) query() {
	for _, q := range []struct {
		name string
		run  func()
	}{
		{"ledger sums", func() { _, _ = m.state.Ledger.OperatorSums() }},
		{"a page of accounts", func() { m.state.Ledger.Accounts("", 0) }},
		{"a page of calls", func() { m.state.Calls.List(calls.CallFilter{}, core.CallID{}, 0) }},
		{"the calls of a gateway", func() { m.state.Calls.List(calls.CallFilter{RoutingGateway: "idle"}, core.CallID{}, 0) }},
		{"the IDs of all calls", func() { m.state.Calls.IDs() }},
		{"the calls of a node", func() { m.state.Calls.OwnedCalls("n1", 1) }},
	} {
		m.step("read "+q.name, func() { m.blocking(q.run) })
	}
}

// failOver moves a third of the calls to another node and back.
func (m *measurement) failOver() {
	m.step("a node dies", func() { m.operate(&members.NodeDown{Node: "n3", Incarnation: 1, Exited: true}) })
	m.step("calls after the failover", func() { m.traffic(100) })
	m.step("the node returns and gets its calls back", func() {
		m.up("n3", 2)
		address, _ := m.state.Members.Address(addressOf("n3"))
		m.apply(m.from(address.Owner, &members.HandOver{IP: address.IP, To: "n3"}))
	})
	m.step("calls after the hand-over", func() { m.traffic(1100) })
}

// snapshot writes and verifies a snapshot as a node does, while calls continue and a node dies.
func (m *measurement) snapshot(file string) {
	var view *fsm.View
	m.step("take a snapshot", func() { m.blocking(func() { view = m.state.Snapshot() }) })
	done, died := make(chan error, 1), make(chan struct{})
	go func() {
		lift := memory.Limit()
		err := m.persist(view, file)
		<-died
		view.Release()
		lift()
		done <- err
	}()
	m.step("calls during the snapshot", func() { m.traffic(1100) })
	m.step("a node dies during the snapshot", func() { m.operate(&members.NodeDown{Node: "n2", Incarnation: 1, Exited: true}) })
	close(died)
	m.step("calls until the snapshot is verified", func() {
		for pace := time.Tick(50 * time.Millisecond); len(done) == 0; <-pace {
			m.traffic(1)
		}
		m.traffic(1100)
	})
	if err := <-done; err != nil {
		m.t.Fatal(err)
	}
	if err := m.state.Check(); err != nil || m.state.Counts().Calls != m.Calls() {
		m.t.Fatalf("%d of %d calls are live; check: %v", m.state.Counts().Calls, m.Calls(), err)
	}
	m.heap("at the end")
}

// persist writes a snapshot to a file, restores it and compares the hashes.
func (m *measurement) persist(view *fsm.View, path string) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	file, err := os.Create(path)
	if err != nil {
		return err
	}
	defer file.Close()
	var saved fsm.Saved
	cpu, wall := timed(func() { saved, err = view.Save(file) })
	if err != nil {
		return err
	}
	m.t.Logf("snapshot of %d MB hashed and written in %.1f s of CPU and %.1f s in all", saved.Bytes>>20, cpu.Seconds(), wall.Seconds())
	if _, err := file.Seek(0, 0); err != nil {
		return err
	}
	var restored *fsm.State
	cpu, wall = timed(func() { restored, err = fsm.Features{}.RestoreBeside(view, bufio.NewReader(file)) })
	if err != nil {
		return err
	}
	m.t.Logf("snapshot restored for verification in %.1f s of CPU and %.1f s in all", cpu.Seconds(), wall.Seconds())
	if restored.Hash() != saved.Full {
		return fmt.Errorf("the snapshot restores to hash %x, but the state had hash %x", restored.Hash(), saved.Full)
	}
	return restored.Check()
}

// worstMoments restarts a node with a third of the calls at the two moments at which moving calls costs most.
func (m *measurement) worstMoments() {
	const checkpointEvery = 1024 // log entries
	member, _ := m.state.Members.Member("n1")
	if m.state.Calls.CountOwned("n3") < m.state.Calls.CountOwned("n1") {
		member, _ = m.state.Members.Member("n3")
	}
	for (m.state.Index()+1)%checkpointEvery != 0 {
		m.apply()
	}
	m.step("a node restarts at a checkpoint", func() { m.up(member.Node, member.Incarnation+1) })
	m.step("calls after the checkpoint", func() { m.traffic(500) })
	defer m.state.Snapshot().Release()
	m.step("a node restarts as a snapshot begins", func() { m.up(member.Node, member.Incarnation+2) })
}

// restart restores the snapshot into an empty heap, as a node does when it starts.
func (m *measurement) restart(path string) {
	m.state = nil
	debug.FreeOSMemory()
	file, err := os.Open(path)
	if err != nil {
		m.t.Fatal(err)
	}
	defer file.Close()
	cpu, wall := timed(func() { m.state, err = fsm.Restore(file) })
	if err != nil {
		m.t.Fatal(err)
	}
	m.t.Logf("snapshot restored after a restart in %.1f s of CPU and %.1f s in all", cpu.Seconds(), wall.Seconds())
	m.heap("after the restart")
}
