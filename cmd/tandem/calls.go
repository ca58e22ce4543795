package main

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/render"
	"tandem/node/client"
)

func (a *app) callsCommand() *cobra.Command {
	return cli.Group("calls", "Watch, trace and control live calls", a.callsList(), a.callsShow(), a.callsCount(), a.callsTrace(), a.callsKill(),
		a.callsOriginate(), a.callsTransfer(), a.callsPlay(), a.callsStopPlayback())
}

// callQuery adds the flags that select live calls.
func callQuery(cmd *cobra.Command) *client.CallQuery {
	q := new(client.CallQuery)
	f := cmd.Flags()
	f.StringVar(&q.Account, "account", "", "only calls of this account")
	f.StringVar(&q.Gateway, "gateway", "", "only calls through this gateway")
	f.StringVar(&q.Node, "node", "", "only calls on this node")
	f.StringVar(&q.Number, "number", "", "only calls from or to this number")
	f.StringVar(&q.State, "state", "", "only calls in this state: starting, ringing or answered")
	return q
}

func callColumns() []render.Column[client.Call] {
	type C = client.Call
	return []render.Column[C]{
		cli.Col("ID", func(c C) any { return c.ID }),
		cli.Col("STATE", func(c C) any { return c.State }),
		cli.Col("NODE", func(c C) any { return c.Node }),
		cli.Col("ACCOUNT", func(c C) any { return c.Account }),
		cli.Col("CALLER", func(c C) any { return c.Caller }),
		cli.Col("CALLEE", func(c C) any { return c.Callee }),
		cli.Col("MAPPING GATEWAY", func(c C) any { return c.MappingGateway }),
		cli.Col("ROUTING GATEWAY", func(c C) any { return c.RoutingGateway }),
		cli.Col("TALK", func(c C) any { return c.Duration }),
		cli.Col("COST", func(c C) any { return c.Cost }),
		cli.Col("RESERVED", func(c C) any { return c.Reserved }),
		cli.Col("CUR", func(c C) any { return c.Currency }),
		cli.Col("SILENT", func(c C) any { return c.Silent }),
	}
}

func (a *app) callsList() *cobra.Command {
	cmd := &cobra.Command{Use: "list", Short: "List live calls", Args: cobra.NoArgs}
	q := callQuery(cmd)
	limit := cmd.Flags().Int("limit", 100, "maximum number of calls; 0 lists all")
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, _ []string) error {
		q.Page = cli.Page(*limit)
		items, err := cli.Collect(*limit, client.Each(ctx, *q, c.Calls))
		if err != nil {
			return err
		}
		return cli.Listing(a.Session, items, *limit, callColumns())
	})
	return cmd
}

func (a *app) callsShow() *cobra.Command {
	cmd := &cobra.Command{Use: "show ID", Short: "Show a live call", Args: cobra.ExactArgs(1)}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		call, _, err := c.Call(ctx, args[0])
		if err != nil {
			return err
		}
		type C = client.Call
		return render.Object(a.Printer(), call, append(callColumns(),
			cli.Col("PRICE", func(c C) any { return c.Price }),
			cli.Col("PREFIX", func(c C) any { return c.Prefix }),
			cli.Col("AREA", func(c C) any { return c.Area }),
			cli.Col("GRANTED", func(c C) any { return c.Granted }),
			cli.Col("STARTED", func(c C) any { return c.Started }),
			cli.Col("RINGING", func(c C) any { return c.Ringing }),
			cli.Col("ANSWERED", func(c C) any { return c.Answered }),
			cli.Col("SOURCE", func(c C) any { return c.Source }),
			cli.Col("PROTOCOLS", func(c C) any { return client.Protocols(c.ProtocolA, c.ProtocolB) }),
			cli.Col("CODEC", func(c C) any { return client.Codecs(c.CallerCodec, c.Codec) }),
			cli.Col("FROM CALLER", func(c C) any { return mediaText(c.MediaA, c.Owners) }),
			cli.Col("FROM CALLEE", func(c C) any { return mediaText(c.MediaB, c.Owners) }),
			cli.Col("CARRIER COST", func(c C) any { return knownCost(c.CarrierCost, c.CostUnknown) }),
			cli.Col("RAW CALLER", func(c C) any { return c.RawCaller }),
			cli.Col("RAW CALLEE", func(c C) any { return c.RawCallee }),
			cli.Col("ROUTED AS", func(c C) any { return c.Routing }),
			cli.Col("SIP CALL-ID", func(c C) any { return c.SIPCallID }),
			cli.Col("EPOCH", func(c C) any { return c.Epoch }),
			cli.Col("PEER", func(c C) any { return c.Peer }),
			cli.Col("PENDING", func(c C) any { return c.Pending }),
			cli.Col("PLAYING", func(c C) any { return c.Playing }),
		))
	})
	return cmd
}

