package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/render"
	"tandem/cmd/tandem/internal/settings"
	"tandem/node/client"
)

func (a *app) nodeCommand() *cobra.Command {
	list := &cobra.Command{Use: "list", Short: "List nodes with their state, calls and addresses", Args: cobra.NoArgs}
	list.RunE = a.API(func(ctx context.Context, c *client.Client, _ []string) error {
		nodes, err := c.Cluster().Nodes(ctx)
		if err != nil {
			return err
		}
		return render.List(a.Printer(), nodes.Items, nodeColumns())
	})
	return cli.Group("node", "List, drain and remove nodes, and manage their service addresses",
		list, a.resourcesCommand(), a.profileCommand(), a.nodeStorageCommand(), a.drainCommand(), a.undrainCommand(), a.rehomeCommand(), a.retireCommand())
}

func nodeColumns() []render.Column[client.Node] {
	type N = client.Node
	return []render.Column[N]{
		cli.Col("NODE", func(n N) any { return n.Node }),
		cli.Col("STATE", func(n N) any { return nodeState(n) }),
		cli.Col("VOTER", func(n N) any { return n.Voter }),
		cli.Col("ZONE", func(n N) any { return n.Zone }),
		cli.Col("CALLS", func(n N) any { return n.Calls }),
		cli.Col("ADDRESSES", func(n N) any { return ipsOf(n.Addresses) }),
		cli.Col("VERSION", func(n N) any { return n.Version }),
		cli.Col("LEVEL", func(n N) any { return n.Level }),
		cli.Col("SINCE", func(n N) any { return n.Since }),
		cli.Col("DRAINED BY", func(n N) any { return n.DrainBy }),
		cli.Col("REASON", func(n N) any { return n.DrainReason }),
	}
}

// nodeState returns a node's state as one word.
func nodeState(n client.Node) string {
	switch {
	case !n.Up:
		return "down"
	case n.Drained:
		return "drained"
	case n.Draining:
		return "draining"
	case n.Witness:
		return "witness"
	}
	return "up"
}

func ipsOf(addresses []client.ServiceAddress) []string {
	out := make([]string, len(addresses))
	for i, a := range addresses {
		out[i] = a.IP
	}
	return out
}

func (a *app) drainCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "drain NODE", Short: "Move a node's calls and addresses to other nodes", Args: cobra.ExactArgs(1),
		Long: "Moves a node's calls and addresses to other nodes without dropping a call. The node rejects new calls with 503 and\n" +
			"Retry-After. Ctrl-C stops the progress display but not the drain. Repeat the command to watch it again.",
	}
	reason := cmd.Flags().String("reason", "", "reason to show to other operators")
	detach := cmd.Flags().Bool("detach", false, "return at once instead of waiting for the drain to finish")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		c, err := a.Client()
		if err != nil {
			return err
		}
		return a.drain(cmd.Context(), c, args[0], client.DrainRequest{Reason: *reason}, *detach)
	}
	return cmd
}

func (a *app) undrainCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "undrain NODE", Short: "Let a node take calls again", Args: cobra.ExactArgs(1)}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		before, _, _ := c.Cluster().Node(ctx, args[0]) // the next request reports any error
		n, r, err := c.Cluster().Undrain(ctx, args[0])
		if err != nil {
			return fmt.Errorf("node %s still drains: %w", args[0], err)
		}
		done := cli.Change{What: fmt.Sprintf("node %q takes calls again", n.Node), Index: r.Index, Object: n}
		if before.Draining {
			if done.Undo = "tandem node drain " + settings.Quote(n.Node); before.DrainReason != "" {
				done.Undo += " --reason=" + settings.Quote(before.DrainReason)
			}
		}
		return a.Changed(done)
	})
	return cmd
}

