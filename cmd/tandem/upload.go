package main

import (
	"context"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/node/client"
)

// putFile uploads the content of a file under an ID, and describes the change.
type putFile func(ctx context.Context, c *client.Client, id string, content []byte) (cli.Change, error)

// uploadCommand returns the command that stores a file of the given kind, such as "sound", in the cluster.
func (a *app) uploadCommand(kind, summary string, put putFile) *cobra.Command {
	run := func(ctx context.Context, c *client.Client, args []string) error {
		content, err := os.ReadFile(args[1])
		if err != nil {
			return err
		}
		change, err := put(ctx, c, args[0], content)
		if err != nil {
			return fmt.Errorf("%s %q not stored: %w", kind, args[0], err)
		}
		return a.Changed(change)
	}
	return &cobra.Command{Use: "import ID FILE", Short: summary, Args: cobra.ExactArgs(2), PreRun: a.AllowTimeForFiles, RunE: a.API(run)}
}

// removeUploadCommand returns the command that removes an uploaded file from a collection of the API.
func (a *app) removeUploadCommand(kind, collection, summary string) *cobra.Command {
	run := func(ctx context.Context, c *client.Client, args []string) error {
		if !a.Flags.Yes {
			return cli.Refused("remove "+kind+" "+args[0], "it cannot be undone")
		}
		done, err := c.DeleteObject(ctx, collection, args[0])
		if err != nil {
			return fmt.Errorf("%s %q not removed: %w", kind, args[0], err)
		}
		return a.Changed(cli.Change{What: fmt.Sprintf("%s %q removed", kind, args[0]), Index: done.Index, Object: done})
	}
	return &cobra.Command{Use: "rm ID", Short: summary, Args: cobra.ExactArgs(1), RunE: a.API(run)}
}
