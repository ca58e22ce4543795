package main

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/fsm/schema"
	"tandem/node/client"
)

func (a *app) cdrCharge() *cobra.Command {
	cmd := &cobra.Command{
		Use: "charge ACCOUNT REFERENCE CALLEE ANSWERED DURATION", Args: cobra.ExactArgs(5),
		Short:   "Charge an account for a call carried by another switch; each call reference is charged only once",
		Example: "  tandem cdr charge acme pbx-4711 4930123456 2026-11-21T10:42:07Z 95s --carrier telco",
	}
	var call client.ExternalCall
	cmd.Flags().StringVar(&call.Caller, "caller", "", "caller's number")
	cmd.Flags().StringVar(&call.Carrier, "carrier", "", "carrier account to book the cost to")
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		answered, err := time.Parse(time.RFC3339, args[3])
		if err != nil {
			return cli.BadUsage("invalid answer time %q: use RFC 3339, such as 2026-11-21T10:42:07Z", args[3])
		}
		duration, err := schema.ParseDuration(args[4])
		if err != nil {
			return cli.BadUsage("%v", err)
		}
		call.Account, call.Reference, call.Callee = args[0], args[1], args[2]
		call.Answered, call.Duration = client.Time{Time: answered}, client.Seconds(duration)
		charged, receipt, err := c.ChargeExternal(ctx, call)
		if err != nil {
			return err
		}
		what := fmt.Sprintf("account %q charged %s by CDR %d", call.Account, charged.Fee, charged.CDR)
		if charged.Duplicate {
			what += " earlier, so nothing was changed"
		}
		return a.Changed(cli.Change{What: what, Index: receipt.Index, Object: charged})
	})
	return cmd
}
