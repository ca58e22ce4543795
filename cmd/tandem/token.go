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

func (a *app) tokenCommand() *cobra.Command {
	return cli.Group("token", "Create and revoke API tokens", a.tokenList(), a.tokenCreate(), a.tokenRevoke())
}

func (a *app) tokenCreate() *cobra.Command {
	cmd := &cobra.Command{Use: "create NAME", Short: "Create an API token, which is shown only once", Args: cobra.ExactArgs(1)}
	role := cmd.Flags().String("role", client.RoleViewer, "viewer, auditor, operator, billing, routing, chaos, admin, reseller or portal")
	reseller := cmd.Flags().String("reseller", "", "with --role reseller: the reseller account to which the token is limited")
	account := cmd.Flags().String("account", "", "with --role portal: the customer or carrier account to which the token is limited")
	scopes := cmd.Flags().StringSlice("scope", nil, "limit the token to part of the API, such as calls, cdrs:read or get-account; can be repeated")
	networks := cmd.Flags().StringSlice("from", nil, "accept the token only from this address or network; can be repeated")
	hide := cmd.Flags().Bool("hide-numbers", false, "show only the first digits of telephone numbers, and forbid changes to the configuration")
	listen := cmd.Flags().Bool("may-listen", false, "allow downloading recordings and listening to live calls")
	call := cmd.Flags().Bool("may-call", false, "allow creating short-lived credentials for phones")
	lifetime := cmd.Flags().Duration("expires", 0, "lifetime of the token; 0 means until it is revoked")
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		t, r, err := c.CreateToken(ctx, client.TokenSettings{
			Name: args[0], Role: *role, Reseller: *reseller, Account: *account,
			Expires: client.Seconds(*lifetime), Scopes: *scopes, Networks: *networks, MayListen: *listen, MayCall: *call, HideNumbers: *hide,
		})
		if err != nil {
			return fmt.Errorf("token %q not created: %w", args[0], err)
		}
		if a.Flags.Quiet {
			_, err := fmt.Fprintln(a.Out, t.Secret)
			return err
		}
		if err := a.Changed(cli.Change{
			What: fmt.Sprintf("token %s %q created, role %s", t.ID, t.Name, t.Role), Index: r.Index,
			Undo: "tandem user token revoke " + t.ID + " --yes", Object: t,
		}); err != nil {
			return err
		}
		return a.Say("  %s\n  the token is not shown again; to use it: export TANDEM_TOKEN=...\n", t.Secret)
	})
	return cmd
}

func (a *app) tokenList() *cobra.Command {
	cmd := &cobra.Command{Use: "list", Short: "List tokens", Args: cobra.NoArgs}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, _ []string) error {
		items, err := cli.Collect(0, client.Each(ctx, client.TokenQuery{Page: cli.Page(0)}, c.Tokens))
		if err != nil {
			return err
		}
		type T = client.Token
		return render.List(a.Printer(), items, []render.Column[T]{
			cli.Col("ID", func(t T) any { return t.ID }),
			cli.Col("NAME", func(t T) any { return t.Name }),
			cli.Col("ROLE", func(t T) any { return strings.TrimSpace(t.Role + " " + t.Reseller + t.Account) }),
			cli.Col("CREATED", func(t T) any { return t.Created }),
			cli.Col("EXPIRES", func(t T) any { return t.Expires }),
			cli.Col("SCOPES", func(t T) any { return strings.Join(t.Scopes, ",") }),
			cli.Col("MAY LISTEN", func(t T) any { return t.MayListen }),
			cli.Col("MAY CALL", func(t T) any { return t.MayCall }),
			cli.Col("HIDE NUMBERS", func(t T) any { return t.HideNumbers }),
			cli.Col("FROM", func(t T) any { return strings.Join(t.Networks, ",") }),
		})
	})
	return cmd
}

func (a *app) tokenRevoke() *cobra.Command {
	cmd := &cobra.Command{Use: "revoke ID", Short: "Revoke an API token immediately", Args: cobra.ExactArgs(1)}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		id := args[0]
		own, err := client.ParseCredential(a.Flags.Token)
		if !a.Flags.Yes && err == nil && own.ID == id {
			return cli.Refused("revoke token "+id, "you are using this token for this command")
		}
		done, err := c.RevokeToken(ctx, id)
		if err != nil {
			return fmt.Errorf("token %s not revoked: %w", id, err)
		}
		return a.Changed(cli.Change{
			What: "token " + id + " revoked", Index: done.Index, Object: done,
			Next: "tandem user token create NAME creates a new token",
		})
	})
	return cmd
}