// drain starts to drain a node, unless a drain is already in progress, and shows the progress.
func (a *app) drain(ctx context.Context, c *client.Client, name string, why client.DrainRequest, detach bool) error {
	asking, cancel := context.WithTimeout(ctx, a.Flags.Timeout)
	defer cancel()
	n, _, err := c.Cluster().Node(asking, name)
	if err != nil {
		return fmt.Errorf("node %s not drained: %w", name, err)
	}
	calls := n.Calls
	if !n.Draining {
		asked, r, err := c.Cluster().Drain(asking, name, why)
		if err != nil {
			return fmt.Errorf("node %s not drained: %w", name, err)
		}
		n = asked
		err = a.Changed(cli.Change{
			What: fmt.Sprintf("node %q is draining", name), Index: r.Index, Object: n, Undo: "tandem node undrain " + settings.Quote(name),
		})
		if err != nil {
			return err
		}
	}
	if detach {
		return nil
	}
	return a.watchDrain(ctx, c, n, calls)
}

// drainPollEvery is how often the progress of a drain is polled.
const drainPollEvery = 200 * time.Millisecond

// watchDrain prints a line whenever the node has handed over more calls or addresses, until it has none left.
func (a *app) watchDrain(ctx context.Context, c *client.Client, n client.Node, calls int) error {
	begun := time.Now()
	var shown string
	tick := time.NewTicker(drainPollEvery)
	defer tick.Stop()
	for {
		switch line := drainLine(n); {
		case !n.Draining:
			return &cli.Failure{Code: cli.ExitFailed, What: fmt.Sprintf("another user cancelled the drain of %s", n.Node), Next: "tandem node list"}
		case !n.Up:
			return &cli.Failure{
				Code: cli.ExitFailed, What: fmt.Sprintf("node %s went down while it drained", n.Node),
				Why: "another node took over its calls", Next: "tandem node list",
			}
		case n.Drained:
			return a.Say("%s  drained in %v, %s moved or ended\n", n.Node, time.Since(begun).Round(time.Millisecond), cli.Count(calls, "call"))
		case line != shown:
			shown = line
			if err := a.Say("%s", line); err != nil {
				return err
			}
		}
		select {
		case <-ctx.Done():
			return a.Say("stopped watching, but the drain continues; watch again: tandem node drain %[1]s   cancel: tandem node undrain %[1]s\n", settings.Quote(n.Node))
		case <-tick.C:
		}
		look, cancel := context.WithTimeout(ctx, a.Flags.Timeout)
		next, _, err := c.Cluster().Node(look, n.Node)
		cancel()
		if err != nil && ctx.Err() == nil {
			return fmt.Errorf("the drain of %s continues, but its progress is unavailable: %w", n.Node, err)
		}
		if err == nil {
			n = next
		}
	}
}

func drainLine(n client.Node) string {
	var stay, move []string
	for _, s := range n.Addresses {
		if s.Move == moveReinvite {
			stay = append(stay, s.IP)
		} else {
			move = append(move, s.IP)
		}
	}
	line := fmt.Sprintf("%s  %s left", n.Node, cli.Count(n.Calls, "call"))
	if len(move) > 0 {
		line += ", addresses " + strings.Join(slices.Sorted(slices.Values(move)), ", ")
	}
	if len(stay) > 0 {
		line += ", stays " + strings.Join(stay, ", ")
	}
	return line + "\n"
}

// moveReinvite marks a service address that cannot move to another node. The calls on such an address are moved with
// re-INVITEs instead.
const moveReinvite = "reinvite"

// nodeRemoveCommand takes a dead node out of the cluster.
func (a *app) nodeRemoveCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "remove NODE", Short: "Remove a stopped node from the cluster permanently", Args: cobra.ExactArgs(1),
		Long: "Removes a node that is down, after other nodes have taken over its calls and addresses. The cluster then rejects\n" +
			"its name and certificate until you run tandem node admit. If fewer than three voters would remain, you must add --yes.\n" +
			"The node's disk still holds the cluster's keys, so rotate them if someone else could get the disk.\n" +
			"See tandem help security.",
	}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		name := args[0]
		recordings := recordingsOf(ctx, c, name)
		_, r, err := c.Cluster().RemoveNode(ctx, name, a.Flags.Yes)
		if err != nil {
			return fmt.Errorf("node %s not removed: %w", name, err)
		}
		return a.Changed(cli.Change{What: fmt.Sprintf("node %q removed from the cluster%s", name, recordings), Index: r.Index,
			Next: "to add it again, run tandem node admit " + settings.Quote(name) + ", then start it with a data_dir that contains only pki/ and cluster.json"})
	})
	return cmd
}

