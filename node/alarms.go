package node

import (
	"context"
	"fmt"
	"strings"
	"syscall"
	"time"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/node/monitor"
	"tandem/node/notify/alarm"
)

// alarmsEvery is how often a node looks whether something is wrong with it.
const alarmsEvery = time.Second

// Patience with what is usual after a start, and mends itself.
const (
	leasePatience   = 2 * time.Second
	diskWarning     = time.Second
	hashPatience    = 3 * time.Second // nodes exchange their hashes each second
	recordsPatience = time.Minute
	addressPatience = 3 * time.Second
	gatewayPatience = 2 * time.Second
	loginPatience   = 10 * time.Second

	overloadPatience = 2 * time.Second
)

// A disk warns when so little of it is left: less than a tenth, and less than a node
// writes in days.
const (
	roomShare = 10
	roomBytes = 2 << 30
	// Below fullBytes it is critical: the log only lasts as long as what it has set aside.
	fullBytes = 16 << 20
)

// Room says how much of the data directory's file system is free.
type Room func() (free, total uint64, err error)

// lookForAlarms reports what is wrong with this node and what it sees of the others.
func (n *Node) lookForAlarms() {
	n.lookAtBusiness(&n.balances)
	st := n.cluster.Status()
	self := string(n.id)
	n.alarms.Report(alarm.Disk, n.diskAlarm(&st)...)
	n.alarms.Report(alarm.State, stateAlarms(&st, n.cluster.Differing())...)
	n.alarms.Report(alarm.Quorum, quorumAlarm(&st)...)
	var lease, clock, records []alarm.Alarm
	if n.announced() && !n.leased() {
		lease = append(lease, alarm.Alarm{Subject: self, Text: "does not reach a majority of the nodes", After: leasePatience})
	}
	if off := n.cluster.ClockOff(); off != 0 {
		clock = append(clock, alarm.Alarm{Subject: self, Text: fmt.Sprintf("its clock is %s off the other nodes'", off.Round(time.Second/10))})
	}
	if rows := n.missingRows(); rows > 0 {
		records = append(records, alarm.Alarm{Subject: self, Text: fmt.Sprintf("lacks %d call records and transfers", rows), After: recordsPatience})
	}
	for _, a := range n.unreachable() {
		n.alarms.Raise(a)
	}
	var overload []alarm.Alarm
	if share := n.throttle.Share(time.Now()); share > 0 {
		overload = append(overload, alarm.Alarm{Subject: self, Text: fmt.Sprintf("refuses %.0f%% of new calls", 100*share), After: overloadPatience})
	}
	n.alarms.Report(alarm.Overload, overload...)
	n.alarms.Report(alarm.Certificate, n.certificateAlarms(time.Now())...)
	n.alarms.Report(alarm.Lease, lease...)
	n.alarms.Report(alarm.Clock, clock...)
	n.alarms.Report(alarm.Records, records...)
	var away, logins, unheard []alarm.Alarm
	var gateways []string
	n.replica.View(func(s *fsm.State) {
		away, logins, gateways, unheard = awayAlarms(s), loginAlarms(s), n.silentGateways(s), phoneAlarms(s)
	})
	n.alarms.Report(alarm.Node, away...)
	n.alarms.Report(alarm.Registration, logins...)
	n.alarms.Report(alarm.Phone, unheard...)
	n.alarms.Report(alarm.Gateway, gatewayAlarms(gateways)...)
}

// phoneAlarms names the phones that are not heard somewhere, since their passwords were
// wrong there.
func phoneAlarms(s *fsm.State) (out []alarm.Alarm) {
	where := map[string][]string{}
	for _, b := range s.BlacklistEntries(fsm.Addresses, nil, fsm.MaxPage) {
		if p, ok := s.PhoneOf(b.Scope); ok && b.Scope != "" {
			where[p.Number] = append(where[p.Number], b.Number)
		}
	}
	for number, at := range where {
		out = append(out, alarm.Alarm{Subject: number, Next: "tandem phone show " + number, Text: "gave a wrong password too often at " + strings.Join(at[:min(len(at), 3)], ", ")})
	}
	return out
}

// diskAlarm says that this node's disk hangs or is full, or nearly so.
func (n *Node) diskAlarm(st *cluster.Status) []alarm.Alarm {
	a := alarm.Alarm{Subject: st.ID}
	switch {
	case st.DiskStalled > diskWarning && st.DiskFull:
		a.Text = "its disk is full"
	case st.DiskStalled > diskWarning || n.failover.SteppedAside():
		a.Text = fmt.Sprintf("its disk hangs: a write has been waiting for %s", st.DiskStalled.Round(time.Second))
	case n.opts.Room == nil:
		return nil
	default:
		free, total, err := n.opts.Room()
		if err != nil || free >= roomBytes || free > total/roomShare {
			return nil
		}
		a.Severity, a.Text = alarm.Warning, fmt.Sprintf("its disk is nearly full: %d MB left", free>>20)
		if free < fullBytes {
			a.Severity = alarm.Critical
		}
		a.Meaning = "when it is full, the other nodes have to take its calls over"
	}
	return []alarm.Alarm{a}
}

