package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/render"
	"tandem/node/client"
)

func (a *app) fontCommand() *cobra.Command {
	upload := a.uploadCommand("font", "Upload a TrueType or OpenType font", putFont)
	upload.Example = "  tandem invoice font import cjk NotoSansCJK-Regular.ttc"
	return cli.Group("font", "Manage fonts for characters that invoices cannot print otherwise",
		&cobra.Command{Use: "list", Short: "List the uploaded fonts", Args: cobra.NoArgs, RunE: a.API(a.fontList)},
		upload,
		a.removeUploadCommand("font", "/fonts", "Remove a font that no invoice needs"),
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

func putFont(ctx context.Context, c *client.Client, id string, font []byte) (cli.Change, error) {
	done, err := c.PutFont(ctx, id, font)
	return cli.Change{What: fmt.Sprintf("font %q stored", id), Index: done.Index, Object: done}, err
}
