package main

import (
	"context"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/render"
	"tandem/node/client"
)

func (a *app) fontCommand() *cobra.Command {
	return cli.Group("font", "Manage fonts for characters that invoices cannot print otherwise",
		&cobra.Command{Use: "list", Short: "List the uploaded fonts", Args: cobra.NoArgs, RunE: a.API(a.fontList)},
		&cobra.Command{
			Use: "import ID FILE", Short: "Upload a TrueType or OpenType font", Args: cobra.ExactArgs(2),
			Example: "  tandem invoice font import cjk NotoSansCJK-Regular.ttc", PreRun: a.AllowTimeForFiles, RunE: a.API(a.fontImport),
		},
		&cobra.Command{Use: "rm ID", Short: "Remove a font that no invoice needs", Args: cobra.ExactArgs(1), RunE: a.API(a.fontRemove)},
	)
}

func (a *app) fontList(ctx context.Context, c *client.Client, _ []string) error {
	fonts, err := c.Fonts(ctx)
	if err != nil {
		return err
	}
	return render.List(a.Printer(), fonts.Items, []render.Column[client.Font]{
		cli.Col("ID", func(f client.Font) any { return f.ID }),
		cli.Col("BYTES", func(f client.Font) any { return f.Size }),
		cli.Col("COMPLETE", func(f client.Font) any { return f.Complete }),
		cli.Col("LAST INVOICE", func(f client.Font) any { return f.Needed }),
	})
}

func (a *app) fontImport(ctx context.Context, c *client.Client, args []string) error {
	file, err := os.ReadFile(args[1])
	if err != nil {
		return err
	}
	done, err := c.PutFont(ctx, args[0], file)
	if err != nil {
		return fmt.Errorf("font %q not stored: %w", args[0], err)
	}
	return a.Changed(cli.Change{What: fmt.Sprintf("font %q stored", args[0]), Index: done.Index, Object: done})
}

func (a *app) fontRemove(ctx context.Context, c *client.Client, args []string) error {
	if !a.Flags.Yes {
		return cli.Refused("remove font "+args[0], "it cannot be undone")
	}
	done, err := c.DeleteObject(ctx, "/fonts", args[0])
	if err != nil {
		return fmt.Errorf("font %q not removed: %w", args[0], err)
	}
	return a.Changed(cli.Change{What: fmt.Sprintf("font %q removed", args[0]), Index: done.Index, Object: done})
}
