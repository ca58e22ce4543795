package main

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/cli"
	"tandem/cmd/tandem/render"
	"tandem/fsm/core"
	"tandem/node/api"
	"tandem/node/client"
	"tandem/node/host/config"
)

func (a *app) userCommand() *cobra.Command {
	return a.entityCommand(core.SubjectUser, a.userUnlock(), a.userSessions(), a.userSignOut(), a.userRescue())
}

func (a *app) userUnlock() *cobra.Command {
	cmd := &cobra.Command{Use: "unlock ID", Short: "Forget a user's failed sign-ins", Args: cobra.ExactArgs(1)}
	var unlock client.Unlock
	cmd.Flags().BoolVar(&unlock.RemoveTOTP, "remove-totp", false, "also remove the authenticator, because it is lost")
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		done, err := c.UnlockUser(ctx, args[0], unlock)
		if err != nil {
			return fmt.Errorf("user %q not unlocked: %w", args[0], err)
		}
		return a.Changed(cli.Change{What: fmt.Sprintf("user %q unlocked", args[0]), Index: done.Index, Object: done})
	})
	return cmd
}

func (a *app) userSessions() *cobra.Command {
	cmd := &cobra.Command{Use: "sessions", Short: "List who is signed in", Args: cobra.NoArgs}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, _ []string) error {
		items, err := cli.Collect(0, client.Each(ctx, cli.Page(0), c.Sessions))
		if err != nil {
			return err
		}
		type S = client.Session
		return render.List(a.Printer(), items, []render.Column[S]{
			cli.Col("SESSION", func(s S) any { return s.ID }),
			cli.Col("FROM", func(s S) any { return s.From }),
			cli.Col("STARTED", func(s S) any { return s.Started }),
			cli.Col("EXPIRES", func(s S) any { return s.Expires }),
			cli.Col("AGENT", func(s S) any { return s.Agent }),
		})
	})
	return cmd
}

func (a *app) userSignOut() *cobra.Command {
	cmd := &cobra.Command{Use: "sign-out SESSION", Short: "End a session at once", Args: cobra.ExactArgs(1)}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		done, err := c.EndSession(ctx, args[0])
		if err != nil {
			return fmt.Errorf("session %q not ended: %w", args[0], err)
		}
		return a.Changed(cli.Change{What: fmt.Sprintf("session %q ended", args[0]), Index: done.Index, Object: done})
	})
	return cmd
}

func (a *app) userRescue() *cobra.Command {
	cmd := &cobra.Command{Use: "rescue", Short: "Get back in, as root on a node, when all passwords and tokens are lost", Args: cobra.NoArgs}
	file := cmd.Flags().String("config", cmp.Or(a.Env("TANDEM_CONFIG"), "/etc/tandem/tandem.toml"), "the node's configuration file (TANDEM_CONFIG)")
	cmd.RunE = func(*cobra.Command, []string) error {
		c, err := config.Load(*file)
		if err != nil {
			return fmt.Errorf("no token made: %w", err)
		}
		token, err := api.Rescue(c.Node.DataDir)
		if err != nil {
			return fmt.Errorf("no token made: %w", err)
		}
		if a.Flags.Quiet {
			_, err = fmt.Fprintln(a.Out, token)
			return err
		}
		return a.Say("an administrator's token that %s accepts for %v:\n  export TANDEM_TOKEN=%s TANDEM_ADDR=%s\nnext: tandem user set admin --password new\n",
			c.Node.Name, api.RescueLifetime, token, c.HTTP.Listen)
	}
	return cmd
}
