package main

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/objects"
	"tandem/node/client"
)

func (a *app) configExportCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "export", Args: cobra.NoArgs, Short: "Print the cluster's objects and parameters as TOML for tandem apply",
		Long: "Prints the settings of all objects, and the parameters that have been changed. Secrets appear only as references.\n" +
			"Rates, money, calling cards, tokens and uploaded files are not included. See tandem help drift.",
		Example: "  tandem config export --kind mapping_gateway,routing_gateway",
		PreRun:  a.AllowTimeForFiles,
	}
	o := objects.ExportOptions{Progress: func(done, total int) { a.ProgressBar("exporting", uint64(done), uint64(total)) }}
	kinds := cmd.Flags().StringSlice("kind", nil, "export only these TOML tables, such as account or parameter (default: all)")
	cmd.Flags().StringVar(&o.SecretsDir, "secrets-dir", "", "refer to files in this directory, relative to the TOML file, instead of environment variables")
	cmd.RunE = a.LongAPI(func(ctx context.Context, c *client.Client, _ []string) error {
		all := objects.Tables()
		for _, kind := range *kinds {
			i := slices.IndexFunc(all, func(table string) bool { return strings.EqualFold(table, strings.ReplaceAll(kind, "-", "_")) })
			if i < 0 {
				return cli.BadUsage("--kind %q must be one of %s", kind, strings.Join(slices.Sorted(slices.Values(all)), ", "))
			}
			o.Tables = append(o.Tables, all[i])
		}
		if strings.Contains(o.SecretsDir, "}") {
			return cli.BadUsage("--secrets-dir must not contain }")
		} else if o.Tables == nil {
			o.Tables = all
		}
		text, err := objects.Export(ctx, c, o)
		if err != nil {
			return fmt.Errorf("nothing was exported: %w", err)
		}
		out := a.Raw
		if a.Terminal {
			out = a.Out
		}
		_, err = out.Write(text)
		return err
	})
	return cmd
}
