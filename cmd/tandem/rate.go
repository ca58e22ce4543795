package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/render"
	"tandem/cmd/tandem/internal/settings"
	"tandem/fsm/core"
	"tandem/node/client"
)

func (a *app) rateCommand() *cobra.Command {
	n := a.noun(core.SubjectRateTable)
	n.shorthands = tableShorthands
	table := cli.Group("table", "Create and manage rate tables", a.rateTableList(), a.rateTableShow(), n.create(), n.set(), a.rateTableRemove())
	cmd := cli.Group("rate", "Manage rate tables, import rate decks and set exchange rates", table)
	cmd.AddCommand(a.priceCommands()...)
	return cmd
}

func rateTableColumns() []render.Column[client.RateTable] {
	type T = client.RateTable
	return []render.Column[T]{
		cli.Col("ID", func(t T) any { return t.ID }),
		cli.Col("CUR", func(t T) any { return t.Currency }),
		cli.Col("RATES", func(t T) any { return t.Rows }),
		cli.Col("VERSION", func(t T) any { return cli.OrNone(t.Version) }),
		cli.Col("PREVIOUS", func(t T) any { return cli.OrNone(t.Previous) }),
		cli.Col("TO COME", func(t T) any { return cli.OrNone(uint64(t.Pending)) }),
		cli.Col("CALENDAR", func(t T) any { return t.Calendar }),
		cli.Col("FEE DECIMALS", func(t T) any {
			if t.Rounding == nil {
				return nil
			}
			return uint32(t.Rounding.Decimals)
		}),
		cli.Col("ROUNDING", func(t T) any {
			if t.Rounding == nil {
				return nil
			}
			return t.Rounding.Mode
		}),
	}
}

func (a *app) rateTableList() *cobra.Command {
	cmd := &cobra.Command{Use: "list", Short: "List rate tables", Args: cobra.NoArgs}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, _ []string) error {
		items, err := cli.Collect(0, client.Each(ctx, client.ObjectQuery{Page: cli.Page(0)}, c.RateTables))
		if err != nil {
			return err
		}
		return render.List(a.Printer(), items, rateTableColumns())
	})
	return cmd
}

func (a *app) rateTableShow() *cobra.Command {
	cmd := &cobra.Command{Use: "show ID", Short: "Show a rate table", Args: cobra.ExactArgs(1)}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		t, _, err := c.RateTable(ctx, args[0])
		if err != nil {
			return err
		}
		profile := cli.Col("IMPORT PROFILE", func(t client.RateTable) any { return deckProfileFlags(t.Deck) })
		return render.Object(a.Printer(), t, append(rateTableColumns(), profile))
	})
	return cmd
}

// tableShorthands adds flags, such as --decimals, that each set a single rounding or rate deck layout option of a rate
// table. The other options keep their current values. The update fails if another user changes the table at the same
// time.
func tableShorthands(cmd *cobra.Command) func(*target) error {
	f := cmd.Flags()
	rounding := f.Lookup("rounding")
	rounding.Usage = "rounding `mode` for fees: half-up, up, down or half-even; or all three rounding settings as " +
		"THRESHOLD/DECIMALS/MODE; '' uses the system parameters"
	decimals := f.String("decimals", "", "`number` of decimals in fees, 0 to 6")
	unit := f.String("fee-unit", "", "round fees to a multiple of this `amount`, such as 0.05; 0 rounds to decimals")
	threshold := f.String("threshold", "", "round a partial second up if it has at least this many `ms`; 1 bills every partial second")
	cli.AliasFlags(cmd, map[string]string{"hold-threshold": "threshold"}) // VOS3000 calls the talk time "hold time"
	layout := deckLayoutFlags(cmd)
	return func(t *target) error {
		expand := func(flag, whole string) error {
			t.on = []client.Condition{client.IfMatch(t.old.ETag)}
			return f.Set(flag, whole)
		}
		if mode := rounding.Value.String(); *threshold+*decimals+*unit != "" || mode != "" && !strings.Contains(mode, "/") {
			old := strings.Split(cmp.Or(t.old.Settings.Named("rounding").String(), "50/6/half-up")+"/0", "/")
			parts := []string{cmp.Or(*threshold, old[0]), cmp.Or(*decimals, old[1]), cmp.Or(mode, old[2]), cmp.Or(*unit, old[3])}
			if err := expand("rounding", strings.Join(parts, "/")); err != nil {
				return err
			}
		}
		answers, err := layout()
		if err != nil || reflect.ValueOf(answers).IsZero() {
			return err
		}
		var old client.DeckLayout
		if err := json.Unmarshal([]byte(cmp.Or(t.old.Settings.Named("deck").String(), "{}")), &old); err != nil {
			return err
		}
		text, err := json.Marshal(old.With(answers))
		return cmp.Or(err, expand("deck", string(text)))
	}
}

func (a *app) rateTableRemove() *cobra.Command {
	cmd := &cobra.Command{Use: "rm ID", Short: "Remove a rate table that is not in use", Args: cobra.ExactArgs(1)}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		id := args[0]
		if !a.Flags.Yes {
			return cli.Refused(fmt.Sprintf("remove rate table %q", id), "its rates will be deleted; to keep a copy, run: tandem rate export "+settings.Quote(id))
		}
		done, err := c.DeleteRateTable(ctx, id)
		if err != nil {
			return fmt.Errorf("rate table %q not removed: %w", id, err)
		}
		return a.Changed(cli.Change{
			What: fmt.Sprintf("rate table %q removed", id), Index: done.Index, Object: done,
			Next: "to get it back, run tandem rate table create " + settings.Quote(id) + ", and import an exported file",
		})
	})
	return cmd
}
