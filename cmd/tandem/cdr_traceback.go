package main

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/render"
	"tandem/node/client"
)

func (a *app) cdrTraceback() *cobra.Command {
	cmd := &cobra.Command{
		Use: "traceback CALLEE", Args: cobra.ExactArgs(1), Short: "Find out who sent us a call, and with which identity",
		Example: "  tandem cdr traceback 12025550199 --caller 12025550100 --at 2026-11-21T10:42:00Z",
	}
	var q client.TracebackQuery
	at := cmd.Flags().String("at", "", "when the call started: RFC 3339, an age such as 2h, or a date to search that whole day (required)")
	cmd.Flags().StringVar(&q.Caller, "caller", "", "only calls from this number, as we received it or as we sent it")
	cmd.Flags().DurationVar(&q.Within, "within", 5*time.Minute, "how long before or after that time the call may have started")
	cmd.RunE = a.LongAPI(func(ctx context.Context, c *client.Client, args []string) (err error) {
		if q.At, err = a.moment(*at, time.Now()); err != nil {
			return cli.BadUsage("--at: %v", err)
		} else if *at == "" {
			return cli.BadUsage("--at is required: give the time of the call, such as 2026-11-21T10:42:00Z")
		}
		if _, err := time.Parse(time.DateOnly, *at); err == nil {
			q.At.Time, q.Within = q.At.Add(12*time.Hour), 13*time.Hour // a day has 25 hours when summer time ends
		}
		q.Callee = args[0]
		found, err := c.Traceback(ctx, q)
		if err != nil {
			return err
		}
		if found.Partial {
			fmt.Fprintln(a.ErrOut, "warning: the list may be incomplete, because more than 100 calls match or this node is still fetching CDRs")
		}
		return render.List(a.Printer(), found.Items, tracebackColumns())
	})
	return cmd
}

func tracebackColumns() []render.Column[client.CDR] {
	type R = client.CDR
	return []render.Column[R]{
		cli.Col("SEQ", func(r R) any { return id(r.Seq) }),
		cli.Col("STARTED", func(r R) any { return r.Started }),
		cli.Col("CALLER", func(r R) any { return r.RawCaller }),
		cli.Col("CALLEE", func(r R) any { return r.RawCallee }),
		cli.Col("ACCOUNT", func(r R) any { return r.Account }),
		cli.Col("MAPPING GATEWAY", func(r R) any { return r.MappingGateway }),
		cli.Col("SOURCE", func(r R) any { return r.Source }),
		cli.Col("CALL-ID A", func(r R) any { return r.SIPCallIDA }),
		cli.Col("ROUTING GATEWAY", func(r R) any { return cmp.Or(r.RoutingGateway, r.Reason) }),
		cli.Col("IDENTITY", func(r R) any { return r.Identity.String() }),
		cli.Col("SIGNED WITH", func(r R) any { return r.Signed.String() }),
	}
}
