package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/render"
	"tandem/fsm/core"
	"tandem/node/api"
	"tandem/node/client"
	"tandem/node/host/config"
)

func (a *app) userCommand() *cobra.Command {
	n := a.noun(core.SubjectUser)
	show := n.show(func(t target) error {
		_, err := showObject(a, t, []render.Column[client.User]{
			cli.Col("AUTHENTICATOR", func(u client.User) any { return u.HasTOTP }),
			cli.Col("LAST SIGN-IN", func(u client.User) any { return u.LastSignIn }),
			cli.Col("LOCKED OUT FROM", func(u client.User) any { return u.LockedOut }),
		})
		return err
	})
	return cli.Group(n.name(), "Manage console users and API tokens, and search the audit trail", n.list(), show, n.create(), n.set(), n.remove(),
		a.userUnlock(), a.userInvite(), a.userSendReset(), a.userSessions(), a.userSignOut(), a.userRescue())
}

func (a *app) userUnlock() *cobra.Command {
	cmd := &cobra.Command{Use: "unlock ID", Short: "Unlock a user after too many failed sign-ins", Args: cobra.ExactArgs(1)}
	var unlock client.Unlock
	cmd.Flags().BoolVar(&unlock.RemoveTOTP, "remove-totp", false, "also remove the user's authenticator, for example because it was lost")
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		done, err := c.UnlockUser(ctx, args[0], unlock)
		if err != nil {
			return fmt.Errorf("user %q not unlocked: %w", args[0], err)
		}
		return a.Changed(cli.Change{What: fmt.Sprintf("user %q unlocked", args[0]), Index: done.Index, Object: done})
	})
	return cmd
}

func (a *app) userInvite() *cobra.Command {
	cmd := &cobra.Command{Use: "invite ID", Short: "Mail a new user a link to choose a password", Args: cobra.ExactArgs(1)}
	var request client.InvitationRequest
	cmd.Flags().StringVar(&request.Language, "language", "", "language of the mail: en or zh-CN (default en)")
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		sent, err := client.Invite(ctx, c, args[0], request)
		if err != nil {
			return fmt.Errorf("user %q not invited: %w", args[0], err)
		}
		return a.Changed(cli.Change{What: fmt.Sprintf("invitation sent to %s; its link works until %s", sent.To, sent.Expires), Object: sent})
	})
	return cmd
}

func (a *app) userSendReset() *cobra.Command {
	cmd := &cobra.Command{Use: "send-reset ID", Short: "Mail a user a link to choose a new password", Args: cobra.ExactArgs(1)}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		offer, err := client.RequestReset(ctx, c, args[0])
		if err == nil && !offer.Available {
			err = errors.New("no mail channel sends reset links: tandem alarm channel set default --reset-url URL")
		}
		if err != nil {
			return fmt.Errorf("no link sent to user %q: %w", args[0], err)
		}
		return a.Say("link requested; if user %q does not receive it, the node's log says why\n", args[0])
	})
	return cmd
}

func (a *app) userSessions() *cobra.Command {
	cmd := &cobra.Command{Use: "sessions", Short: "List the users who are signed in", Args: cobra.NoArgs}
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
			cli.Col("USER AGENT", func(s S) any { return s.UserAgent }),
		})
	})
	return cmd
}

func (a *app) userSignOut() *cobra.Command {
	cmd := &cobra.Command{Use: "sign-out SESSION", Short: "End a user's session immediately", Args: cobra.ExactArgs(1)}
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
	cmd := &cobra.Command{Use: "rescue", Short: "Regain access when all passwords and tokens are lost (run as root on a node)", Args: cobra.NoArgs}
	file := cmd.Flags().String("config", cmp.Or(a.Env("TANDEM_CONFIG"), defaultConfig), "the node's configuration file (TANDEM_CONFIG)")
	cmd.RunE = func(*cobra.Command, []string) error {
		c, err := config.Load(*file)
		if err != nil {
			return fmt.Errorf("no token created: %w", err)
		}
		token, err := api.Rescue(c.Node.DataDir)
		if err != nil {
			return fmt.Errorf("no token created: %w", err)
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
