package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/cli"
	"tandem/node/client"
	"tandem/node/host/datadir"
	"tandem/node/host/setup"
)

func (a clusterCommands) clusterCommand() *cobra.Command {
	return cli.Group("cluster", "What all nodes have in common", a.rotateCommand())
}

func (a clusterCommands) rotateCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "rotate", Short: "Replace the CA, all keys and all nodes' certificates while the cluster runs", Args: cobra.NoArgs,
		Long: "Makes a new CA, new keys for gossip and secrets and new certificates for all nodes, and has the nodes use them: first\n" +
			"all of them accept the new ones beside the old, then they use them, then they forget the old ones. No call is lost. All\n" +
			"nodes have to be up. One that fails on the way comes back with what it has: repeat the command then, it goes on.",
		Example: "  tandem cluster rotate --dir sg-prod",
	}
	dir := cmd.Flags().String("dir", "tandem-data", "the directory of tandem init, with the CA's key in cluster/")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		err := a.rotate(cmd.Context(), *dir)
		var said *cli.Failure
		if err != nil && !errors.As(err, &said) {
			return fmt.Errorf("not all keys are replaced yet, and old and new ones work: repeat the command: %w", err)
		}
		return err
	}
	return cmd
}

// rotate brings all nodes from stage to stage, none of them two ahead of another.
func (a clusterCommands) rotate(ctx context.Context, dir string) error {
	ca := filepath.Join(dir, "cluster", datadir.FileCA)
	if _, err := os.Stat(ca); err == nil && a.Flags.CA != "" {
		a.Flags.CA = ca // it has both CAs during a rotation, also one that is taken up again
	}
	nodes, err := a.allUp(ctx)
	if err != nil {
		return err
	}
	r, err := setup.Rotate(dir, time.Now())
	if err != nil {
		return &cli.Failure{Code: cli.ExitFailed, What: "no keys replaced", Why: err.Error(), Next: "--dir with the directory that tandem init has made"}
	}
	says := map[setup.Stage]string{setup.Trusts: "accepts the new keys", setup.Uses: "uses the new keys", setup.Forgets: "has forgotten the old keys"}
	for _, to := range []setup.Stage{setup.Trusts, setup.Uses, setup.Forgets} {
		if to == setup.Forgets {
			if err := a.resealed(ctx, nodes); err != nil {
				return err
			}
		}
		for _, name := range nodes {
			moved, err := a.rotateNode(ctx, r, name, to)
			if err != nil {
				return fmt.Errorf("node %s: %w", name, err)
			}
			if moved {
				if err := a.Say("%s  %s\n", name, says[to]); err != nil {
					return err
				}
			}
		}
	}
	retired, err := r.Finish(time.Now())
	if err != nil {
		return err
	}
	return a.Say("all keys and certificates are new; the old ones are in %s: backups of their time need them\n"+
		"next: give %s to those who use the API\n", retired, ca)
}

// allUp returns the names of the nodes, if all of them can take part.
func (a clusterCommands) allUp(ctx context.Context) (names []string, err error) {
	c, err := a.Client()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, a.Flags.Timeout)
	defer cancel()
	list, err := c.Nodes(ctx)
	if err != nil {
		return nil, err
	}
	var down []string
	for _, n := range list.Items {
		if names = append(names, n.Node); !n.Up {
			down = append(down, n.Node)
		}
	}
	if len(down) > 0 {
		return nil, &cli.Failure{
			Code: cli.ExitFailed, What: "no keys replaced: " + strings.Join(down, ", ") + " is down", Why: "it would come back with keys that nobody accepts",
			Next: "start it, or take it out: tandem members remove " + down[0],
		}
	}
	return names, nil
}

// rotateNode brings a node to a stage, if it is not there yet.
func (a clusterCommands) rotateNode(ctx context.Context, r *setup.Rotation, name string, to setup.Stage) (moved bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, a.Flags.Timeout)
	defer cancel()
	c, err := a.Client()
	if err != nil {
		return false, err
	}
	k, _, err := c.NodeKeys(ctx, name)
	if err != nil || r.Stage(k) >= to {
		return false, err
	}
	files, err := r.Files(to, k, time.Now())
	if err != nil {
		return false, err
	}
	if k, _, err = c.PutNodeKeys(ctx, name, files); err != nil && to == setup.Forgets {
		// A node that forgets the old CA ends the connections of its time, and the answer may
		// have been on one of them.
		k, _, err = c.PutNodeKeys(ctx, name, files)
	}
	if err == nil && r.Stage(k) != to {
		err = errors.New("it does not use what it got")
	}
	return true, err
}

// resealWithin is how long the state may take to be sealed with the new key.
const resealWithin = 10 * time.Minute

// resealed waits until no secret needs the old key any more.
func (a clusterCommands) resealed(ctx context.Context, nodes []string) error {
	ctx, cancel := context.WithTimeout(ctx, resealWithin)
	defer cancel()
	for {
		c, err := a.Client()
		if err != nil {
			return err
		}
		var k client.NodeKeys
		stale := 0
		for _, name := range nodes {
			if k, _, err = c.NodeKeys(ctx, name); err != nil {
				return fmt.Errorf("node %s: %w", name, err)
			}
			stale += k.Stale
		}
		if stale == 0 {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%d secrets are still sealed with the old key: %w", stale, ctx.Err())
		case <-time.After(time.Second):
		}
	}
}
