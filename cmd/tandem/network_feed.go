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
		Use: "import ID FILE", Short: "Create or replace a network list from a file of IP addresses", Args: cobra.ExactArgs(2), PreRun: a.AllowTimeForFiles,
		Long: "Reads one address or network per line, as in the feeds of Spamhaus, FireHOL, Tor and ipdeny.\n" +
			"Text after # or ; is a comment. The file name \"-\" reads standard input.",
		Example: "  curl -fsS https://feed.example/drop.txt | tandem fraud network import drop - --for 48h",
	}
	lasts := cmd.Flags().Duration("for", 0, "let the list expire after this time unless it is imported again")
	allow := cmd.Flags().Bool("allow", false, "make the list a geofence, which allows only these networks")
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		file, err := a.ReadFile(args[1])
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

// parseFeed parses a downloaded list of networks. It rejects an empty list, which usually means a failed download.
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
		return nil, errors.New("no networks found, so the list was not changed")
	}
	return networks, nil
}
