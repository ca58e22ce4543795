package main

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/cli"
	"tandem/cmd/tandem/render"
	"tandem/node/client"
)

func (a *app) auditCommand() *cobra.Command {
	return cli.Group("audit", "Who changed what", a.auditSearch(), a.auditUndo(), a.auditVerify())
}

func (a *app) auditSearch() *cobra.Command {
	cmd := &cobra.Command{
		Use: "search", Args: cobra.NoArgs, Short: "List changes, newest first: who, from where, before and after",
		Example: "  tandem audit search --kind account --id acme\n  tandem audit search --since 24h --limit 0 -o csv > changes.csv",
	}
	var q client.AuditQuery
	f := cmd.Flags()
	f.StringVar(&q.By, "by", "", "name or id of the token that asked")
	f.StringVar(&q.Kind, "kind", "", "what was changed, such as account, phone, 'routing gateway' or parameter")
	f.StringVar(&q.ID, "id", "", "name of what was changed")
	since := f.String("since", "", "changes from then on: RFC 3339, a day (2026-11-21) or an age (24h)")
	until := f.String("until", "", "changes before, as --since")
	limit := f.Int("limit", 50, "most changes; 0: all")
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, _ []string) error {
		now := time.Now()
		var err error
		if q.Since, err = a.moment(*since, now); err != nil {
			return cli.BadUsage("--since: %v", err)
		}
		if q.Until, err = a.moment(*until, now); err != nil {
			return cli.BadUsage("--until: %v", err)
		}
		q.Page = cli.Page(*limit)
		items, err := cli.Collect(*limit, client.Each(ctx, q, c.Audit))
		if err != nil {
			return err
		}
		type C = client.AuditedChange
		return cli.Listing(a.Session, items, *limit, []render.Column[C]{
			cli.Col("SEQ", func(c C) any { return id(c.Seq) }),
			cli.Col("AT", func(c C) any { return c.At }),
			cli.Col("BY", func(c C) any { return cmp.Or(c.By, c.Token) }),
			cli.Col("FROM", func(c C) any { return c.From }),
			cli.Col("ACTION", func(c C) any { return c.Action }),
			cli.Col("KIND", func(c C) any { return c.Kind }),
			cli.Col("ID", func(c C) any { return c.ID }),
			cli.Col("CHANGES", func(c C) any { return fieldChanges(c.Changes) }),
			cli.Col("REASON", func(c C) any { return c.Reason }),
		})
	})
	return cmd
}

// fieldChanges prints what was and is, in a line.
func fieldChanges(list []client.FieldChange) string {
	parts := make([]string, len(list))
	for i, c := range list {
		if parts[i] = fmt.Sprintf("%s: %s -> %s", c.Field, cli.Shown(c.Before), cli.Shown(c.After)); c.Before == "" {
			parts[i] = fmt.Sprintf("%s: %s", c.Field, c.After)
		}
	}
	return strings.Join(parts, ", ")
}

func (a *app) auditUndo() *cobra.Command {
	cmd := &cobra.Command{Use: "undo SEQ", Short: "Undo a change of settings or of a parameter, a creation or a removal", Args: cobra.ExactArgs(1)}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		seq, err := strconv.ParseUint(args[0], 10, 64)
		if err != nil {
			return cli.BadUsage("%q is not the number of a change: tandem audit search", args[0])
		}
		done, err := c.Undo(ctx, seq)
		if err != nil {
			return fmt.Errorf("change %d not undone: %w", seq, err)
		}
		return a.Changed(cli.Change{What: fmt.Sprintf("change %d undone", seq), Index: done.Index, Object: done})
	})
	return cmd
}

func (a *app) auditVerify() *cobra.Command {
	cmd := &cobra.Command{Use: "verify", Short: "Check the chain of hashes over all changes", Args: cobra.NoArgs}
	contains := cmd.Flags().String("contains", "", "a hash that you noted down earlier: the trail up to it has to be what it was")
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, _ []string) error {
		chain, err := c.VerifyAudit(ctx, *contains)
		if err != nil {
			return fmt.Errorf("audit trail not verified: %w", err)
		}
		type C = client.AuditChain
		return render.Object(a.Printer(), chain, []render.Column[C]{
			cli.Col("VERIFIED", func(c C) any { return c.Changes }),
			cli.Col("HASH", func(c C) any { return c.Hash }),
		})
	})
	return cmd
}
