// Package checks detects problems from the point of view of one node. It checks the node's own disk, lease, clock and
// certificates, as well as the other nodes, gateways, phones, fraud, low balances and losses.
//
// It only reports its findings to the node's local [alarm.List]. It never opens an alarm in the replicated state;
// package monitor does that. A node calls [Checker.Check] and [Checker.CheckLosses] periodically.
package checks

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"strings"
	"syscall"
	"time"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/fraud"
	"tandem/fsm/members"
	"tandem/fsm/table"
	"tandem/node/call/shaken"
	"tandem/node/data/branch"
	"tandem/node/data/cdr"
	"tandem/node/data/stats"
	"tandem/node/edge/admission"
	"tandem/node/edge/gateways"
	"tandem/node/failover"
	"tandem/node/failover/address"
	"tandem/node/failover/listener"
	"tandem/node/host/certs"
	"tandem/node/notify/alarm"
)

// Every is how often a node calls [Checker.Check].
const Every = time.Second

// How long a condition must last before it raises an alarm. These conditions are normal just after a node has started,
// and usually clear without intervention.
const (
	leaseGrace   = 2 * time.Second
	diskWarning  = time.Second
	hashGrace    = 3 * time.Second // nodes exchange their hashes each second
	recordsGrace = time.Minute
	addressGrace = 3 * time.Second
	gatewayGrace = 2 * time.Second
	timeGrace    = 15 * time.Second
	loginGrace   = 10 * time.Second

	overloadGrace = 2 * time.Second
	levelGrace    = 15 * time.Second // a rolling upgrade verifies the last node before it raises the level
)

// The disk space warning is raised when free space is below 10% of the disk and also below freeDiskBytes. That amount
// is about what a node writes in a few days.
const (
	freeDiskShare = 10
	freeDiskBytes = 2 << 30
	// fullBytes is the free space below which the disk alarm is critical, because the Raft log can then grow only into
	// the disk space that it has reserved in advance.
	fullBytes = 16 << 20
)

// DiskSpace returns the free and total bytes of the file system that holds the data directory.
type DiskSpace func() (free, total uint64, err error)

// Node is the node that is checked.
type Node interface {
	ID() core.NodeID
	View(func(*fsm.State))
	LogTime() core.Time
	Certificates() []certs.Certificate
	Inconsistency() error
	ReplayDifference() error
}

// Checker runs the checks of one node. All exported fields are required unless their comment says otherwise.
type Checker struct {
	Node       Node
	Cluster    *cluster.Cluster
	Alarms     *alarm.List // receives the findings
	CDRs       *cdr.Store
	Stats      *stats.Store
	Failover   *failover.Agent
	Branches   *branch.Watch
	Listeners  *listener.Set
	Links      *address.Uplinks
	Throttle   *admission.Throttle
	Limits     *admission.Limits
	Gateways   *gateways.Directory // nil on a node that handles no calls
	Identities *shaken.Service     // nil on a node that handles no calls
	DiskSpace  DiskSpace           // nil if the free disk space is unknown
	Logger     *slog.Logger

	balances balanceScan // used only by Check
}

