package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/cli"
	"tandem/fsm/core"
	"tandem/node/client"
)

func (a *app) networkImport() *cobra.Command {
	cmd := &cobra.Command{
		Use: "import ID FILE", Short: "Create a list from a feed, or replace its networks", Args: cobra.ExactArgs(2), PreRun: a.allowTimeForFiles,
		Long: "Reads one address or network a line, as the feeds of Spamhaus, FireHOL, Tor and ipdeny have them.\n" +
			"What follows a # or ; is a comment; \"-\" reads standard input.",
		Example: "  curl -fsS https://feed.example/drop.txt | tandem network-list import drop - --for 48h",
	}
	lasts := cmd.Flags().Duration("for", 0, "the list expires after so long, unless it is imported again")
	allow := cmd.Flags().Bool("allow", false, "make it a geofence")
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		file, err := a.read(args[1])
		if err != nil {
			return err
		}
		networks, err := parseFeed(string(file))
		if err != nil {
			return fmt.Errorf("%s: %w", args[1], err)
		}
		t, err := a.noun(core.SubjectNetworkList).find(ctx, c, "", args[0])
		if err != nil {
			return err
		}
		patch, write := client.Patch{"networks": networks, "expires": nil}, patchObject
		if *lasts > 0 {
			patch["expires"] = time.Now().Add(*lasts).Format(time.RFC3339)
		}
		if *allow {
			patch["allow"] = true
		}
		if t.missing != nil {
			write = createObject
		}
		made, _, err := write(ctx, c, t, patch)
		if err != nil {
			return err
		}
		return a.Changed(cli.Change{What: fmt.Sprintf("%s: %d networks imported", t, len(networks)), Index: made.Index})
	})
	return cmd
}

// parseFeed refuses a feed without networks, which is what a failed download looks like.
func parseFeed(text string) (networks []string, _ error) {
	for i, line := range strings.Split(text, "\n") {
		if line = strings.TrimSpace(line[:strings.IndexAny(line+"#", "#;")]); line == "" {
			continue
		}
		if _, err := core.ParsePrefix(line); err != nil {
			return nil, fmt.Errorf("line %d: %w", i+1, err)
		}
		networks = append(networks, line)
	}
	if len(networks) == 0 {
		return nil, errors.New("no networks: the list stays as it is")
	}
	return networks, nil
}
