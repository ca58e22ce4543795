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
	return cli.Group("sound", "Manage sounds that can be played into calls",
		&cobra.Command{Use: "list", Short: "List sounds", Args: cobra.NoArgs, RunE: a.API(a.soundList)},
		&cobra.Command{Use: "import ID FILE", Short: "Import a WAV file of at most five minutes", Args: cobra.ExactArgs(2), RunE: a.API(a.soundImport)},
		&cobra.Command{Use: "export ID FILE", Short: "Write a sound to a WAV file", Args: cobra.ExactArgs(2), RunE: a.API(soundExport)},
		&cobra.Command{Use: "rm ID", Short: "Remove a sound", Args: cobra.ExactArgs(1), RunE: a.API(a.soundRemove)},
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

func (a *app) soundImport(ctx context.Context, c *client.Client, args []string) error {
	wav, err := os.ReadFile(args[1])
	if err != nil {
		return err
	}
	s, r, err := c.PutSound(ctx, args[0], wav)
	if err != nil {
		return fmt.Errorf("sound %q not stored: %w", args[0], err)
	}
	return a.Changed(cli.Change{What: fmt.Sprintf("sound %q of %s stored", s.ID, s.Length), Index: r.Index, Object: s})
}

func soundExport(ctx context.Context, c *client.Client, args []string) error {
	wav, err := c.SoundFile(ctx, args[0])
	if err != nil {
		return err
	}
	return os.WriteFile(args[1], wav, 0o600)
}

func (a *app) soundRemove(ctx context.Context, c *client.Client, args []string) error {
	if !a.Flags.Yes {
		return cli.Refused("remove sound "+args[0], "it cannot be undone")
	}
	done, err := c.DeleteSound(ctx, args[0])
	if err != nil {
		return fmt.Errorf("sound %q not removed: %w", args[0], err)
	}
	return a.Changed(cli.Change{What: fmt.Sprintf("sound %q removed", args[0]), Index: done.Index, Object: done})
}