// Check runs the checks on this node, the other nodes, gateways, phones and accounts, and reports any problems to
// c.Alarms. Calls that lose money are checked separately, by [Checker.CheckLosses].
func (c *Checker) Check(context.Context) {
	c.lookAtBusiness(&c.balances)
	st := c.Cluster.Status()
	self := string(c.Node.ID())
	c.Alarms.Report(alarm.Disk, c.diskAlarm(&st)...)
	c.Alarms.Report(alarm.State, stateAlarms(&st, c.Cluster.Differing(), c.Node.ReplayDifference())...)
	c.Alarms.Report(alarm.Snapshot, errorAlarm(self, st.BadSnapshot)...)
	c.Alarms.Report(alarm.Invariant, errorAlarm(self, c.Node.Inconsistency())...)
	c.Alarms.Report(alarm.Command, c.commandAlarms(&st)...)
	c.Alarms.Report(alarm.Quorum, quorumAlarm(&st)...)
	c.Alarms.Report(alarm.Branch, c.branchAlarms()...)
	var lease, link, clock, records []alarm.Alarm
	if reason := c.Links.State().Reason; reason != "" {
		link = append(link, alarm.Alarm{Subject: self, Text: "has lost its network link for calls: " + reason})
	}
	if c.Failover.Announced() && !c.Cluster.Lease() {
		lease = append(lease, alarm.Alarm{Subject: self, Text: "cannot reach a majority of the voters", After: leaseGrace})
	}
	if off := c.Cluster.ClockOff(); off != 0 {
		clock = append(clock, alarm.Alarm{Subject: self, Text: fmt.Sprintf("has a clock that differs from the other nodes by %s", off.Round(time.Second/10))})
	}
	if rows := c.CDRs.MissingRows(); rows > 0 {
		records = append(records, alarm.Alarm{Subject: self, Text: fmt.Sprintf("is missing %d CDRs, transfers and audit entries", rows), After: recordsGrace})
	}
	for _, a := range c.unreachable() {
		c.Alarms.Raise(a)
	}
	var overload []alarm.Alarm
	if share := c.Throttle.Share(time.Now()); share > 0 {
		overload = append(overload, alarm.Alarm{Subject: self, Text: fmt.Sprintf("is rejecting %.0f%% of new calls", 100*share), After: overloadGrace})
	}
	c.Alarms.Report(alarm.Overload, overload...)
	c.Alarms.Report(alarm.Limit, limitAlarms(self, c.Limits, time.Now())...)
	c.Alarms.Report(alarm.Certificate, append(certificateAlarms(self, c.Node.Certificates(), time.Now()), revocationAlarms(self, c.Identities.OutdatedLists())...)...)
	c.Alarms.Report(alarm.Lease, lease...)
	c.Alarms.Report(alarm.Link, link...)
	c.Alarms.Report(alarm.Clock, clock...)
	c.Alarms.Report(alarm.Time, c.timeAlarm()...)
	c.Alarms.Report(alarm.Records, records...)
	var away, zones, level, logins, silent, unheard []alarm.Alarm
	c.viewCurrent(func(s *fsm.State) {
		away, logins, silent, unheard = awayAlarms(s), loginAlarms(s), c.gatewayAlarms(s), phoneAlarms(s)
		zones, level = zoneAlarms(s.Members.Zones()), levelAlarm(s)
	})
	c.Alarms.Report(alarm.Zone, zones...)
	c.Alarms.Report(alarm.Level, level...)
	c.Alarms.Report(alarm.Node, away...)
	c.Alarms.Report(alarm.Registration, logins...)
	c.Alarms.Report(alarm.Phone, unheard...)
	c.Alarms.Report(alarm.Gateway, silent...)
}

// viewCurrent reads the replicated state, unless this node has yet to catch up. An old state would show problems that
// have long been solved. It reports whether it has called read.
func (c *Checker) viewCurrent(read func(*fsm.State)) bool {
	current := c.Failover.Announced()
	if current {
		c.Node.View(read)
	}
	return current
}

