package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/render"
	"tandem/fsm/core"
	"tandem/node/client"
)

func (a *app) phoneCommand() *cobra.Command {
	n := a.noun(core.SubjectPhone)
	return group("phone", "Phones that register", a.phoneList(), n.show(a.showPhone), n.create(), n.set(), a.phoneDrop(), n.remove())
}

func phoneColumns() []render.Column[client.Phone] {
	type P = client.Phone
	return []render.Column[P]{
		col("NUMBER", func(p P) any { return p.Number }),
		col("ACCOUNT", func(p P) any { return p.Account }),
		col("USER", func(p P) any { return p.User }),
		col("PASSWORD", func(p P) any { return p.HasPassword }),
		col("IN", func(p P) any { return p.LiveIn }),
		col("OUT", func(p P) any { return p.LiveOut }),
		col("EVER", func(p P) any { return p.CallsTotal }),
		col("LOCK IN", func(p P) any { return p.LockIn }),
		col("LOCK OUT", func(p P) any { return p.LockOut }),
	}
}

func (a *app) phoneList() *cobra.Command {
	cmd := &cobra.Command{Use: "list", Short: "List phones", Args: cobra.NoArgs}
	account := cmd.Flags().String("account", "", "phones of this account")
	limit := cmd.Flags().Int("limit", 100, "most phones; 0: all")
	cmd.RunE = a.api(func(ctx context.Context, c *client.Client, _ []string) error {
		q := client.ObjectQuery{Page: page(*limit), Account: *account}
		items, err := collect(*limit, client.Each(ctx, q, c.Phones))
		if err != nil {
			return err
		}
		return listing(a, items, *limit, append(phoneColumns(), col("SPENT THIS MONTH", func(p client.Phone) any { return unlessZero(p.MonthSpent) })))
	})
	return cmd
}

// showPhone prints a phone and where it has registered.
func (a *app) showPhone(t target) error {
	p := a.printer()
	phone, err := showObject(a, t, phoneColumns())
	if err != nil || p.Format != render.Table {
		return err
	}
	for _, b := range phone.Blocked {
		if _, err := fmt.Fprint(a.out, "not heard: ", evidence(p, b)); err != nil {
			return err
		}
	}
	type C = client.Contact
	fmt.Fprintln(a.out, "contacts")
	return render.List(p, phone.Contacts, []render.Column[C]{
		col("URI", func(c C) any { return c.URI }),
		col("VIA", func(c C) any { return c.Via }),
		col("SOURCE", func(c C) any { return c.Source }),
		col("LINE", func(c C) any { return c.ServiceAddr }),
		col("EXPIRES", func(c C) any { return c.Expires }),
		col("REACHABLE", func(c C) any { return c.Reachable }),
		col("AGENT", func(c C) any { return c.UserAgent }),
	})
}

func (a *app) phoneDrop() *cobra.Command {
	cmd := &cobra.Command{Use: "drop NUMBER", Short: "Remove a phone's contacts: it has to register anew", Args: cobra.ExactArgs(1)}
	cmd.RunE = a.api(func(ctx context.Context, c *client.Client, args []string) error {
		done, err := c.DropContacts(ctx, args[0])
		if err != nil {
			return fmt.Errorf("contacts of phone %q not removed: %w", args[0], err)
		}
		return a.changed(change{What: fmt.Sprintf("contacts of phone %q removed", args[0]), Index: done.Index, Object: done})
	})
	return cmd
}
