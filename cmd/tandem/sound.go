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

func (a *app) soundCommand() *cobra.Command {
	var onlyNew bool
	upload := a.uploadCommand("sound", "Import a WAV file of at most five minutes, or replace a sound with it",
		func(ctx context.Context, c *client.Client, id string, wav []byte) (cli.Change, error) {
			if onlyNew {
				return putSound(ctx, c, id, wav, client.IfNew)
			}
			return putSound(ctx, c, id, wav)
		})
	upload.Flags().BoolVar(&onlyNew, "new", false, "fail if the sound already exists, instead of replacing it")
	return cli.Group("sound", "Manage sounds that can be played into calls",
		&cobra.Command{Use: "list", Short: "List sounds", Args: cobra.NoArgs, RunE: a.API(a.soundList)},
		upload,
		&cobra.Command{Use: "export ID FILE", Short: "Write a sound to a WAV file", Args: cobra.ExactArgs(2), RunE: a.API(soundExport)},
		a.removeUploadCommand("sound", "/sounds", "Remove a sound that is not in use"),
	)
}

func (a *app) soundList(ctx context.Context, c *client.Client, _ []string) error {
	sounds, err := c.Sounds(ctx)
	if err != nil {
		return err
	}
	return render.List(a.Printer(), sounds.Items, []render.Column[client.Sound]{
		cli.Col("ID", func(s client.Sound) any { return s.ID }),
		cli.Col("LENGTH", func(s client.Sound) any { return s.Length }),
	})
}

func putSound(ctx context.Context, c *client.Client, id string, wav []byte, conditions ...client.Condition) (cli.Change, error) {
	s, r, err := c.PutSound(ctx, id, wav, conditions...)
	what := fmt.Sprintf("sound %q of %s stored", s.ID, s.Length)
	if r.Outcome == client.OutcomeChanged {
		what += "; it has replaced the earlier recording with this name"
	}
	return cli.Change{What: what, Index: r.Index, Object: s}, err
}

func soundExport(ctx context.Context, c *client.Client, args []string) error {
	wav, err := c.SoundFile(ctx, args[0])
	if err != nil {
		return err
	}
	return os.WriteFile(args[1], wav, 0o600)
}
