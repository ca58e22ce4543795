package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/node/client"
)

func (a *app) phoneCredentialCommand() *cobra.Command {
	return cli.Group("credential", "Create and revoke short-lived logins for browser phones", a.phoneCredentialCreate(), a.phoneCredentialRevoke())
}

func (a *app) phoneCredentialCreate() *cobra.Command {
	cmd := &cobra.Command{
		Use: "create NUMBER", Short: "Create a short-lived login for a phone, which is shown only once", Args: cobra.ExactArgs(1),
		Long:    "A web page can use the login instead of the phone's password. Your user or token needs the setting may_call.",
		Example: "  tandem phone credential create 12125550100 --to '1212*' --calls 5 --max-duration 10m",
	}
	to := cmd.Flags().StringSlice("to", nil, "a number that may be called, or a prefix that ends in *; can be repeated. Without it, the login only receives calls")
	count := cmd.Flags().Uint32("calls", 1, "how many calls may be started")
	longest := cmd.Flags().Duration("max-duration", time.Hour, "longest talk time of each call")
	lifetime := cmd.Flags().Duration("expires", time.Hour, "lifetime of the credential, at most 24h")
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		k, r, err := c.CreatePhoneCredential(ctx, args[0], client.PhoneCredentialSettings{
			Destinations: append([]string{}, *to...), Calls: *count, MaxDuration: client.Seconds(*longest), Expires: client.Seconds(*lifetime),
		})
		if err != nil {
			return fmt.Errorf("credential for phone %q not created: %w", args[0], err)
		}
		if err := a.Changed(cli.Change{What: fmt.Sprintf("credential for phone %q created", args[0]), Index: r.Index, Object: k}); err != nil {
			return err
		}
		limits := "none, so the login only receives calls; --to and --calls allow calls"
		if len(*to) > 0 && *count > 0 {
			limits = fmt.Sprintf("%d to %s, each for at most %v", *count, strings.Join(*to, ", "), *longest)
		}
		return a.Say("  uri       %s\n  username  %s\n  password  %s\n  servers   %s\n  calls     %s\n  expires   in %v\n",
			k.URI, k.Username, k.Password, strings.Join(k.Servers, ", "), limits, *lifetime)
	})
	return cmd
}

func (a *app) phoneCredentialRevoke() *cobra.Command {
	cmd := &cobra.Command{
		Use: "revoke NUMBER", Short: "Revoke all short-lived logins of a phone", Args: cobra.ExactArgs(1),
		Example: "  tandem phone credential revoke 12125550100",
	}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		done, err := c.RevokePhoneCredentials(ctx, args[0])
		if err != nil {
			return fmt.Errorf("credentials of phone %q not revoked: %w", args[0], err)
		}
		return a.Changed(cli.Change{What: fmt.Sprintf("credentials of phone %q revoked", args[0]), Index: done.Index, Object: done})
	})
	return cmd
}
