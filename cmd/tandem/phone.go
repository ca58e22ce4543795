package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/render"
	"tandem/fsm/core"
	"tandem/node/client"
)

func (a *app) phoneCommand() *cobra.Command {
	n := a.noun(core.SubjectPhone)
	cmd := cli.Group("phone", "Manage SIP phones that register with a password", a.phoneList(), n.show(a.showPhone), n.create(), n.set(), a.phoneDrop(), a.phoneTrace(), n.remove())
	cmd.AddCommand(a.phoneCredentialCommand())
	cmd.AddCommand(a.objectFileCommands(core.SubjectPhone, client.PhoneFiles, "phone")...)
	return cmd
}

func phoneColumns() []render.Column[client.Phone] {
	type P = client.Phone
	return []render.Column[P]{
		cli.Col("NUMBER", func(p P) any { return p.Number }),
		cli.Col("ACCOUNT", func(p P) any { return p.Account }),
		cli.Col("USER", func(p P) any { return p.User }),
		cli.Col("DOMAIN", func(p P) any { return p.Domain }),
		cli.Col("EXTENSION", func(p P) any { return p.Extension }),
		cli.Col("PASSWORD", func(p P) any { return p.HasPassword }),
		cli.Col("IN", func(p P) any { return p.LiveIn }),
		cli.Col("OUT", func(p P) any { return p.LiveOut }),
		cli.Col("EVER", func(p P) any { return p.CallsTotal }),
		cli.Col("LOCK IN", func(p P) any { return p.LockIn }),
		cli.Col("LOCK OUT", func(p P) any { return p.LockOut }),
	}
}

func (a *app) phoneList() *cobra.Command {
	cmd := &cobra.Command{Use: "list", Short: "List phones", Args: cobra.NoArgs}
	account := cmd.Flags().String("account", "", "only phones of this account")
	limit := cmd.Flags().Int("limit", 100, "maximum number of phones; 0 lists all")
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, _ []string) error {
		q := client.ObjectQuery{Page: cli.Page(*limit), Account: *account}
		items, err := cli.Collect(*limit, client.Each(ctx, q, c.Phones))
		if err != nil {
			return err
		}
		return cli.Listing(a.Session, items, *limit, append(phoneColumns(), cli.Col("SPENT THIS MONTH", func(p client.Phone) any { return unlessZero(p.MonthSpent) })))
	})
	return cmd
}

// showPhone prints a phone and its registered contacts.
func (a *app) showPhone(t target) error {
	p := a.Printer()
	phone, err := showObject(a, t, phoneColumns())
	if err != nil || p.Format != render.Table {
		return err
	}
	for _, b := range phone.Blocked {
		if _, err := fmt.Fprint(a.Out, "not heard: ", evidence(p, b)); err != nil {
			return err
		}
	}
	type C = client.Contact
	fmt.Fprintln(a.Out, "contacts")
	return render.List(p, phone.Contacts, []render.Column[C]{
		cli.Col("URI", func(c C) any { return c.URI }),
		cli.Col("VIA", func(c C) any { return c.Via }),
		cli.Col("SOURCE", func(c C) any { return c.Source }),
		cli.Col("LINE", func(c C) any { return c.ServiceAddr }),
		cli.Col("EXPIRES", func(c C) any { return c.Expires }),
		cli.Col("REACHABLE", func(c C) any { return c.Reachable }),
		cli.Col("USER AGENT", func(c C) any { return c.UserAgent }),
	})
}

func (a *app) phoneTrace() *cobra.Command {
	return a.tracing(&cobra.Command{
		Use: "trace NUMBER", Short: "Show a phone's recent registrations as a SIP ladder diagram", Args: cobra.ExactArgs(1),
		Long: "Shows the REGISTER requests of a phone and their responses, including failed attempts. With the user name of a\n" +
			"gateway in place of NUMBER, it shows the gateway's registrations. Nodes keep the messages for some minutes.",
	}, "register:")
}

func (a *app) phoneDrop() *cobra.Command {
	cmd := &cobra.Command{Use: "drop NUMBER", Short: "Drop a phone's registrations, so that it must register again", Args: cobra.ExactArgs(1)}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		done, err := c.DropContacts(ctx, args[0])
		if err != nil {
			return fmt.Errorf("contacts of phone %q not removed: %w", args[0], err)
		}
		return a.Changed(cli.Change{What: fmt.Sprintf("contacts of phone %q removed", args[0]), Index: done.Index, Object: done})
	})
	return cmd
}
