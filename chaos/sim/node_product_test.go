package sim_test

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"math"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tandem/chaos"
	"tandem/chaos/workload"
	"tandem/cmd/tandem/lab/load"
	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
	"tandem/node"
	"tandem/node/data/cdr"
)

// TestProductSwarm runs a cluster for half a minute across midnight, with the records of package workload and
// overlapping faults. Four customers call while an administrator changes everything that can be changed.
func TestProductSwarm(t *testing.T) {
	oneSeed(t, func(t *testing.T, seed uint64) { productDay(t, seed, new(workload.Coverage)) })
}

// TestProductCoverage verifies that the seeds of TestProductSwarm bring every kind of command and every entity into
// the log of a cluster, where they are accepted. A few seeds are enough, and the test stops there.
func TestProductCoverage(t *testing.T) {
	var covered workload.Coverage
	inOffice(t, &covered, func(o *office) { // only a real phone or caller causes these commands
		o.blindTransfer(-1, false)
		o.voicemail(-1)
	})
	inZone(t, &covered, (*rasZone).registerOnce)
	synctest.Test(t, func(t *testing.T) { cheatDay(t, 1, &covered) }) // a route rarely times out in TestProductSwarm
	synctest.Test(t, func(t *testing.T) { abandonDay(t, &covered) })
	synctest.Test(t, func(t *testing.T) { oldLevelDay(t, &covered) })
	for seed := uint64(1); len(covered.Missing()) > 0 && !t.Failed(); seed++ {
		if seed > 20 {
			t.Fatalf("never generated and accepted: %s; extend package chaos/workload", strings.Join(covered.Missing(), ", "))
		}
		if seed > 1 {
			t.Log("not accepted yet:", covered.Missing())
		}
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			reseed(t, seed)
			synctest.Test(t, func(t *testing.T) { productDay(t, seed, &covered) })
		})
	}
}

func productDay(t *testing.T, seed uint64, covered *workload.Coverage) {
	time.Sleep(time.Until(workload.Start()))
	d := newDay(t, seed, wires[seed%uint64(len(wires))].link)
	d.covered, d.serial = covered, workload.Serial
	d.limits = chaos.Limits{Cuts: true, Emergency: workload.Emergency}
	d.limits.Refusals = append(slices.Concat(slices.Collect(maps.Values(rejections))...), 488) // checkReasons examines each of them
	d.carrier = load.CarrierConfig{Refuse: refuseSome, Talk: endOrdered}
	generator := workload.New(seed)
	d.setUp(generator)
	d.others = []backgroundTask{d.phones, d.faultyCarrier}
	d.errands = []backgroundTask{func(ctx context.Context) { d.administer(ctx, generator) }}
	var loads []load.CallersConfig
	for i, talk := range [workload.Customers]time.Duration{2 * time.Second, 7 * time.Second, 12 * time.Second, time.Second} {
		loads = append(loads, load.CallersConfig{
			CPS: 1, Calls: 25, Talk: talk, Change: 4 * time.Second, Caller: workload.Caller,
			Callee: func(n int) string { return workload.Callee(i, n+int(seed%23)) },
		})
	}
	d.runRandom(randomFaults(25*time.Second), loads...)
	d.checkReasons()
}

// refuseSome makes the carrier reject the unassigned number, and report some callees as busy.
func refuseSome(callee string) int {
	switch {
	case strings.HasSuffix(callee, workload.Unassigned):
		return 404
	case strings.HasSuffix(callee, "7"):
		return 486
	}
	return 0
}

// endOrdered makes the callee hang up calls that may have no caller to end them.
func endOrdered(callee string) time.Duration {
	if workload.Serial(callee) == "" {
		return 5 * time.Second
	}
	return 0
}

// administer applies an operation of the workload five times a second, each through another node. It gives up on a
// command after a few tries, so faults also interrupt imports.
func (d *day) administer(ctx context.Context, g *workload.Generator) {
	for i := 0; ctx.Err() == nil; i++ {
		var bodies []core.Body
		if n := d.nodes[i%len(d.nodes)].running(); n != nil && n.Serving() {
			g.CDRs = storedCDRs(ctx, n)
			n.View(func(s *fsm.State) { bodies = g.Next(s) })
		}
		for j, body := range bodies {
			key := fmt.Sprintf("admin/%d-%d", i, j)
			r, answered := d.propose(i, key, body, 3)
			if top, ok := body.(*ledger.TopUp); ok && workload.IsPayment(top) {
				paid := chaos.TopUp{Key: top.Memo, Account: "customer:" + top.Account, Amount: top.Amount}
				if answered && r.Code == core.OK {
					paid.Outcome = chaos.Done
				}
				d.recorder.TopUp(paid)
			}
		}
		time.Sleep(200 * time.Millisecond)
	}
}

// storedCDRs returns the CDRs that a node can read, oldest first.
func storedCDRs(ctx context.Context, n *node.Node) []calls.CDR {
	rows, _, _ := n.CDRs().Range(ctx, cdr.Span{First: 1, Last: math.MaxInt32}, cdr.Span{First: 1}, math.MaxInt32) // a fault may leave none
	return rows
}

// phones answers the calls to the phones of the workload.
func (d *day) phones(ctx context.Context) {
	phones, err := load.NewCarrier(load.CarrierConfig{
		Listen: d.Net.Host("phone", phoneAddr).Start().ListenPacket, Addr: at(phoneAddr, 5060), Talk: endOrdered, OnEnd: d.hungUp,
	})
	if err == nil {
		err = phones.Run(ctx)
	}
	if err != nil {
		d.t.Errorf("phones: %v", err)
	}
}

