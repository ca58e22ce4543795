package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/upgrade"
	"tandem/fsm"
	"tandem/node/client"
)

func (a *app) upgradeFinish() *cobra.Command {
	return &cobra.Command{
		Use: "finish", Short: "Activate the newest feature level that all nodes support", Args: cobra.NoArgs,
		Long: "Finishes an upgrade that was made by package or with --keep-level. Afterwards you cannot go back to the previous\n" +
			"version. If objects will behave differently, the command lists them and needs --yes. Calls continue meanwhile.",
		RunE: a.API(func(ctx context.Context, c *client.Client, _ []string) error {
			level, index, err := upgrade.RaiseLevel(ctx, c, a.confirmLevel)
			switch {
			case errors.Is(err, upgrade.ErrUnconfirmed):
				return unconfirmedLevel()
			case err != nil:
				return fmt.Errorf("feature level not raised: %w", err)
			case level.Possible == level.Level:
				return a.nothingToFinish(ctx, c, level.Level)
			}
			return a.Changed(cli.Change{
				What:  fmt.Sprintf("feature level %d is active instead of %d; you cannot go back to the previous version", level.Possible, level.Level),
				Index: index, Object: client.Level{Level: level.Possible, Possible: level.Possible, Changes: level.Changes},
			})
		}),
	}
}

// nothingToFinish reports that the feature level cannot rise. That is an error if only some nodes are upgraded.
func (a *app) nothingToFinish(ctx context.Context, c *client.Client, level uint16) error {
	nodes, err := c.Cluster().Nodes(ctx)
	if err != nil {
		return err
	}
	var old []string
	for _, n := range nodes.Items {
		if n.Level < fsm.Level {
			old = append(old, n.Node)
		}
	}
	if len(old) == 0 {
		return a.Unchanged("feature level %d is active", level)
	}
	return &cli.Failure{
		Code: cli.ExitFailed, What: fmt.Sprintf("feature level %d stays active", level),
		Why: fmt.Sprintf("these nodes do not support level %d yet: %s", fsm.Level, strings.Join(old, ", ")), Next: "upgrade and restart them first: tandem help cluster",
	}
}

// confirmLevel prints what a feature level changes, and reports whether the operator has confirmed it.
func (a *app) confirmLevel(l client.Level) bool {
	fmt.Fprint(a.ErrOut, levelChanges(l))
	return a.Flags.Yes
}

func unconfirmedLevel() error {
	return &cli.Failure{
		Code: cli.ExitRefused, What: "refusing to activate the new feature level",
		Why:  "the listed objects will behave differently; all nodes run the new version, and keep serving calls at the old level",
		Next: "review the list, and then run tandem cluster upgrade finish --yes",
	}
}

// levelChanges lists the objects that will behave differently at a higher feature level.
func levelChanges(l client.Level) string {
	switch {
	case l.Possible <= l.Level:
		return ""
	case len(l.Changes) == 0:
		return fmt.Sprintf("no existing object will behave differently at feature level %d\n", l.Possible)
	}
	var b strings.Builder
	fmt.Fprintf(&b, "these objects will behave differently at feature level %d:\n", l.Possible)
	for _, c := range l.Changes {
		fmt.Fprintf(&b, "  %s: %s\n    to keep the old behaviour: %s\n", c.Object, c.Change, c.Keep)
	}
	return b.String()
}
