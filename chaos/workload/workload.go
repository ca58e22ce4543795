// Package workload generates the administrative commands of the random tests. The state machine alone (package
// chaos) and the simulated cluster (package chaos/sim) use the same generator and add their own calls and faults.
//
// The generator works on the records of catalog.txt: customers, resellers, carriers and everything that affects
// their calls. It reads the state before each operation, so that most commands are accepted. A new entity needs a
// line in the catalog, and a new kind of command needs an operation; [Coverage] reports what is missing.
//
// The generator never applies a command and never checks a result. A test applies the commands of [Generator.Setup]
// to a new cluster, and then those of [Generator.Next] between its calls and faults.
package workload

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"strings"
	"time"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/core"
)

// Start returns the time at which a run should begin. Midnight, the end of a month and the start of the catalog's
// night prices follow 20 seconds later.
func Start() time.Time { return time.Date(2000, time.January, 31, 23, 59, 40, 0, time.UTC) }

// Customers is the number of customers that have a mapping gateway.
const Customers = 4

// Source returns the address from which a customer's calls come.
func Source(customer int) core.Addr { return address("10.0.2.1", 5060+2*uint16(customer)) }

func address(ip string, port uint16) core.Addr {
	return core.Addr{IP: netip.MustParseAddr(ip).As16(), Port: port}
}

// Caller returns the number from which the nth call comes. There are few, so that limits for one caller apply.
func Caller(n int) string { return fmt.Sprint(442070000000 + n*n%7) }

// Unassigned is a number that the carrier should reject.
const Unassigned = "4420404"

// Emergency is a number that can be called without money.
const Emergency = "112"

// Callee returns the number that a customer dials in its nth call. Most numbers end in a [Serial].
func Callee(customer, n int) string {
	destinations := [...]string{
		"4420", "4477", "4930", "4410001", "4420", "3312", "4915", "4490", "004420", "4477", Unassigned, "1212", "4410008",
		"8816", "4420", Emergency, "4930", "4410003", "4477", "3312", Unassigned, "4420", "7000",
	}
	to := destinations[(n+7*customer)%len(destinations)]
	if len(strings.TrimPrefix(to, "00")) != 4 {
		return to
	}
	return fmt.Sprintf("%s%d%06d", to, customer, n)
}

// orderedMark begins the last seven digits of a number that the switch calls for a callback or a transfer.
const orderedMark = '9'

// Serial returns the digits that identify a customer's call, however the front of its number was rewritten. It
// returns "" for a number that is dialed repeatedly, or that the switch calls for a callback or a transfer.
func Serial(callee string) string {
	callee, _, _ = strings.Cut(callee, ";") // a ported number has its routing number as a parameter
	if len(callee) < 11 || callee[len(callee)-7] == orderedMark {
		return ""
	}
	return callee[len(callee)-7:]
}

// Generator draws commands from a seed. It must not be used concurrently.
type Generator struct {
	dice   *rand.Rand
	items  []item
	deck   []operation // what remains of the current round
	serial uint64
}

// operation returns commands that belong together, or none if the state offers no occasion for it.
type operation func(*fsm.State) []core.Body

// New returns a generator.
func New(seed uint64) *Generator {
	return &Generator{dice: rand.New(rand.NewPCG(seed, 3)), items: parseCatalog()}
}

// Setup returns the commands that create the catalog's records, with prices and money. A new cluster must accept
// all of them. The seed decides how much money each customer has.
func (g *Generator) Setup() (out []core.Body) {
	now := core.Time(Start().UnixMicro())
	for _, it := range g.items {
		out = append(out, it.create(now))
		switch {
		case it.entity == nil || it.id == "draft" || it.id == "spare":
		case it.entity.Kind == core.SubjectRateTable:
			out = append(out, g.completeImport(it.id, strings.Contains(it.usual, "calendar=work"), 0)...)
		case it.id == "poor":
			out = append(out, g.payment(it.id, billing.Unit/4))
		case it.entity.Kind == core.SubjectAccount && strings.Contains(it.usual, "type=client"):
			out = append(out, g.payment(it.id, pick(g, billing.Unit/2, 5*billing.Unit, 50*billing.Unit, 50*billing.Unit)))
		}
	}
	return out
}

// Next returns the commands of one random operation, to be applied in order. Operations are dealt like cards from
// a shuffled deck, so that a short run has all of them.
func (g *Generator) Next(s *fsm.State) []core.Body {
	for {
		if len(g.deck) == 0 {
			g.shuffle()
		}
		op := g.deck[0]
		g.deck = g.deck[1:]
		if out := op(s); len(out) > 0 {
			return out
		}
	}
}

func (g *Generator) shuffle() {
	add := func(times int, ops ...operation) {
		for range times {
			g.deck = append(g.deck, ops...)
		}
	}
	add(24, g.changeSetting)
	add(4, g.pay, g.setRate)
	add(2, g.deleteRecord, g.recreate, g.importRates, g.failImport, g.buyPackage, g.register, g.signIn)
	add(2, g.originate, g.transfer, g.reportSymptoms, g.deliver, g.importNumbers, g.correctPayment)
	add(1, g.rollBackRates, g.rollBackNumbers, g.chargeExternal, g.block, g.unblock, g.unregister, g.suspendGateway)
	add(1, g.play, g.hangUp, g.manageUser, g.reseal, g.handleAlarm, g.advanceSink, g.advanceMailing, g.maintain)
	add(1, g.drain, g.reportRefusals)
	g.dice.Shuffle(len(g.deck), func(i, j int) { g.deck[i], g.deck[j] = g.deck[j], g.deck[i] })
}

func pick[T any](g *Generator, of ...T) T { return of[g.dice.IntN(len(of))] }

func (g *Generator) oneIn(n int) bool { return g.dice.IntN(n) == 0 }

func (g *Generator) seconds(most int) time.Duration {
	return time.Duration(1+g.dice.IntN(most)) * time.Second
}

// unique returns a number that the generator has not returned before. It is above every log index of a run.
func (g *Generator) unique() uint64 {
	g.serial++
	return 1_000_000 + g.serial
}

// authored returns a command about the record id, either bare or wrapped as the API sends it: with an author and
// sometimes a precondition. The reseller "north" is the author of some changes in its branch.
func (g *Generator) authored(s *fsm.State, id string, body core.Body) []core.Body {
	if g.oneIn(3) {
		return []core.Body{body}
	}
	do, err := fsm.AppendBody(nil, "", body)
	if err != nil {
		panic("workload: " + err.Error())
	}
	change := &fsm.Change{By: access.Author{Token: "robot", Name: "robot", From: "10.0.2.8"}, Do: do}
	if (strings.HasPrefix(id, "north.") || id == "4410003") && g.oneIn(2) || g.oneIn(40) {
		change.By.Agent = "north"
	}
	if put, ok := body.(*fsm.Put); ok && g.oneIn(3) {
		change.If, change.Revision = fsm.IfCurrent, s.Access.Revision(put.Record.Subject())
	}
	return []core.Body{change}
}