// recordingsOf says what happens to the recordings and SIP traces of a node that is removed.
func recordingsOf(ctx context.Context, c *client.Client, node string) string {
	h, _ := c.History(ctx) // without an answer, nothing is known about the copies
	text := "It has not reported any copies of its recordings, so they may be only on its disk"
	for _, r := range h.Recordings {
		if r.Node == node && r.Single > 0 {
			text = "At its last report, it had the only copy of " + cli.Count(r.Single, "recording file") + ", so keep its disk"
		} else if r.Node == node {
			text = "At its last report, all its finished recordings had a second copy"
		}
	}
	return ".\n" + text + ".\n" +
		"Only its disk has its SIP traces, and its audio of the calls that were live or had just ended when it failed.\n" +
		"The other nodes now copy the recordings that are left with one copy; see tandem cdr history status"
}

// admitCommand returns the command that allows a removed node to join again.
func (a *app) admitCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "admit NODE", Short: "Allow a removed node to join again", Args: cobra.ExactArgs(1),
		Long: "Allows a removed node to join again under its old name. Its old certificate becomes valid again. If someone else\n" +
			"may have the removed node's disk, do not run this command: give the replacement node a different name.",
	}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		_, r, err := c.Cluster().AdmitNode(ctx, args[0])
		if err != nil {
			return fmt.Errorf("node %s not admitted: %w", args[0], err)
		}
		return a.Changed(cli.Change{What: fmt.Sprintf("node %q may join the cluster again", args[0]), Index: r.Index})
	})
	return cmd
}

func (a *app) rehomeCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "rehome-address IP NODE", Short: "Give the service address of a dead or removed node to another node", Args: cobra.ExactArgs(2),
		Long: "Assigns a service address permanently to NODE. The address moves to NODE with its calls. After a failover, it returns\n" +
			"to NODE when that node is up again.",
		Example: "  tandem node rehome-address 10.0.0.22 n1",
	}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		_, r, err := c.Cluster().RehomeAddress(ctx, args[0], args[1])
		if err != nil {
			return fmt.Errorf("address %s not rehomed: %w", args[0], err)
		}
		return a.Changed(cli.Change{What: fmt.Sprintf("node %q is the home of %s", args[1], args[0]), Index: r.Index})
	})
	return cmd
}

func (a *app) retireCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "retire-address IP", Short: "Remove the service address of a dead or removed node from the cluster", Args: cobra.ExactArgs(1),
		Long:    "Removes a service address from the cluster. The address must have no live calls. Afterwards, calls to it get no response.",
		Example: "  tandem node retire-address 10.0.0.22",
	}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		_, r, err := c.Cluster().RetireAddress(ctx, args[0])
		if err != nil {
			return fmt.Errorf("address %s not retired: %w", args[0], err)
		}
		return a.Changed(cli.Change{What: fmt.Sprintf("address %s is retired", args[0]), Index: r.Index})
	})
	return cmd
}

func (a *app) raftTransferCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "transfer", Short: "Make another voting node the leader of the cluster", Args: cobra.NoArgs}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, _ []string) error {
		before, _, err := c.Status(ctx)
		if err != nil {
			return err
		}
		if _, _, err := c.Cluster().TransferLeadership(ctx); err != nil {
			return fmt.Errorf("the leader is still %s: %w", before.Leader, err)
		}
		for {
			s, r, err := c.Status(ctx)
			if err == nil && s.Leader != "" && s.Leader != before.Leader {
				return a.Changed(cli.Change{What: fmt.Sprintf("node %q is the leader instead of %q", s.Leader, before.Leader), Index: r.Index, Object: s})
			}
			select {
			case <-ctx.Done():
				return fmt.Errorf("no new leader seen: %w", ctx.Err())
			case <-time.After(drainPollEvery):
			}
		}
	})
	return cmd
}
