package call

import (
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"tandem/billing"
	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ledger"
	"tandem/fsm/members"
	"tandem/fsm/rates"
	"tandem/fsm/sounds"
)

// books is a single-node cluster: a real state machine whose commits take a millisecond or never finish.
type books struct {
	mu        sync.Mutex
	state     *fsm.State
	seq       uint64
	deaf      bool // simulates a cluster without a leader
	refuse    error
	cdrs      []calls.CDR
	transfers []ledger.Transfer
	bodies    []core.Kind
	box       []core.Body
	boxSince  map[core.Body]time.Time // when the reported events happened
	boxErr    error
	applied   func(fsm.Applied)
	forgotten int // commands before this index were lost when their node died
	submitted int
	killed    atomic.Bool     // set while a node is being killed, so that it proposes nothing more
	blind     atomic.Bool     // commands are committed but time out, as on a node that applies no entries
	dead      func() bool     // reports whether the proposing node has died; may be nil
	committed func(core.Kind) // called with each proposed command; may be nil
}

const commitTime = time.Millisecond

func logTime() core.Time { return core.Time(time.Now().UnixMicro()) }

func newLedger(t testing.TB) *books {
	l := &books{state: fsm.New(fsm.Config{})}
	l.must(t, &members.NodeUp{Node: "n1", Incarnation: 1, Level: fsm.Level})
	return l
}

// apply commits one command at once.
func (l *books) apply(body core.Body, since time.Time) fsm.Result {
	return l.applyOf(l.incarnation(), body, since)
}

// applyOf commits a command on behalf of the given incarnation of the node.
func (l *books) applyOf(incarnation uint64, body core.Body, since time.Time) fsm.Result {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.seq++
	cmd := core.Command{
		Origin: core.Origin{Node: "n1", Incarnation: incarnation, Seq: l.seq, Low: l.seq}, Age: time.Since(since), Body: body,
	}
	raw, err := fsm.AppendCommand(nil, &cmd)
	if err != nil {
		panic(err)
	}
	if cmd, err = fsm.DecodeCommand(raw); err != nil {
		panic(err)
	}
	out := l.state.Apply(l.state.Index()+1, fsm.Entry{At: logTime(), Commands: []core.Command{cmd}})
	l.cdrs = append(l.cdrs, out.CDRs...)
	l.transfers = append(l.transfers, out.Transfers...)
	l.bodies = append(l.bodies, body.Kind())
	if l.applied != nil {
		l.applied(out)
	}
	return out.Results[0]
}

// incarnation returns the node's current incarnation. Commands from older incarnations are fenced.
func (l *books) incarnation() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	m, _ := l.state.Members.Member("n1")
	return m.Incarnation
}

func (l *books) must(t testing.TB, body core.Body) fsm.Result {
	t.Helper()
	r := l.apply(body, time.Now())
	if r.Code != core.OK {
		t.Fatalf("%T: code %d, %s", body, r.Code, r.Detail)
	}
	return r
}

// Submit commits a command after a millisecond. Without a leader, the command waits until there is a leader or until it
// times out.
func (l *books) Submit(cmd Command, done func(fsm.Result, error)) {
	if l.killed.Load() {
		done(fsm.Result{}, cluster.ErrTimeout)
		return
	}
	incarnation := l.incarnation()
	l.mu.Lock()
	l.submitted++
	number := l.submitted
	l.mu.Unlock()
	time.AfterFunc(commitTime, func() { l.commit(incarnation, number, cmd, done) })
}

// forget drops the pending commands, as if their node had died, and restores the leader.
func (l *books) forget() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.forgotten, l.deaf = l.submitted, false
}

func (l *books) commit(incarnation uint64, number int, cmd Command, done func(fsm.Result, error)) {
	l.mu.Lock()
	switch {
	case number <= l.forgotten, l.dead != nil && l.dead():
		l.mu.Unlock()
		return
	case l.refuse != nil:
		err := l.refuse
		l.mu.Unlock()
		done(fsm.Result{}, err)
		return
	case l.deaf && !time.Now().Before(cmd.Until):
		l.mu.Unlock()
		done(fsm.Result{}, cluster.ErrTimeout)
		return
	case l.deaf:
		l.mu.Unlock()
		time.AfterFunc(10*time.Millisecond, func() { l.commit(incarnation, number, cmd, done) })
		return
	}
	l.mu.Unlock()
	r := l.applyOf(incarnation, cmd.Body, cmd.Since)
	if l.committed != nil {
		l.committed(cmd.Body.Kind())
	}
	if l.blind.Load() {
		time.AfterFunc(time.Until(cmd.Until), func() { done(fsm.Result{}, cluster.ErrTimeout) })
		return
	}
	done(r, nil)
}

// watch sets two callbacks: dead reports whether the proposer has died, and committed is called for each commit.
func (l *books) watch(dead func() bool, committed func(core.Kind)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.dead, l.committed = dead, committed
}

func (l *books) setDeaf(on bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.deaf = on
}

// failDisk sets the error of all writes to the outbox, and returns the previous error.
func (l *books) failDisk(err error) (was error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	was, l.boxErr = l.boxErr, err
	return was
}