// callCount holds the number of live calls on one node.
type callCount struct {
	Node  string `json:"node"`
	Calls int    `json:"calls"`
}

func (a *app) callsCount() *cobra.Command {
	cmd := &cobra.Command{Use: "count", Short: "Count live calls by node", Args: cobra.NoArgs}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, _ []string) error {
		members, err := c.Cluster().Members(ctx)
		if err != nil {
			return err
		}
		var items []callCount
		total := callCount{Node: "all"}
		for _, m := range members.Items {
			items = append(items, callCount{m.Node, m.Calls})
			total.Calls += m.Calls
		}
		return render.List(a.Printer(), append(items, total), []render.Column[callCount]{
			cli.Col("NODE", func(c callCount) any { return c.Node }),
			cli.Col("CALLS", func(c callCount) any { return c.Calls }),
		})
	})
	return cmd
}

func (a *app) callsKill() *cobra.Command {
	cmd := &cobra.Command{Use: "kill ID", Short: "Hang up a live call", Args: cobra.ExactArgs(1)}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		id := args[0]
		if !a.Flags.Yes {
			return cli.Refused("end call "+id, "both parties get a BYE and the talk time is charged; this cannot be undone")
		}
		ended, err := c.EndCall(ctx, id)
		if err != nil {
			return fmt.Errorf("call %s not ended: %w", id, err)
		}
		next := ""
		if ended.CDR != 0 {
			next = fmt.Sprintf("tandem cdr show %d", ended.CDR)
		}
		return a.Changed(cli.Change{What: fmt.Sprintf("call %s ended, charged %s", id, ended.Fee), Index: ended.Index, Next: next, Object: ended})
	})
	return cmd
}

func parseSeq(s string) (uint64, error) {
	n, err := strconv.ParseUint(strings.ReplaceAll(s, " ", ""), 10, 64) // tables print spaces between digits
	if err != nil || n == 0 {
		return 0, cli.BadUsage("invalid CDR number %q: it must be 1 or higher", s)
	}
	return n, nil
}

func (a *app) callsTrace() *cobra.Command {
	cmd := &cobra.Command{
		Use: "trace ID", Short: "Show the SIP or H.323 messages of both legs of a call", Args: cobra.ExactArgs(1),
		Long: "Shows the signalling messages of a live or finished call as a ladder diagram.\n\n" +
			"ID is a live call's ID or the number of a CDR. By default, nodes keep messages for up to 14 days: tandem help traces",
	}
	return a.tracing(cmd, "")
}

// tracing makes cmd print the SIP messages of a trace. The ID of the trace is the given prefix followed by the
// command's argument.
func (a *app) tracing(cmd *cobra.Command, prefix string) *cobra.Command {
	full := cmd.Flags().Bool("full", false, "print the complete messages")
	file := cmd.Flags().String("pcap", "", "write the messages to this pcap file")
	cmd.MarkFlagsMutuallyExclusive("full", "pcap")
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		form := "ladder"
		switch {
		case *full:
			form = "text"
		case *file != "":
			form = "pcap"
		}
		body, err := c.Trace(ctx, prefix+args[0], form)
		if err != nil {
			return err
		}
		if *file == "" {
			out := a.Out
			if form == "pcap" {
				out = a.Raw
			}
			_, err = out.Write(body)
			return err
		}
		if err := os.WriteFile(*file, body, 0o600); err != nil {
			return fmt.Errorf("write capture: %w", err)
		}
		return nil
	})
	return cmd
}