// commandAlarms returns an alarm if this node's replica has paused, and one for each piece of work that was skipped.
func (c *Checker) commandAlarms(st *cluster.Status) (out []alarm.Alarm) {
	if st.Paused != nil {
		out = append(out, alarm.Alarm{Subject: st.ID, Text: "has paused: " + st.Paused.Error(), Meaning: "the node takes no new calls and makes no changes"})
	}
	c.viewCurrent(func(s *fsm.State) {
		for _, f := range s.Failures() {
			text := fmt.Sprintf("was skipped in log entry %d (failures: %d)", f.Index, f.Count)
			if s.At() < f.Until {
				text += ", and is suspended until " + f.Until.Std().UTC().Format(time.DateTime) + " UTC"
			} else if f.Source {
				continue
			}
			out = append(out, alarm.Alarm{Subject: f.Work, Text: text})
		}
		for _, id := range s.Calls.UnsettledCalls() {
			call := s.Calls.Find(id)
			talked := call.Unsettled.At.Sub(cmp.Or(call.Answered, call.Unsettled.At)).Round(time.Millisecond)
			out = append(out, alarm.Alarm{Subject: id.Subject().ID, Text: fmt.Sprintf("is a call of %s from %s to %s that has ended after %s, but cannot be charged",
				call.Account, call.Caller, call.Callee, talked), Meaning: "the call keeps its line and its reserved money"})
		}
	})
	return out
}

// levelAlarm returns an alarm if all nodes have been upgraded, but nobody has raised the feature level.
func levelAlarm(s *fsm.State) []alarm.Alarm {
	if s.PossibleLevel() == s.Level() {
		return nil
	}
	text := fmt.Sprintf("runs at feature level %d, although all nodes support level %d", s.Level(), s.PossibleLevel())
	return []alarm.Alarm{{Subject: "cluster", Text: text, After: levelGrace}}
}

// timeAlarm returns an alarm if the hosts' clocks agree with each other but differ from the cluster's clock, which
// provides the timestamps of Raft log entries.
func (c *Checker) timeAlarm() []alarm.Alarm {
	hosts, agreed := c.Cluster.HostsTime()
	ahead := c.Node.LogTime().Std().Sub(hosts)
	if !agreed || ahead.Abs() <= cluster.MaxTimeOffset || !c.Failover.Serving() {
		return nil
	}
	text := "is %v behind the hosts' clocks"
	if ahead > 0 {
		text = "is %v ahead of the hosts' clocks"
	}
	return []alarm.Alarm{{Subject: "cluster", Text: fmt.Sprintf(text, ahead.Abs().Round(time.Second)), After: timeGrace}}
}

// phoneAlarms returns an alarm for each phone that is banned at some address because of wrong passwords.
func phoneAlarms(s *fsm.State) (out []alarm.Alarm) {
	where := map[string][]string{}
	for _, b := range s.Fraud.BlacklistEntries(fraud.Addresses, nil, table.MaxPage) {
		if p, ok := s.Directory.PhoneOf(b.Scope); ok && b.Scope != "" {
			where[p.Number] = append(where[p.Number], b.Number)
		}
	}
	for number, at := range where {
		out = append(out, alarm.Alarm{Subject: number, Next: "check the password in the phone: tandem phone show " + number, Text: "sent a wrong " +
			"password too often from " + strings.Join(at[:min(len(at), 3)], ", ")})
	}
	return shortened(s, alarm.Phone, out, alarm.MaxOfKind)
}

// diskAlarm returns an alarm if this node's disk is stalled, full or nearly full, or if it cannot open files.
func (c *Checker) diskAlarm(st *cluster.Status) []alarm.Alarm {
	a := alarm.Alarm{Subject: st.ID}
	switch {
	case st.DiskShortage == cluster.NoDescriptors || c.CDRs.Shortage() == cluster.NoDescriptors:
		a.Text, a.Meaning = "has run out of file descriptors", "the node cannot write to its disk, and rejects new calls and connections"
		a.Next = "stop the flood of connections, or raise LimitNOFILE in the node's systemd unit"
	case st.DiskStalled > diskWarning && st.DiskShortage == cluster.NoSpace || c.CDRs.Shortage() == cluster.NoSpace:
		a.Text = "has a full disk"
	case st.DiskStalled > diskWarning || c.Failover.SteppedAside():
		a.Text = fmt.Sprintf("has a disk that hangs: a write has been waiting for %s", st.DiskStalled.Round(time.Second))
	case c.DiskSpace == nil:
		return nil
	default:
		free, total, err := c.DiskSpace()
		if err != nil || free >= freeDiskBytes || free > total/freeDiskShare {
			return nil
		}
		a.Severity, a.Text = alarm.Warning, fmt.Sprintf("has a nearly full disk: %d MB left", free>>20)
		if free < fullBytes {
			a.Severity = alarm.Critical
		}
		a.Meaning = "when the disk is full, other nodes must take over this node's calls"
	}
	return []alarm.Alarm{a}
}

