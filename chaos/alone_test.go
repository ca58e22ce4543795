package chaos_test

import (
	"bytes"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"tandem/billing"
	"tandem/chaos"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ledger"
	"tandem/fsm/members"
	"tandem/fsm/rates"
)

var (
	seeds = flag.Uint64("seeds", 0, "how many seeds each swarm runs; 0: its own number")
	from  = flag.Uint64("from", 1, "the first of them")
)

// alone is the state machine by itself under random commands: a replica that
// applies the log, one that is restored from a snapshot now and then, and a model
// of what they must answer.
type alone struct {
	dice  *rand.Rand
	state *fsm.State
	twin  *fsm.State // restored now and then
	index uint64
	at    core.Time
	found []string

	incarnations map[core.NodeID]uint64 // incarnations
	seqs         map[core.NodeID]uint64
	sent         []core.Command             // the newest, to be repeated
	replies      map[core.Origin]fsm.Result // first answers
	paid         map[string]billing.Amount  // by account, what was acknowledged
	calls        []core.CallID              // begun
	epoch        map[core.CallID]core.Epoch // highest seen
	spot         map[string]members.Address // last look at each service address
	cdrs         map[core.CallID]int        // originals
	final        chaos.Final
}

func (a *alone) bad(format string, args ...any) {
	a.found = append(a.found, fmt.Sprintf("index %d: ", a.index)+fmt.Sprintf(format, args...))
}

// newAlone begins with three nodes, two customers, two carriers and rates.
func newAlone(seed uint64) *alone {
	key := [16]byte{byte(seed)}
	a := &alone{
		dice: rand.New(rand.NewPCG(seed, 2)), state: fsm.New(fsm.Config{HashKey: key}), twin: fsm.New(fsm.Config{HashKey: key}), at: bigBang,
		incarnations: map[core.NodeID]uint64{}, seqs: map[core.NodeID]uint64{}, replies: map[core.Origin]fsm.Result{}, paid: map[string]billing.Amount{},
		epoch: map[core.CallID]core.Epoch{}, spot: map[string]members.Address{}, cdrs: map[core.CallID]int{},
	}
	for _, n := range nodesAlone {
		a.rise(n)
	}
	for table, price := range map[string]billing.Price{"sell": 60_000_000, "buy": 30_000_000} {
		a.do(&fsm.Put{Record: &rates.RateTable{ID: table, Currency: "USD"}})
		a.do(&rates.ImportRates{Table: table, Version: 1, Rows: rates.PackRates([]rates.RateRow{{Prefix: "86", Price: price, First: 1, Next: 1}})})
		a.do(&rates.ActivateRates{Table: table, Version: 1, Rows: 1})
	}
	for i, id := range []string{"acme", "blue"} {
		a.do(&fsm.Put{Record: &ledger.Account{ID: id, Type: ledger.Client, Currency: "USD", RateTable: "sell"}})
		a.do(&fsm.Put{Record: &directory.MappingGateway{ID: id + "-in", Account: id, Addrs: []core.Prefix{{IP: phone(i).IP, Bits: 128}}}})
	}
	for i, id := range []string{"telco", "other"} {
		a.do(&fsm.Put{Record: &ledger.Account{ID: id, Type: ledger.Vendor, Currency: "USD", RateTable: "buy"}})
		a.do(&fsm.Put{Record: &directory.RoutingGateway{ID: id + "-out", Account: id, Prefixes: []string{"86"}, Addrs: []core.Addr{phone(9 + i)}}})
	}
	return a
}

// bigBang is when the log begins.
const bigBang core.Time = 1e15

var nodesAlone = []core.NodeID{"n1", "n2", "n3"}

// phone is a signalling address.
func phone(i int) core.Addr {
	return core.Addr{IP: [16]byte{10: 0xff, 11: 0xff, 12: 10, 13: 0, 14: 2, 15: byte(i + 1)}, Port: 5060}
}

// rise announces a new incarnation of a node with its service address.
func (a *alone) rise(n core.NodeID) {
	a.incarnations[n]++
	a.seqs[n] = 0
	ip := "10.0.9." + string(n[1:])
	a.from(n, &members.NodeUp{
		Node: n, Incarnation: a.incarnations[n], Level: fsm.Level, Addresses: []members.ServiceAddress{{IP: ip, Public: ip, Move: "bind"}},
	})
}

// do commits a command of an operator.
func (a *alone) do(body core.Body) fsm.Result { return a.from("n1", body) }

