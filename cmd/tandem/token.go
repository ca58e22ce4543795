package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/cli"
	"tandem/cmd/tandem/render"
	"tandem/cmd/tandem/settings"
	"tandem/node/client"
)

func (a *app) tokenCommand() *cobra.Command {
	return cli.Group("token", "Who may use the API", a.tokenList(), a.tokenCreate(), a.tokenRevoke())
}

func (a *app) tokenCreate() *cobra.Command {
	cmd := &cobra.Command{Use: "create NAME", Short: "Make a token; it is shown once", Args: cobra.ExactArgs(1)}
	role := cmd.Flags().String("role", client.RoleViewer, "viewer, auditor, operator, billing, routing, chaos, admin or agent")
	agent := cmd.Flags().String("agent", "", "with --role agent: the account whose branch it is confined to")
	scopes := cmd.Flags().StringSlice("scope", nil, "only this part of the API, such as calls, cdrs:read or get-account; repeat for more")
	networks := cmd.Flags().StringSlice("from", nil, "only from this address or network; repeat for more")
	lifetime := cmd.Flags().Duration("expires", 0, "lifetime from now; 0: until it is revoked")
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		t, r, err := c.CreateToken(ctx, client.TokenSettings{
			Name: args[0], Role: *role, Agent: *agent, Expires: client.Seconds(*lifetime), Scopes: *scopes, Networks: *networks,
		})
		if err != nil {
			return fmt.Errorf("token %q not made: %w", args[0], err)
		}
		if a.Flags.Quiet {
			_, err := fmt.Fprintln(a.Out, t.Secret)
			return err
		}
		if err := a.Changed(cli.Change{
			What: fmt.Sprintf("token %s %q made, role %s", t.ID, t.Name, t.Role), Index: r.Index,
			Undo: "tandem token revoke " + t.ID + " --yes", Object: t,
		}); err != nil {
			return err
		}
		return a.Say("  %s\n  it is not shown again: export TANDEM_TOKEN=...\n", t.Secret)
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
			cli.Col("ROLE", func(t T) any { return strings.TrimSpace(t.Role + " " + t.Agent) }),
			cli.Col("CREATED", func(t T) any { return t.Created }),
			cli.Col("EXPIRES", func(t T) any { return t.Expires }),
			cli.Col("SCOPES", func(t T) any { return strings.Join(t.Scopes, ",") }),
			cli.Col("FROM", func(t T) any { return strings.Join(t.Networks, ",") }),
		})
	})
	return cmd
}

func (a *app) tokenRevoke() *cobra.Command {
	cmd := &cobra.Command{Use: "revoke ID", Short: "Make a token worthless at once", Args: cobra.ExactArgs(1)}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		id := args[0]
		own, err := client.ParseCredential(a.Flags.Token)
		if !a.Flags.Yes && err == nil && own.ID == id {
			return cli.Refused("revoke token "+id, "it is the one that you are using")
		}
		done, err := c.RevokeToken(ctx, id)
		if err != nil {
			return fmt.Errorf("token %s not revoked: %w", id, err)
		}
		return a.Changed(cli.Change{
			What: "token " + id + " revoked", Index: done.Index, Object: done,
			Undo: "not possible; tandem token create " + settings.Quote("NAME") + " makes another",
		})
	})
	return cmd
}