func stateAlarms(st *cluster.Status, differing []string) (out []alarm.Alarm) {
	for _, id := range differing {
		out = append(out, alarm.Alarm{Subject: id, Text: "its state differs from that of " + st.ID, After: hashPatience})
	}
	return out
}

// quorumAlarm says that the next failure stops the cluster. One or two voters can
// never bear one: that is how it was built, and no alarm.
func quorumAlarm(st *cluster.Status) []alarm.Alarm {
	voters, up := 0, 0
	for i := range st.Peers {
		if p := &st.Peers[i]; p.Voter {
			voters++
			if p.ID == st.ID || p.Healthy {
				up++
			}
		}
	}
	a := alarm.Alarm{Subject: "cluster", Text: fmt.Sprintf("%d of %d voters are up", up, voters), After: hashPatience}
	switch majority := voters/2 + 1; {
	case voters < 3 || up > majority:
		return nil
	case up < majority:
		a.Meaning = "nothing can be committed: no new calls and no changes, and calls end with the money that is reserved for them"
	}
	return []alarm.Alarm{a}
}

func awayAlarms(s *fsm.State) (out []alarm.Alarm) {
	for _, m := range s.Members() {
		if !m.Up {
			out = append(out, alarm.Alarm{Subject: string(m.Node), Text: "is down since " + m.Since.Std().UTC().Format(time.DateTime) + " UTC"})
		}
	}
	return out
}

// loginAlarms names the gateways that do not accept our registration.
func loginAlarms(s *fsm.State) (out []alarm.Alarm) {
	for after := ""; ; {
		page := s.RoutingGateways(after, fsm.MaxPage)
		for i := range page {
			g := &page[i]
			if r := &g.Registration; g.Login.Register && !g.Disabled && r.Status >= 300 {
				text := fmt.Sprintf("does not register us: %d %s", r.Status, r.Reason)
				out = append(out, alarm.Alarm{Subject: g.ID, Text: strings.TrimSpace(text), Next: "tandem gateway show " + g.ID, After: loginPatience})
			}
		}
		if len(page) < fsm.MaxPage {
			return out
		}
		after = page[len(page)-1].ID
	}
}

// silentGateways names the gateways that do not answer this node.
func (n *Node) silentGateways(s *fsm.State) (out []string) {
	if n.gateways == nil {
		return nil
	}
	for _, id := range n.gateways.Check.AllDown() {
		if g, ok := s.RoutingGateway(id); ok && !g.Disabled {
			out = append(out, id)
		}
	}
	return out
}

func gatewayAlarms(down []string) (out []alarm.Alarm) {
	for _, id := range down {
		out = append(out, alarm.Alarm{Subject: id, Text: "does not answer", Next: "tandem gateway show " + id, After: gatewayPatience})
	}
	return out
}

// missingRows counts the records and transfers that this node has still to fetch.
func (n *Node) missingRows() uint64 {
	var c fsm.Counts
	n.replica.View(func(s *fsm.State) { c = s.Counts() })
	cdrs, transfers := n.opts.CDRs.Missing(c.CDRs, c.Transfers)
	return rowsIn(cdrs) + rowsIn(transfers)
}

// openMonitor makes what turns the findings of all nodes into the cluster's alarms.
func (n *Node) openMonitor() {
	host := &monitor.Host{Proc: n.opts.Proc, Room: n.opts.Room, RefusedSignIns: n.refusedSignIns.Load}
	if n.outbox != nil {
		host.Unsettled = n.outbox.Len
	}
	n.findings = monitor.NewPeers(n.cluster, n.alarms, host)
	n.monitor = monitor.New(monitor.Config{
		Node: n, Status: n.cluster.Status, Stats: n.stats, Gauges: n.findings.Gauges, Notify: n.channels.Notify, Logger: n.log,
	})
}

// Alarms returns what the checks of this node and the others find wrong.
func (n *Node) Alarms(ctx context.Context) []alarm.Alarm { return n.findings.Alarms(ctx) }

// roomIn looks at the file system of a directory.
func roomIn(dir string) Room {
	return func() (free, total uint64, err error) {
		var fs syscall.Statfs_t
		if err := syscall.Statfs(dir, &fs); err != nil {
			return 0, 0, err
		}
		size := uint64(fs.Bsize)
		return fs.Bavail * size, fs.Blocks * size, nil
	}
}

// unreachable are the service addresses that the state gives to this process and that do
// not lead to it: the kernel has the last word.
func (n *Node) unreachable() (out []alarm.Alarm) {
	if n.calls == nil || !n.Serving() {
		return nil // another alarm says so
	}
	var mine []fsm.Address
	n.replica.View(func(s *fsm.State) { mine = s.OwnedAddresses(n.id, n.cluster.Incarnation()) })
	for _, a := range mine {
		why := "its ports are not open, as the log says"
		if l := n.listeners.Find(a.IP); l != nil {
			why = l.Absence()
		}
		if why == "" {
			continue
		}
		next := "on " + string(n.id) + ": ip address show; tandem config check FILE"
		if a.Move == fsm.MoveNetlink {
			next += "; does another host have " + a.IP + "?"
		}
		out = append(out, alarm.Alarm{
			Kind: alarm.Address, Subject: a.IP, Text: "is given to " + string(n.id) + ", which does not have it: " + why, Next: next,
			After: addressPatience, For: 3 * alarmsEvery,
		})
	}
	return out
}