// from commits a command that a node proposes.
func (a *alone) from(n core.NodeID, body core.Body) fsm.Result {
	a.seqs[n]++
	seq := a.seqs[n]
	low := uint64(1)
	if seq > 20 {
		low = seq - 20
	}
	cmd := core.Command{Origin: core.Origin{Node: n, Incarnation: a.incarnations[n], Seq: seq, Low: low}, Age: time.Duration(a.dice.IntN(3000)) * time.Millisecond, Body: body}
	if top, ok := body.(*ledger.TopUp); ok {
		cmd.Key = "till/" + top.Memo
	}
	return a.commit(cmd)
}

// commit applies one command on both replicas and holds the answer against the
// model.
func (a *alone) commit(cmd core.Command) fsm.Result {
	before, doomed := a.look(cmd.Body), a.doomed(cmd.Body)
	a.index++
	a.at += core.Time(a.dice.IntN(200_000))
	entry := fsm.Entry{At: a.at, Commands: []core.Command{cmd}}
	applied, again := a.state.Apply(a.index, entry), a.twin.Apply(a.index, entry)
	r := applied.Results[0]
	if !bytes.Equal(fsm.AppendResult(nil, &r), fsm.AppendResult(nil, &again.Results[0])) {
		a.bad("%T: %+v, and of a restored replica %+v", cmd.Body, r, again.Results[0])
	}
	a.repeated(cmd, r)
	a.fenced(cmd, before, r)
	if down, ok := cmd.Body.(*members.NodeDown); ok && doomed {
		if m, _ := a.state.Members.Member(down.Node); !m.Up {
			a.bad("%s was declared dead without proof: %+v", down.Node, down)
		}
	}
	a.keep(applied)
	a.owners()
	if a.sent = append(a.sent, cmd); len(a.sent) > 15 {
		a.sent = a.sent[1:]
	}
	if a.index%8 == 0 {
		a.inspect()
	}
	if a.dice.IntN(25) == 0 {
		a.restore()
	}
	return r
}

// inspect: the state is sound, and the twin has the same. States that have gone apart
// stay so, and a look costs more than all else.
func (a *alone) inspect() {
	if err := a.state.Check(); err != nil {
		a.bad("%v", err)
	}
	if a.state.Hash() != a.twin.Hash() {
		a.bad("the hashes of a replica and a restored one differ")
	}
}

// repeated: a command that comes again gets its first answer or none, and a
// payment is made once.
func (a *alone) repeated(cmd core.Command, r fsm.Result) {
	first, again := a.replies[cmd.Origin]
	if again && r.Code != core.StaleCommand && !bytes.Equal(fsm.AppendResult(nil, &r), fsm.AppendResult(nil, &first)) {
		switch cmd.Body.(type) {
		case *calls.EndCall, *members.NodeUp: // accepted from whoever is down, too
		default:
			a.bad("%T came again and got %+v, first it was %+v", cmd.Body, r, first)
		}
	}
	if again {
		return
	}
	a.replies[cmd.Origin] = r
	if top, ok := cmd.Body.(*ledger.TopUp); ok && r.Code == core.OK {
		if _, known := a.paid[top.Memo]; !known {
			a.paid[top.Memo] = top.Amount
		}
	}
}

// look returns the call that a command is about, as it is before.
func (a *alone) look(body core.Body) (c calls.Call) {
	switch b := body.(type) {
	case *calls.Progress:
		c, _ = a.state.Calls.Call(b.Call)
	case *calls.AnswerCall:
		c, _ = a.state.Calls.Call(b.Call)
	case *calls.ExtendCall:
		c, _ = a.state.Calls.Call(b.Call)
	case *calls.EndCall:
		c, _ = a.state.Calls.Call(b.Call)
	}
	return c
}

// doomed says whether a command declares a node dead that lives, without proof:
// nobody has seen its process end, and fewer than a majority fencing vote.
func (a *alone) doomed(body core.Body) bool {
	down, ok := body.(*members.NodeDown)
	if !ok || down.Exited {
		return false
	}
	from := map[core.NodeID]bool{}
	for _, p := range down.FencingVotes {
		if m, ok := a.state.Members.Member(p.Node); ok && m.Up && m.Incarnation == p.Incarnation && p.Node != down.Node {
			from[p.Node] = true
		}
	}
	m, ok := a.state.Members.Member(down.Node)
	return ok && m.Up && m.Incarnation == down.Incarnation && len(from) < 2
}

// fenced: who does not own a call decides nothing about it.
func (a *alone) fenced(cmd core.Command, c calls.Call, r fsm.Result) {
	var epoch core.Epoch
	switch b := cmd.Body.(type) {
	case *calls.Progress:
		epoch = b.Epoch
	case *calls.AnswerCall:
		epoch = b.Epoch
	case *calls.ExtendCall:
		epoch = b.Epoch
	case *calls.EndCall:
		if epoch = b.Epoch; b.How == calls.EndFact {
			return
		}
	default:
		return
	}
	if c.ID != (core.CallID{}) && epoch != c.Epoch && r.Code == core.OK && r.Index == a.index {
		a.bad("%T of epoch %d was accepted, call %x is %s's in epoch %d", cmd.Body, epoch, c.ID[:4], c.Owner, c.Epoch)
	}
}

