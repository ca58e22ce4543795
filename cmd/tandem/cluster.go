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

	"tandem/cmd/tandem/internal/cli"
	"tandem/node/client"
	"tandem/node/host/datadir"
	"tandem/node/host/setup"
)

func (a *app) clusterCommand() *cobra.Command {
	return cli.Group("cluster", "Back up, upgrade, inspect and recover the cluster", a.branchCommand(), a.clockCommand(), a.rotateCommand(), a.supportBundleCommand())
}

func (a *app) rotateCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "rotate", Short: "Replace the CA, keys and node certificates while the cluster runs", Args: cobra.NoArgs,
		Long: "Creates a new CA, new keys and new node certificates, and installs them without dropping calls. The nodes first\n" +
			"accept both the old and the new keys, then use the new keys, and finally forget the old keys.\n" +
			"All nodes must be up. If a node fails during the rotation, start it and repeat the command to continue.",
		Example: "  tandem cluster rotate --dir sg-prod",
	}
	dir := cmd.Flags().String("dir", "tandem-data", "directory that tandem init created; it contains the CA's key in cluster/")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		err := a.rotate(cmd.Context(), *dir)
		var said *cli.Failure
		if err != nil && !errors.As(err, &said) {
			return fmt.Errorf("the rotation is incomplete, and both old and new keys work; repeat the command: %w", err)
		}
		return err
	}
	return cmd
}

// rotate replaces the cluster's keys in stages. All nodes complete each stage before any node starts the next.
func (a *app) rotate(ctx context.Context, dir string) error {
	ca := filepath.Join(dir, "cluster", datadir.FileCA)
	if _, err := os.Stat(ca); err == nil && a.Flags.CA != "" {
		a.Flags.CA = ca // this file holds both CAs during a rotation, even a resumed rotation
	}
	nodes, err := a.allUp(ctx)
	if err != nil {
		return err
	}
	r, err := setup.Rotate(dir, time.Now())
	if err != nil {
		return &cli.Failure{Code: cli.ExitFailed, What: "no keys replaced", Why: err.Error(), Next: "set --dir to the directory that tandem init created"}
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
	return a.Say("all keys and certificates are new; keep the old keys in %s to restore older backups\n"+
		"next: give %s to all API clients\n", retired, ca)
}

// allUp returns the names of all nodes, or an error if any node is unavailable.
func (a *app) allUp(ctx context.Context) (names []string, err error) {
	c, err := a.Client()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, a.Flags.Timeout)
	defer cancel()
	list, err := c.Cluster().Nodes(ctx)
	if err != nil {
		return nil, err
	}
	var down []string
	for _, n := range list.Items {
		names = append(names, n.Node)
		if !n.Up {
			down = append(down, n.Node)
		}
	}
	if len(down) > 0 {
		return nil, &cli.Failure{
			Code: cli.ExitFailed, What: "no keys replaced: " + strings.Join(down, ", ") + " is down", Why: "the other nodes would reject its old keys when it returns",
			Next: "start the node, or remove it: tandem node remove " + down[0],
		}
	}
	return names, nil
}

// rotateNode advances a node to the given stage of a rotation of the cluster's keys. It does nothing if the node has
// already reached that stage.
func (a *app) rotateNode(ctx context.Context, r *setup.Rotation, name string, to setup.Stage) (moved bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, a.Flags.Timeout)
	defer cancel()
	c, err := a.Client()
	if err != nil {
		return false, err
	}
	k, _, err := c.Cluster().NodeKeys(ctx, name)
	if err != nil || r.Stage(k) >= to {
		return false, err
	}
	files, err := r.Files(to, k, time.Now())
	if err != nil {
		return false, err
	}
	if k, _, err = c.Cluster().PutNodeKeys(ctx, name, files); err != nil && to == setup.Forgets {
		// The response may have been lost, because a node that stops trusting the old CA closes all connections that
		// use that CA. Send the keys again.
		k, _, err = c.Cluster().PutNodeKeys(ctx, name, files)
	}
	if err == nil && r.Stage(k) != to {
		err = errors.New("the node does not use the keys that it received")
	}
	return true, err
}

// resealWithin is the timeout for re-encrypting the stored secrets with the new key.
const resealWithin = 10 * time.Minute

// resealed waits until no secret is encrypted with the old key any more.
func (a *app) resealed(ctx context.Context, nodes []string) error {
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
			if k, _, err = c.Cluster().NodeKeys(ctx, name); err != nil {
				return fmt.Errorf("node %s: %w", name, err)
			}
			stale += k.Stale
		}
		if stale == 0 {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%d secrets are still encrypted with the old key: %w", stale, ctx.Err())
		case <-time.After(time.Second):
		}
	}
}
