package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/render"
	"tandem/node/client"
)

func (a *app) promptCommand() *cobra.Command {
	var language string
	var missing bool
	list := &cobra.Command{Use: "list", Short: "List the voice prompts with their English texts", Args: cobra.NoArgs}
	list.Flags().BoolVar(&missing, "missing", false, "show only the prompts that have not been uploaded in the language")
	list.RunE = a.API(func(ctx context.Context, c *client.Client, _ []string) error {
		prompts, err := c.Prompts(ctx, language)
		if err != nil {
			return err
		}
		shown := slices.DeleteFunc(prompts.Items, func(p client.Prompt) bool { return missing && p.Status != client.PromptMissing })
		return render.List(a.Printer(), shown, []render.Column[client.Prompt]{
			cli.Col("NAME", func(p client.Prompt) any { return p.Name }),
			cli.Col("STATUS", func(p client.Prompt) any { return p.Status }),
			cli.Col("ENGLISH TEXT", func(p client.Prompt) any { return p.Text }),
		})
	})
	export := &cobra.Command{Use: "export PHRASE FILE", Short: "Write a voice prompt, or a sequence of prompts, to a WAV file", Args: cobra.ExactArgs(2)}
	export.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		wav, err := c.Say(ctx, args[0], language)
		if err != nil {
			return err
		}
		return os.WriteFile(args[1], wav, 0o600)
	})
	for _, cmd := range []*cobra.Command{list, export} {
		cmd.Flags().StringVar(&language, "language", "", "language such as de (default: the parameter CALL_LANGUAGE)")
	}
	return cli.Group("prompt", "Manage the prompts of announcements and their languages", list, export, &cobra.Command{
		Use: "import LANGUAGE DIRECTORY", Short: "Import the voice prompts of a language from a directory with one WAV file per prompt",
		Args: cobra.ExactArgs(2), RunE: a.API(a.promptImport),
	})
}

func (a *app) promptImport(ctx context.Context, c *client.Client, args []string) error {
	language, dir := args[0], args[1]
	files, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	files = slices.DeleteFunc(files, func(f os.DirEntry) bool { return f.IsDir() || !strings.EqualFold(filepath.Ext(f.Name()), ".wav") })
	if len(files) == 0 {
		return fmt.Errorf("%s has no WAV files: name each file after its prompt, such as no-balance.wav", dir)
	}
	var stored []client.Sound
	var last client.Receipt
	for _, f := range files {
		var sound client.Sound
		wav, err := os.ReadFile(filepath.Join(dir, f.Name()))
		if err == nil {
			sound, last, err = c.PutSound(ctx, language+"."+strings.TrimSuffix(f.Name(), filepath.Ext(f.Name())), wav)
		}
		if err != nil {
			return fmt.Errorf("import stopped at %s after %d of %d files: %w", f.Name(), len(stored), len(files), err)
		}
		stored = append(stored, sound)
	}
	prompts, err := c.Prompts(ctx, language)
	if err != nil {
		return err
	}
	missing := slices.DeleteFunc(prompts.Items, func(p client.Prompt) bool { return p.Status != client.PromptMissing })
	what := fmt.Sprintf("prompts of language %q stored: %d; still missing: %d", language, len(stored), len(missing))
	return a.Changed(cli.Change{What: what, Index: last.Index, Object: stored})
}