var faultyAddr = netip.MustParseAddr("10.0.2.4")

// faultyCarrier completes no call. It redirects calls to France to London and fails on all others,
// but it answers OPTIONS and REGISTER. For numbers that end in 3, it stalls after its 100 until the call is cancelled.
func (d *day) faultyCarrier(ctx context.Context) {
	conn, err := d.Net.Host("faulty", faultyAddr).Start().ListenPacket(at(faultyAddr, 5060))
	if err != nil {
		d.t.Error(err)
		return
	}
	context.AfterFunc(ctx, func() { conn.Close() })
	for buf := make([]byte, 4096); ; {
		n, from, err := conn.ReadFrom(buf)
		if err != nil {
			return
		}
		head, _, _ := bytes.Cut(buf[:n], []byte("\r\n\r\n"))
		lines := strings.Split(string(head), "\r\n")
		reply := []string{"SIP/2.0 200 OK"}
		if number, ok := strings.CutPrefix(lines[0], "INVITE sip:3312"); ok {
			reply = []string{"SIP/2.0 302 Moved Temporarily", "Contact: <sip:4420" + number[:7] + "@example.com>"}
		} else if strings.HasPrefix(lines[0], "INVITE sip:4930") && strings.Contains(lines[0], "3@") {
			reply = []string{"SIP/2.0 100 Trying"}
		} else if strings.HasPrefix(lines[0], "INVITE") {
			reply = []string{"SIP/2.0 503 Service Unavailable"}
		} else if strings.HasPrefix(lines[0], "ACK") {
			continue
		}
		for _, line := range lines[1:] {
			if name, _, _ := strings.Cut(line, ":"); slices.Contains([]string{"Via", "From", "To", "Call-ID", "CSeq"}, name) {
				reply = append(reply, line)
			}
		}
		responses := []string{strings.Join(reply, "\r\n") + "\r\nContent-Length: 0\r\n\r\n"}
		if strings.HasPrefix(lines[0], "CANCEL") {
			responses = append(responses, strings.NewReplacer("200 OK", "487 Request Terminated", "CANCEL", "INVITE").Replace(responses[0]))
		}
		for _, response := range responses {
			if _, err := conn.WriteTo([]byte(response), from); err != nil {
				return
			}
		}
	}
}

// rejections lists the reasons for which the workload's settings and carriers can make a call fail, with the statuses that
// the caller may get. Timeouts, overload and internal errors are not among them.
var rejections = map[core.EndReason][]int{
	core.EndNoMoney:        {402},
	core.EndBlocked:        {403, 487, 603}, // 487 if the call was ringing, and 603 if BLOCKING_URL is set
	core.EndForbidden:      {403, 603},
	core.EndWrongAddress:   {403},
	core.EndUnknownSource:  {403},
	0:                      {403, 603}, // an illegal call may get no CDR, because the workload turns these CDRs off
	core.EndLocked:         {403},
	core.EndExpired:        {403},
	core.EndInvalidCaller:  {403, 603},
	core.EndDoNotOriginate: {403, 603},
	core.EndBadNumber:      {404, 484},
	core.EndRejected:       {404, 480},
	core.EndNoAnswer:       {480},
	core.EndOffline:        {480},
	core.EndBusy:           {486},
	core.EndFailed:         {502, 503}, // 502 if the redirecting gateway has redirect=fail
	core.EndNoRate:         {503},
	core.EndNoRoute:        {503},
	core.EndOverLimit:      {503},
	core.EndCPS:            {503},
}

// checkReasons verifies that a CDR gives a valid reason for each call that the switch has ended, and for each call that
// has failed without a fault. There may be at most three such failures for each answered call.
func (d *day) checkReasons() {
	d.t.Helper()
	h, records := d.recorder.History(), map[string]calls.CDR{}
	for _, c := range h.Finals[0].CDRs {
		records[c.SIPCallIDA] = c
	}
	answered, rejected := 0, 0
	for _, o := range d.outcomes {
		c := records[o.CallID]
		ordered := []core.EndReason{core.EndCredit, core.EndLimit, core.EndOperator, core.EndBlocked, core.EndTransferred}
		if o.Cut && c.EndedBy != core.ByCallee && !slices.Contains(ordered, c.Reason) && c.Peer == (core.CallID{}) {
			violated(d.t, "reasons", "call %s was cut; CDR %d says that %v ended it: %v", o.CallID, c.Seq, c.EndedBy, c.Reason)
		}
		if o.Answered() {
			answered++
		} else if !slices.ContainsFunc(h.Windows, func(w chaos.Window) bool { return w.From <= o.heard && d.began(o) <= w.To }) {
			// A fraud rule can end a dialled call while the callee's rejection or the faulty carrier's failure is on its way.
			refused := c.RoutingGateway != "" && o.Status != 0 && o.Status == refuseSome(c.Callee)
			unreachable := c.RoutingGateway == "broken" && o.Status == 502
			crossed := c.StoppedAsFraud() && (refused || unreachable)
			noCodec := o.Status == 488 && strings.Contains(c.Detail, "offered no codec") // the workload sets no_transcoding
			if rejected++; !crossed && !noCodec && !slices.Contains(rejections[c.Reason], o.Status) {
				violated(d.t, "reasons", "call %s got %d (%s) at %v without a fault; CDR %d says: %v %s", o.CallID, o.Status, o.Reason, o.heard, c.Seq, c.Reason, c.Detail)
			}
		}
	}
	if 3*answered < rejected {
		violated(d.t, "reasons", "%d calls were rejected without a fault, and only %d were answered", rejected, answered)
	}
}