// keep collects records and counts the originals of each call.
func (a *alone) keep(applied fsm.Applied) {
	a.final.CDRs = append(a.final.CDRs, applied.CDRs...)
	a.final.Transfers = append(a.final.Transfers, applied.Transfers...)
	for _, c := range applied.CDRs {
		if c.Amends == 0 && c.Call != (core.CallID{}) {
			if a.cdrs[c.Call]++; a.cdrs[c.Call] > 1 {
				a.bad("call %x has %d CDRs", c.Call[:4], a.cdrs[c.Call])
			}
		}
	}
}

// owners: epochs of addresses only grow, and change with the owner.
func (a *alone) owners() {
	for _, addr := range a.state.Members.Addresses() {
		old, ok := a.spot[addr.IP]
		moved := old.Owner != addr.Owner || old.Incarnation != addr.Incarnation
		if ok && (addr.Epoch < old.Epoch || moved && addr.Epoch == old.Epoch) {
			a.bad("address %s: %s/%d in epoch %d, then %s/%d in epoch %d", addr.IP, old.Owner, old.Incarnation, old.Epoch, addr.Owner, addr.Incarnation, addr.Epoch)
		}
		a.spot[addr.IP] = addr
	}
}

// restore replaces the twin by what a snapshot of it says.
func (a *alone) restore() {
	a.inspect()
	view := a.twin.Snapshot()
	defer view.Release()
	var b bytes.Buffer
	if _, err := view.WriteTo(&b); err != nil {
		a.bad("snapshot: %v", err)
		return
	}
	twin, err := fsm.Restore(&b)
	if err != nil {
		a.bad("restore: %v", err)
		return
	}
	a.twin = twin
}

// finish ends all calls and gives the books to the checkers.
func (a *alone) finish() []string {
	for _, n := range nodesAlone {
		a.rise(n)
	}
	for _, id := range a.calls {
		if c, ok := a.state.Calls.Call(id); ok {
			a.from(c.Owner, &calls.EndCall{Call: id, Epoch: c.Epoch, How: calls.EndFact, By: core.ByCaller})
		}
	}
	payments := map[string]billing.Amount{}
	for _, t := range a.final.Transfers {
		if t.Kind == ledger.TransferPayment {
			payments[t.Memo] += t.Amount
		}
	}
	for memo, amount := range a.paid {
		if payments[memo] != amount {
			a.bad("payment %s of %v is in the books with %v", memo, amount, payments[memo])
		}
	}
	a.inspect()
	a.final.Reading = a.books()
	for _, v := range chaos.Check(chaos.History{Finals: []chaos.Final{a.final}}) {
		if v.Check != "one CDR per call" { // nobody made these calls
			a.found = append(a.found, v.String())
		}
	}
	return a.found
}

// books reads the ledger.
func (a *alone) books() chaos.Reading {
	r := chaos.Reading{Node: "alone", Index: a.state.Index(), Hash: a.state.Hash()}
	for _, acct := range a.state.Ledger.Accounts("", 100) {
		kind := "client:"
		if acct.Type == ledger.Vendor {
			kind = "vendor:"
		}
		r.Accounts = append(r.Accounts, chaos.Account{Name: kind + acct.ID, Currency: acct.Currency, Balance: acct.Balance})
	}
	for _, h := range a.state.Ledger.Houses() {
		r.Accounts = append(r.Accounts, chaos.Account{Name: h.Name, Currency: h.Currency, Balance: billing.Balance{Funds: h.Amount, Overdraft: true}})
	}
	return r
}

// TestAloneSwarm plays a story of random commands with each seed.
func TestAloneSwarm(t *testing.T) {
	count := *seeds
	if count == 0 && testing.Short() {
		count = 60
	} else if count == 0 {
		count = 300
	}
	var lived time.Duration
	for seed := *from; seed < *from+count; seed++ {
		a := newAlone(seed)
		for range 150 {
			a.step()
		}
		found := a.finish()
		lived += a.at.Sub(bigBang)
		if len(found) > 0 {
			t.Errorf("repeat with: go test ./chaos -run TestAloneSwarm -from %d -seeds 1\n%s", seed, found[0])
			if slices.Contains([]uint64{0, 1}, count) {
				for _, f := range found[1:] {
					t.Log(f)
				}
			}
			return
		}
	}
	t.Logf("%d stories, %v of log time", count, lived)
}
