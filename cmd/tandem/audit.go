package main

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/render"
	"tandem/node/client"
)

func (a *app) auditCommand() *cobra.Command {
	cmd := cli.Group("audit", "Search, verify and undo changes in the audit trail", a.auditSearch(), a.auditUndo(), a.auditVerify())
	cmd.Long = "Search, verify and undo the changes in the audit trail.\n" +
		"To keep a copy outside the cluster, create a sink with --type audit. See tandem help monitoring."
	return cmd
}

func (a *app) auditSearch() *cobra.Command {
	cmd := &cobra.Command{
		Use: "search", Args: cobra.NoArgs, Short: "List changes with their author and their old and new values, newest first",
		Example: "  tandem user audit search --kind account --id acme\n  tandem user audit search --since 24h --limit 0 -o csv > changes.csv",
	}
	var q client.AuditQuery
	f := cmd.Flags()
	f.StringVar(&q.By, "by", "", "only changes by this user or token (name or ID)")
	f.StringVar(&q.Kind, "kind", "", "only changes to this kind of object, such as account, phone, 'routing gateway' or parameter")
	f.StringVar(&q.ID, "id", "", "only changes to the object with this name")
	since := f.String("since", "", "start time: an RFC 3339 time, a date (2026-11-21) or an age (24h)")
	until := f.String("until", "", "end time, in the same formats as --since")
	limit := f.Int("limit", 50, "maximum number of changes; 0 lists all")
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
		partial := false
		items, err := cli.Collect(*limit, client.Each(ctx, q, noting(&partial, c.Audit)))
		if err != nil {
			return err
		}
		if partial {
			a.warnPartial()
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

// fieldChanges formats the old and new values of the changed fields on one line.
func fieldChanges(list []client.FieldChange) string {
	parts := make([]string, len(list))
	for i, c := range list {
		parts[i] = fmt.Sprintf("%s: %s -> %s", c.Field, cli.Shown(c.Before), cli.Shown(c.After))
		if c.Before == "" {
			parts[i] = fmt.Sprintf("%s: %s", c.Field, c.After)
		}
	}
	return strings.Join(parts, ", ")
}

func (a *app) auditUndo() *cobra.Command {
	cmd := &cobra.Command{Use: "undo SEQ", Short: "Undo a configuration change that is listed in the audit trail", Args: cobra.ExactArgs(1)}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		seq, err := strconv.ParseUint(args[0], 10, 64)
		if err != nil {
			return cli.BadUsage("invalid change number %q: see tandem user audit search", args[0])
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
	cmd := &cobra.Command{Use: "verify", Short: "Verify that the audit trail has not been altered", Args: cobra.NoArgs}
	contains := cmd.Flags().String("contains", "", "a hash from an earlier run; the check fails if the trail no longer contains it")
	cmd.RunE = a.LongAPI(func(ctx context.Context, c *client.Client, _ []string) error {
		chain, err := c.VerifyAudit(ctx, *contains)
		if err != nil {
			return fmt.Errorf("audit trail not verified: %w", err)
		}
		type C = client.AuditChain
		return render.Object(a.Printer(), chain, []render.Column[C]{
			cli.Col("VERIFIED", func(c C) any { return c.Changes }),
			cli.Col("FIRST", func(c C) any { return c.First }),
			cli.Col("HASH", func(c C) any { return c.Hash }),
		})
	})
	return cmd
}
