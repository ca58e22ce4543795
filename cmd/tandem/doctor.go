package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/render"
	"tandem/node/client"
)

func (a *app) doctorCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "doctor", Short: "List what is missing in the configuration", Args: cobra.NoArgs,
		Long: "Lists what each object lacks, such as a carrier without a rate table or a DID without a target.\n" +
			"It changes nothing. To apply a fix, run its command. Words in capitals stand for your input.\n" +
			"For the health of the nodes, use tandem status.",
		Example: "  tandem config doctor\n  tandem account set acme --rate-table std\n  tandem gateway set telco-out --disabled=false",
	}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, _ []string) error {
		found, err := c.Findings(ctx)
		if err != nil {
			return err
		}
		if a.Flags.Format == render.Table {
			if len(found.Items) == 0 {
				return a.Say("no suspicious settings found\n")
			}
			found.Items = groupFindings(found.Items)
		}
		type F = client.SettingFinding
		return render.List(a.Printer(), found.Items, []render.Column[F]{
			cli.Col("KIND", func(f F) any { return f.Entity }),
			cli.Col("ID", func(f F) any { return f.ID }),
			cli.Col("BLOCKS", func(f F) any { return f.Blocks }),
			cli.Col("PROBLEM", func(f F) any { return f.Problem }),
			cli.Col("FIX", func(f F) any { return f.Fix }),
			cli.Col("COMMAND", func(f F) any { return f.Command }),
		})
	})
	return cmd
}

// groupFindings joins the findings of one kind of object that differ only in the object's ID. The ID of a joined finding names the
// first objects, and its command has the word ID in their place.
func groupFindings(all []client.SettingFinding) (groups []client.SettingFinding) {
	const named = 3
	var ids [][]string
	positions := map[client.SettingFinding]int{}
	for _, f := range all {
		common := f
		common.ID, common.Link = "", ""
		common.Command = strings.TrimSpace(strings.Replace(f.Command+" ", " "+f.ID+" ", " ID ", 1))
		i, known := positions[common]
		if !known {
			positions[common], groups, ids = len(groups), append(groups, f), append(ids, []string{f.ID})
			continue
		}
		ids[i] = append(ids[i], f.ID)
		groups[i].Command, groups[i].ID = common.Command, strings.Join(ids[i][:min(len(ids[i]), named)], ", ")
		if more := len(ids[i]) - named; more > 0 { // the server limits its findings for each kind of object
			groups[i].ID += fmt.Sprintf(" and at least %d more", more)
		}
	}
	return groups
}

// readinessOf returns the readiness of an object if the output is for a person. It ignores errors, because the command
// that asks has already succeeded.
func (a *app) readinessOf(ctx context.Context, c *client.Client, t target) (r client.Readiness) {
	if !a.Flags.Quiet && a.Flags.Format == render.Table {
		r, _ = c.Readiness(ctx, t.Name(), t.id)
	}
	return r
}

// usersLine names the objects that use an object, or returns "" if there are none.
func usersLine(r client.Readiness) string {
	var names []string
	for _, user := range r.UsedBy {
		names = append(names, user.Entity+" "+user.ID)
	}
	if r.MoreUsers {
		names = append(names, "and more")
	}
	if len(names) == 0 {
		return ""
	}
	return fmt.Sprintf("used by: %s\n", strings.Join(names, ", "))
}
