package main

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/render"
	"tandem/node/client"
)

func (a *app) statusCommand() *cobra.Command {
	return &cobra.Command{Use: "status", Short: "Show the health of the cluster (the default command)", Args: cobra.NoArgs, RunE: a.API(a.status)}
}

func (a *app) status(ctx context.Context, c *client.Client, _ []string) error {
	s, _, err := c.Status(ctx)
	if err != nil {
		return err
	}
	p := a.Printer()
	switch {
	case a.Flags.Quiet:
	case p.Format == render.Table:
		_, err = fmt.Fprint(a.Out, summary(p, s))
	default:
		err = render.Object(p, s, statusColumns())
	}
	if err == nil && s.Health == client.NoQuorum {
		return &cli.Failure{
			Code: cli.ExitNoLeader, What: fmt.Sprintf("no quorum: %d of %d voters are up", s.VotersUp, s.Voters),
			Why: "reads still work with --stale; changes and new calls resume when a majority of the voters is connected", Next: "tandem cluster members --stale",
		}
	}
	return err
}

func statusColumns() []render.Column[client.Status] {
	type S = client.Status
	return []render.Column[S]{
		cli.Col("CLUSTER", func(s S) any { return s.Cluster }),
		cli.Col("HEALTH", func(s S) any { return s.Health }),
		cli.Col("LEADER", func(s S) any { return s.Leader }),
		cli.Col("VOTERS", func(s S) any { return s.Voters }),
		cli.Col("VOTERS UP", func(s S) any { return s.VotersUp }),
		cli.Col("TERM", func(s S) any { return s.Term }),
		cli.Col("COMMIT", func(s S) any { return s.Commit }),
		cli.Col("CALLS", func(s S) any { return s.Calls }),
		cli.Col("CDRS", func(s S) any { return s.CDRs }),
		cli.Col("ALARMS", func(s S) any { return alarmNames(s.Alarms) }),
	}
}

// alarmNames returns the kind and subject of each alarm.
func alarmNames(all []client.Alarm) []string {
	out := make([]string, len(all))
	for i, a := range all {
		out[i] = a.Kind + " " + a.Subject
	}
	return out
}

// summary formats the cluster's status for human readers.
func summary(p render.Printer, s client.Status) string {
	var b strings.Builder
	line := func(name, format string, args ...any) {
		fmt.Fprintf(&b, "%-8s %s\n", name, fmt.Sprintf(format, args...))
	}
	health := strings.ToUpper(s.Health)
	switch s.Health {
	case client.Healthy:
		health = p.Good(health)
	case client.Degraded:
		health = p.Warn(health)
	default:
		health = p.Bad(health)
	}
	if g := s.Game; g != nil {
		text := fmt.Sprintf("faults injected by %s: %s", cmp.Or(g.By, "somebody"), g.Reason)
		fmt.Fprintf(&b, "%s\n  %s\n", p.Bad(text), strings.Join(g.Faults, "\n  "))
	}
	line("cluster", "%s   %s   survives %s   %s", s.Cluster, health, cli.Count(s.Survives, "more node failure"), s.Version)
	up := fmt.Sprintf("%d of %d voters up", s.VotersUp, s.Voters)
	if s.NonVoters > 0 {
		up += fmt.Sprintf("   %d of %s up", s.NonVotersUp, cli.Count(s.NonVoters, "non-voter"))
	}
	line("leader", "%s   term %d   index %s   %s", cmp.Or(s.Leader, "none"), s.Term, p.Text(s.Commit), up)
	for _, z := range s.Zones {
		line("zone", "%s   %d of %s up   %s", cmp.Or(z.Zone, "(none)"), z.Up, cli.Count(z.Nodes, "node"), cli.Count(z.Voters, "voter"))
	}
	calls := p.Text(s.Calls) + " live"
	if s.Waiting > 0 {
		calls += "   " + p.Bad(p.Text(s.Waiting)+" on nodes that are down")
	}
	line("calls", "%s   %s   %s", calls, cli.Count(s.CDRs, "CDR"), cli.Count(s.Transfers, "transfer"))
	line("objects", "%s   %s   %s   %s", cli.Count(s.Accounts, "account"), cli.Count(s.Gateways, "gateway"),
		cli.Count(s.Tables, "rate table"), cli.Count(s.Blocked, "blocked number"))
	if s.PossibleLevel > s.Level {
		line("upgrade", "%s", p.Warn(fmt.Sprintf("feature level %d is active, but all nodes support level %d: tandem cluster upgrade finish", s.Level, s.PossibleLevel)))
	}
	line("backup", "%s", backupSummary(s.Backup))
	asked := s.Node + " answered this request and accepts calls"
	if !s.Ready {
		asked = p.Warn(s.Node + " answered this request but accepts no calls: " + cmp.Or(s.NotReady, "not ready"))
	}
	for _, text := range outOfPlace(s) {
		line("nodes", "%s", p.Warn(text))
	}
	line("node", "%s", asked)
	if s.Relay.Mode != "" {
		line("media", "on %s, %s", s.Node, s.Relay)
	}
	var ends []string
	for _, c := range s.Certificates {
		ends = append(ends, c.Name+" until "+c.Ends.Format(time.DateOnly))
	}
	if len(ends) > 0 {
		line("tls", "%s", strings.Join(ends, "   "))
	}
	b.WriteString(alarmLines(p, s.Alarms))
	return b.String()
}