// Put stores a settlement in memory.
func (l *books) Put(body core.Body, since time.Time) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.boxErr != nil {
		return l.boxErr
	}
	if l.boxSince == nil {
		l.boxSince = map[core.Body]time.Time{}
	}
	l.box, l.boxSince[body] = append(l.box, body), since
	return nil
}

func (l *books) Call(id core.CallID) (calls.Call, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.state.Calls.Call(id)
}

func (l *books) Ended(id core.CallID) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	_, ok := l.state.Calls.Ended(id)
	return ok
}

func (l *books) AwaitsBye(id core.CallID, by core.Party) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.state.Calls.AwaitsBye(id, by, logTime())
}

func (l *books) AwaitsProof(id core.CallID) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.state.Calls.AwaitsProof(id)
}

func (l *books) Since(g core.Gate) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.state.Level() >= uint16(g)
}

func (l *books) LogTime() core.Time { return logTime() }

// params returns the current system parameters.
func (l *books) params() *core.Params {
	l.mu.Lock()
	defer l.mu.Unlock()
	p := l.state.Params()
	return &p
}

// live returns the records of all live calls.
func (l *books) live() []calls.Call {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.state.Calls.List(calls.CallFilter{}, core.CallID{}, 0)
}

func (l *books) lastCDR(t testing.TB) calls.CDR {
	t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.cdrs) == 0 {
		t.Fatal("no cdr was written")
	}
	return l.cdrs[len(l.cdrs)-1]
}

// lastCDRWhere returns the newest CDR that matches, or the zero CDR.
func (l *books) lastCDRWhere(matches func(calls.CDR) bool) (last calls.CDR) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, r := range l.cdrs {
		if matches(r) {
			last = r
		}
	}
	return last
}

func (l *books) account(t testing.TB, id string) ledger.Account {
	t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	a, ok := l.state.Ledger.Account(id)
	if !ok {
		t.Fatalf("account %s not found", id)
	}
	return a
}

// setUp creates a customer with money, a carrier, a mapping gateway and the routing gateways.
func (l *books) setUp(t testing.TB, funds string, source string, gateways map[string]string) {
	t.Helper()
	l.must(t, &fsm.Put{Record: &rates.RateTable{ID: "retail", Currency: "EUR"}})
	l.must(t, &fsm.Put{Record: &rates.RateTable{ID: "cost", Currency: "EUR"}})
	for table, price := range map[string]string{"retail": "0.60", "cost": "0.30"} {
		l.must(t, &rates.ImportRates{Table: table, Version: 1, Rows: rates.PackRates([]rates.RateRow{
			{Prefix: "44", Area: "UK", Price: price4(t, price), First: 1, Next: 1},
		})})
		l.must(t, &rates.ActivateRates{Table: table, Version: 1, Rows: 1})
	}
	l.must(t, &fsm.Put{Record: &ledger.Account{ID: "c1", Type: ledger.Customer, Currency: "EUR", RateTable: "retail"}})
	l.must(t, &fsm.Put{Record: &ledger.Account{ID: "v1", Type: ledger.Carrier, Currency: "EUR", RateTable: "cost"}})
	amount, err := billing.ParseAmount(funds)
	if err != nil {
		t.Fatal(err)
	}
	if amount != 0 {
		l.must(t, &ledger.TopUp{Account: "c1", Amount: amount})
	}
	prefix, err := core.ParsePrefix(source)
	if err != nil {
		t.Fatal(err)
	}
	l.must(t, &fsm.Put{Record: &directory.MappingGateway{ID: "in", Account: "c1", Addrs: []core.Prefix{prefix}}})
	priority := int32(0)
	for _, id := range []string{"gw1", "gw2", "gw3"} {
		where, ok := gateways[id]
		if !ok {
			continue
		}
		addr, err := core.ParseAddr(where)
		if err != nil {
			t.Fatal(err)
		}
		priority++
		l.must(t, &fsm.Put{Record: &directory.RoutingGateway{
			AllowUnknownCost: true, // some tests sell destinations that the carrier has no price for

			ID: id, Account: "v1", Prefixes: []string{"44"}, Priority: priority, Addrs: []core.Addr{addr},
		}})
	}
}

func price4(t testing.TB, s string) billing.Price {
	t.Helper()
	p, err := billing.ParsePrice(s)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

var errDisk = errors.New("disk is gone")

func (l *books) Sound(name string) (sounds.Sound, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.state.Calls.Sound(name)
}

func (l *books) TalkTime(id core.CallID) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.state.Calls.TalkTime(id)
}

func (l *books) sender(refused *calls.StartCall) calls.Plan {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.state.Calls.Sender(refused)
}

func (l *books) emergency(start *calls.StartCall) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.state.Calls.Emergency(start, logTime())
}

func (l *books) anyPassList() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.state.Directory.AnyPassList()
}

func (l *books) NoticeTime(id core.CallID, leg calls.Legs) core.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.state.Calls.NoticeTime(id, leg)
}

func (l *books) RoutingGateway(id string) (directory.RoutingGateway, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.state.Directory.RoutingGateway(id)
}
