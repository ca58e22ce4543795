package main

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/cli"
	"tandem/cmd/tandem/render"
	"tandem/node/client"
)

func (a clusterCommands) statusCommand() *cobra.Command {
	return &cobra.Command{Use: "status", Short: "One screen about the cluster (the default)", Args: cobra.NoArgs, RunE: a.API(a.status)}
}

func (a clusterCommands) status(ctx context.Context, c *client.Client, _ []string) error {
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
			Why: "reads still work with --stale; writes and new calls resume when a majority sees each other", Next: "tandem members --stale",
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

// alarmNames is what is wrong in a word or two each.
func alarmNames(all []client.Alarm) []string {
	out := make([]string, len(all))
	for i, a := range all {
		out[i] = a.Kind + " " + a.Subject
	}
	return out
}

// summary is the status for people.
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
		text := fmt.Sprintf("faults on purpose by %s: %s", cmp.Or(g.By, "somebody"), g.Reason)
		fmt.Fprintf(&b, "%s\n  %s\n", p.Bad(text), strings.Join(g.Faults, "\n  "))
	}
	line("cluster", "%s   %s   survives %s   %s", s.Cluster, health, cli.Count(s.Survives, "more node failure"), s.Version)
	line("leader", "%s   term %d   index %s   %d of %d voters up", cmp.Or(s.Leader, "none"), s.Term, p.Text(s.Commit), s.VotersUp, s.Voters)
	calls := p.Text(s.Calls) + " live"
	if s.Waiting > 0 {
		calls += "   " + p.Bad(p.Text(s.Waiting)+" on nodes that are down")
	}
	line("calls", "%s   %s   %s", calls, cli.Count(s.CDRs, "CDR"), cli.Count(s.Transfers, "transfer"))
	line("objects", "%s   %s   %s   %s", cli.Count(s.Accounts, "account"), cli.Count(s.Gateways, "gateway"),
		cli.Count(s.Tables, "rate table"), cli.Count(s.Blocked, "blocked number"))
	asked := s.Node + " takes calls"
	if !s.Ready {
		asked = p.Warn(s.Node + " takes no calls: " + cmp.Or(s.NotReady, "not ready"))
	}
	for _, text := range outOfPlace(s) {
		line("nodes", "%s", p.Warn(text))
	}
	line("asked", "%s", asked)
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

// alarmLines says what is wrong now: what, since when, what it means, and what to do.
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

// outOfPlace says what is not as on a quiet day and no alarm: nodes that drain,
// addresses that are not at home.
func outOfPlace(s client.Status) []string {
	var out []string
	for _, n := range s.Draining {
		text := fmt.Sprintf("%s is %s, %s left, asked for by %s", n.Node, nodeState(n), cli.Count(n.Calls, "call"), cmp.Or(n.DrainBy, "itself"))
		if n.DrainReason != "" {
			text += ": " + n.DrainReason
		}
		out = append(out, text)
	}
	for _, a := range s.Away {
		// Whether the kernel there has it too is among the alarms.
		out = append(out, fmt.Sprintf("%s of %s is given to %s", a.IP, cmp.Or(a.Home, "nobody"), cmp.Or(a.Owner, "no node")))
	}
	return out
}

func (a clusterCommands) membersCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "members", Short: "The nodes, as gossip and the state machine see them", Args: cobra.NoArgs}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, _ []string) error {
		list, err := c.Members(ctx)
		if err != nil {
			return err
		}
		type M = client.Member
		return render.List(a.Printer(), list.Items, []render.Column[M]{
			cli.Col("NODE", func(m M) any { return m.Node }),
			cli.Col("ADDRESS", func(m M) any { return m.Address }),
			cli.Col("STATE", func(m M) any { return m.State }),
			cli.Col("ROLE", func(m M) any { return m.Role }),
			cli.Col("ADMITTED", func(m M) any { return m.Up }),
			cli.Col("CALLS", func(m M) any { return m.Calls }),
			cli.Col("SERVES", func(m M) any { return m.Services }),
			cli.Col("VERSION", func(m M) any { return m.Version }),
			cli.Col("SINCE", func(m M) any { return m.Since }),
			cli.Col("WITNESS", func(m M) any { return m.Witness }),
		})
	})
	cmd.AddCommand(a.removeCommand(), a.admitCommand())
	return cmd
}

func (a clusterCommands) raftCommand() *cobra.Command {
	peers := &cobra.Command{Use: "peers", Short: "Raft's configuration, as the asked node sees it", Args: cobra.NoArgs}
	peers.RunE = a.API(func(ctx context.Context, c *client.Client, _ []string) error {
		list, err := c.Peers(ctx)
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
	return cli.Group("raft", "Consensus", peers, a.raftElections(), a.transferCommand())
}

func (a clusterCommands) raftElections() *cobra.Command {
	cmd := &cobra.Command{Use: "elections", Short: "Changes of the leader that the asked node has seen since its start", Args: cobra.NoArgs}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, _ []string) error {
		list, err := c.Elections(ctx)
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
