package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/fsm/core"
	"tandem/fsm/lists"
	"tandem/node/client"
	"tandem/node/office/numberfile"
)

func (a *app) networkImport() *cobra.Command {
	cmd := &cobra.Command{
		Use: "import ID FILE", Short: "Create or update a network list from a file of IP addresses", Args: cobra.ExactArgs(2), PreRun: a.AllowTimeForFiles,
		Long: "Reads one address or network per line, as in the feeds of Spamhaus, FireHOL, Tor and ipdeny.\n" +
			"Text after # or ; is a comment. The file name \"-\" reads standard input.\n" +
			"The networks replace those in the number table ID-networks. The networks that were set with --networks stay.",
		Example: "  curl -fsS https://feed.example/drop.txt | tandem fraud network import drop - --for 48h",
	}
	lasts := cmd.Flags().Duration("for", 0, "let the list expire after this time unless it is imported again")
	allow := cmd.Flags().Bool("allow", false, "make the list a geofence, which allows only these networks")
	var layout client.FileLayout
	fileLayoutFlags(cmd, &layout)
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		networks, err := a.readColumn(args[1], layout, numberfile.Networks) // an empty file usually is a failed download
		if err != nil {
			return err
		}
		t, err := a.noun(core.SubjectNetworkList).find(ctx, c, "", args[0])
		if err != nil {
			return err
		}
		table, old := lists.FeedTable(args[0]), t.old.Settings
		byHand := old.Named("networks").IsSet()
		if other := old.Named("table").String(); other != "" && other != table {
			return fmt.Errorf("%s not imported: it uses the number table %q, so import the file into another list", t, other)
		} else if *allow && byHand && !old.Named("allow").IsSet() {
			return fmt.Errorf("%s not imported: --allow would permit the networks that it blocks, so import the file into another list", t)
		}
		if err := fillTable(ctx, c, table, "", networks); err != nil {
			return fmt.Errorf("%s not imported: %w", t, err)
		}
		patch, write := client.Patch{"table": table, "expires": nil}, patchObject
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
		what := fmt.Sprintf("%s: %d networks imported", t, len(networks))
		if byHand {
			what += "; the networks in its setting --networks stay"
		}
		return a.Changed(cli.Change{What: what, Index: made.Index})
	})
	return cmd
}

// fillTable replaces the rows of a number table. It creates the table with the given note if necessary.
func fillTable(ctx context.Context, c *client.Client, table, note string, rows []string) error {
	_, _, err := c.NumberTable(ctx, table)
	missing, err := cli.NotFound(err, true)
	if missing {
		_, _, err = c.PutNumberTable(ctx, table, client.NumberTableSettings{Note: note}, client.IfNew)
	}
	if err == nil {
		_, _, err = c.ImportNumbers(ctx, table, "replace", client.FileOf([]byte(strings.Join(rows, "\n"))), client.FileLayout{})
	}
	return err
}

// allowNetwork adds an IP address or network to the white list, or removes it.
func (a *app) allowNetwork(ctx context.Context, c *client.Client, network core.Prefix, add bool) error {
	l, r, err := c.NetworkList(ctx, lists.Whitelist)
	missing, err := cli.NotFound(err, true)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(l.Networks, func(text string) bool {
		p, _ := core.ParsePrefix(text)
		return p.Bits <= network.Bits && p.Contains(core.Addr{IP: network.IP})
	})
	absorbs := slices.ContainsFunc(l.Networks, func(text string) bool { // the list does not keep the parts of a new network
		p, _ := core.ParsePrefix(text)
		return p.Bits > network.Bits && network.Contains(core.Addr{IP: p.IP})
	})
	what, undo := "is now on", "rm"
	switch {
	case add && i >= 0:
		return a.Unchanged("%s is on the white list", network)
	case add:
		l.Networks = append(l.Networks, network.String())
	case i < 0:
		return a.Unchanged("%s is not on the white list", network)
	case l.Networks[i] != network.String():
		return fmt.Errorf("%s is on the white list as part of %s: remove that network instead", network, l.Networks[i])
	default:
		l.Networks, what, undo = slices.Delete(l.Networks, i, i+1), "was removed from", "add"
	}
	unchanged := client.IfMatch(r.ETag)
	if missing {
		unchanged = client.IfNew
	}
	if l, r, err = c.PutNetworkList(ctx, lists.Whitelist, l.NetworkListSettings, unchanged); err != nil {
		return fmt.Errorf("the white list was not changed: %w", err)
	}
	done := cli.Change{What: fmt.Sprintf("%s %s the white list of IP addresses", network, what), Index: r.Index, Object: l}
	if !absorbs {
		done.Undo = fmt.Sprintf("tandem blacklist %s %s --allow", undo, network)
	}
	return a.Changed(done)
}