func stateAlarms(st *cluster.Status, differing []string, replay error) (out []alarm.Alarm) {
	if replay != nil {
		out = append(out, alarm.Alarm{
			Subject: st.ID, Text: "runs a program that bills differently from the one before: " + replay.Error(),
			Meaning: "the node may compute wrong charges and balances", Next: "drain the node, and start the version that the other nodes run: tandem help cluster",
		})
	}
	for _, id := range differing {
		out = append(out, alarm.Alarm{Subject: id, Text: "has a state that differs from the state of " + st.ID, After: hashGrace})
	}
	return out
}

// quorumAlarm returns an alarm if the cluster cannot commit, or would lose its majority with one more failure. A cluster
// of one or two voters cannot tolerate a failure by design, so it gets no alarm for the second reason.
func quorumAlarm(st *cluster.Status) []alarm.Alarm {
	const noCommits = "new calls and changes are rejected, and live calls end when their reserved money runs out"
	voters, up := 0, 0
	for i := range st.Peers {
		if p := &st.Peers[i]; p.Voter {
			voters++
			if p.ID == st.ID || p.Healthy {
				up++
			}
		}
	}
	a := alarm.Alarm{Subject: "cluster", Text: fmt.Sprintf("has %d of %d voters up", up, voters), After: hashGrace}
	switch majority := voters/2 + 1; {
	case st.CommitStalled > 0 && (up >= majority || voters < 3):
		a.Text = fmt.Sprintf("has committed nothing for %s, as seen from %s", st.CommitStalled.Round(time.Second), st.ID)
		a.Meaning, a.Next = noCommits, "check the voters' disks and the network between them: tandem cluster raft peers"
	case voters < 3 || up > majority:
		return nil
	case up < majority:
		a.Meaning = noCommits
	}
	return []alarm.Alarm{a}
}

// zoneGrace is the delay before an alarm reports that one zone has too many voters. It gives the leader time to
// spread the voters over the zones.
const zoneGrace = 2 * time.Minute

// zoneAlarms returns an alarm for each zone whose failure would leave the cluster without a majority of its voters. A
// cluster with only one zone gets no alarm, because it is not meant to survive a zone failure.
func zoneAlarms(zones []members.Zone) (out []alarm.Alarm) {
	voters := 0
	for _, z := range zones {
		voters += z.Voters
	}
	for _, z := range zones {
		if len(zones) > 1 && z.Name != "" && 2*z.Voters >= voters {
			out = append(out, alarm.Alarm{Subject: z.Name, Text: fmt.Sprintf("has %d of the %d voters", z.Voters, voters), After: zoneGrace})
		}
	}
	return out
}

func awayAlarms(s *fsm.State) (out []alarm.Alarm) {
	for _, m := range s.Members.List() {
		if !m.Up {
			out = append(out, alarm.Alarm{Subject: string(m.Node), Text: "is down (since " + m.Since.Std().UTC().Format(time.DateTime) + " UTC)"})
		}
	}
	for _, id := range s.Members.Awaited() {
		out = append(out, alarm.Alarm{
			Subject: string(id), Text: "has not returned since the restore or recovery", Meaning: "the cluster can survive fewer failures than before",
			Next: "start it with a data directory that has only pki/ and cluster.json, or give it up: tandem node remove " + string(id),
		})
	}
	return out
}