// alarmLines describes each current alarm: the problem, its start, its impact and what to do.
func alarmLines(p render.Printer, all []client.Alarm) string {
	if len(all) == 0 {
		return ""
	}
	var b strings.Builder
	fmt.Fprintf(&b, "\n%s\n", p.Bold("WRONG NOW"))
	for _, a := range all {
		b.WriteString(alarmText(p, &a, 5))
	}
	return b.String()
}

// outOfPlace lists unusual conditions that are not alarms: draining nodes, and service addresses that are not on their
// home node.
func outOfPlace(s client.Status) []string {
	var out []string
	for _, n := range s.Draining {
		text := fmt.Sprintf("%s is %s, %s left, requested by %s", n.Node, nodeState(n), cli.Count(n.Calls, "call"), cmp.Or(n.DrainBy, "itself"))
		if n.DrainReason != "" {
			text += ": " + n.DrainReason
		}
		out = append(out, text)
	}
	for _, a := range s.Away {
		if a.Home == "" {
			out = append(out, fmt.Sprintf("%s has no home node and is served by %s; see tandem help replace", a.IP, cmp.Or(a.Owner, "no node")))
			continue
		}
		// The status output shows only the node to which the address is assigned. If that node has failed to add the
		// address to its network interface, a separate alarm reports the failure.
		out = append(out, fmt.Sprintf("address %s of node %s is assigned to %s", a.IP, a.Home, cmp.Or(a.Owner, "no node")))
	}
	return out
}

func (a *app) membersCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "members", Short: "List the cluster's members with their addresses and voting roles", Args: cobra.NoArgs}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, _ []string) error {
		list, err := c.Cluster().Members(ctx)
		if err != nil {
			return err
		}
		type M = client.Member
		return render.List(a.Printer(), list.Items, []render.Column[M]{
			cli.Col("NODE", func(m M) any { return m.Node }),
			cli.Col("ADDRESS", func(m M) any { return m.Address }),
			cli.Col("STATE", func(m M) any { return m.State }),
			cli.Col("ROLE", func(m M) any { return m.Role }),
			cli.Col("ZONE", func(m M) any { return m.Zone }),
			cli.Col("ADMITTED", func(m M) any { return m.Up }),
			cli.Col("CALLS", func(m M) any { return m.Calls }),
			cli.Col("SERVES", func(m M) any { return m.Services }),
			cli.Col("VERSION", func(m M) any { return m.Version }),
			cli.Col("SINCE", func(m M) any { return m.Since }),
			cli.Col("WITNESS", func(m M) any { return m.Witness }),
		})
	})
	return cmd
}

func (a *app) raftCommand() *cobra.Command {
	peers := &cobra.Command{Use: "peers", Short: "List the Raft peers as the contacted node sees them", Args: cobra.NoArgs}
	peers.RunE = a.API(func(ctx context.Context, c *client.Client, _ []string) error {
		list, err := c.Cluster().Peers(ctx)
		if err != nil {
			return err
		}
		type P = client.Peer
		return render.List(a.Printer(), list.Items, []render.Column[P]{
			cli.Col("NODE", func(p P) any { return p.Node }),
			cli.Col("ADDRESS", func(p P) any { return p.Address }),
			cli.Col("STATE", func(p P) any { return p.State }),
			cli.Col("VOTER", func(p P) any { return p.Voter }),
			cli.Col("LAST CONTACT", func(p P) any { return contact(p) }),
			cli.Col("COMMIT", func(p P) any { return p.Commit }),
			cli.Col("APPLIED", func(p P) any { return p.Applied }),
			cli.Col("BEHIND", func(p P) any { return p.Lag }),
			cli.Col("SNAPSHOT", func(p P) any { return cli.OrNone(p.Snapshot) }),
			cli.Col("CLOCK", func(p P) any { return p.WallOffset }),
			cli.Col("DISK HANGS", func(p P) any { return cli.OrNothing(p.DiskStalled) }),
		})
	})
	return cli.Group("raft", "Inspect the Raft consensus and transfer the leadership", peers, a.raftElections(), a.raftTransferCommand())
}

func (a *app) raftElections() *cobra.Command {
	cmd := &cobra.Command{Use: "elections", Short: "List the changes of cluster leader that the queried node has seen since it started", Args: cobra.NoArgs}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, _ []string) error {
		list, err := c.Cluster().Elections(ctx)
		if err != nil {
			return err
		}
		type E = client.Election
		return render.List(a.Printer(), list.Items, []render.Column[E]{
			cli.Col("AT", func(e E) any { return e.At }),
			cli.Col("TERM", func(e E) any { return e.Term }),
			cli.Col("LEADER", func(e E) any { return e.Leader }),
			cli.Col("WITHOUT LEADER", func(e E) any { return cli.OrNothing(e.Gap) }),
		})
	})
	return cmd
}

func contact(p client.Peer) any {
	if p.LastContact < 0 {
		return "never"
	}
	return p.LastContact
}