// loginAlarms returns an alarm for each routing gateway that does not accept our registration.
func loginAlarms(s *fsm.State) (out []alarm.Alarm) {
	for _, g := range s.Directory.TroubledGateways() {
		if r := &g.Registration; g.Login.Register && !g.Disabled && r.Status >= 300 {
			text := fmt.Sprintf("rejects our registration: %d %s", r.Status, r.Reason)
			out = append(out, alarm.Alarm{Subject: g.ID, Text: strings.TrimSpace(text), Next: "check the user name, password and realm: tandem gateway show " + g.ID, After: loginGrace})
		}
	}
	return out
}

// gatewayAlarms returns an alarm for each enabled routing gateway that does not respond to this node.
func (c *Checker) gatewayAlarms(s *fsm.State) (out []alarm.Alarm) {
	if c.Gateways == nil {
		return nil
	}
	for _, id := range c.Gateways.Check.AllDown() {
		if g, ok := s.Directory.RoutingGateway(id); ok && !g.Disabled {
			out = append(out, alarm.Alarm{Subject: id, Text: g.Protocol.Unreachable(), Next: "check the gateway's address, " +
				"then contact its owner: tandem gateway show " + id, After: gatewayGrace})
		}
	}
	return out
}

// DiskSpaceIn returns a function that reports the free and total space of the file system that contains dir.
func DiskSpaceIn(dir string) DiskSpace {
	return func() (free, total uint64, err error) {
		var fs syscall.Statfs_t
		if err := syscall.Statfs(dir, &fs); err != nil {
			return 0, 0, err
		}
		size := uint64(fs.Bsize)
		return fs.Bavail * size, fs.Blocks * size, nil
	}
}

// unreachable returns an alarm for each service address that the replicated state assigns to this process but that
// cannot receive traffic here. Either its ports could not be opened, or the kernel does not deliver its packets.
func (c *Checker) unreachable() (out []alarm.Alarm) {
	if c.Gateways == nil || !c.Failover.Serving() {
		return nil // a node that is not serving is covered by another alarm
	}
	var mine []members.Address
	c.Node.View(func(s *fsm.State) { mine = s.Members.OwnedAddresses(c.Node.ID(), c.Cluster.Incarnation()) })
	out = c.obstacles()
	for _, a := range mine {
		why := "its ports could not be opened; see the node's log"
		if l := c.Listeners.Find(a.IP); l != nil {
			why = l.Absence()
		}
		if why == "" || c.Failover.Withholds(a.IP) {
			continue
		}
		next := "check the network interfaces and the configuration of " + string(c.Node.ID()) + ": ip address show; tandem config check FILE"
		if a.Move == members.MoveNetlink {
			next += "; does another host have " + a.IP + "?"
		}
		out = append(out, alarm.Alarm{
			Kind: alarm.Address, Subject: a.IP, Text: "is assigned to " + string(c.Node.ID()) + ", which cannot serve it: " + why, Next: next,
			After: addressGrace, For: 3 * Every,
		})
	}
	return out
}

// obstacles returns one alarm if this node could not take over some service addresses.
func (c *Checker) obstacles() []alarm.Alarm {
	var all []members.Address
	c.Node.View(func(s *fsm.State) { all = s.Members.Addresses() })
	for _, a := range all {
		if err := c.Failover.Obstacle(a.IP); err != nil {
			return []alarm.Alarm{{
				Kind: alarm.Address, Subject: string(c.Node.ID()), Text: fmt.Sprintf("cannot take over the service address %s: %v", a.IP, err),
				Next: "repair the cause on this node, and test the repair: tandem config check FILE", For: 3 * Every,
			}}
		}
	}
	return nil
}

// errorAlarm returns an alarm about a node unless err is nil.
func errorAlarm(node string, err error) []alarm.Alarm {
	if err == nil {
		return nil
	}
	return []alarm.Alarm{{Subject: node, Text: err.Error()}}
}
