package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/render"
)

// watched lists the read-only commands that accept --watch.
var watched = []string{
	"tandem status", "tandem cluster members", "tandem calls", "tandem calls list", "tandem calls show", "tandem node", "tandem node list",
	"tandem gateway list", "tandem account list", "tandem account show", "tandem phone list", "tandem phone show",
	"tandem cdr search", "tandem blacklist list", "tandem cluster raft peers",
}

// minWatch is the minimum refresh interval of --watch, which limits the load on the cluster.
const minWatch = 200 * time.Millisecond

// watch adds the flag --watch to the read-only commands that are listed in watched.
func (a *app) watch(root *cobra.Command) {
	var look func(*cobra.Command)
	look = func(c *cobra.Command) {
		if slices.Contains(watched, c.CommandPath()) && c.RunE != nil {
			every := c.Flags().Duration("watch", 0, "refresh the output at this interval until Ctrl-C")
			c.Flags().Lookup("watch").NoOptDefVal = "2s"
			once := c.RunE
			c.RunE = func(cmd *cobra.Command, args []string) error {
				if *every == 0 {
					return once(cmd, args)
				}
				return a.repeat(cmd, args, max(*every, minWatch), once)
			}
		}
		for _, below := range c.Commands() {
			look(below)
		}
	}
	look(root)
}

// repeat shows a command's output repeatedly until its context ends. An error is displayed and does not stop the
// loop, because operators often watch a cluster while it has no leader.
func (a *app) repeat(cmd *cobra.Command, args []string, every time.Duration, once func(*cobra.Command, []string) error) error {
	screen := a.Out
	defer func() { a.Out = screen }()
	tick := time.NewTicker(every)
	defer tick.Stop()
	for {
		var picture bytes.Buffer
		a.Out = render.Escaper{Out: &picture, Color: func() bool { return a.Printer().Color }}
		if err := once(cmd, args); err != nil && !errors.Is(err, context.Canceled) {
			fmt.Fprint(a.Out, cli.Explain(err).Text(a.Printer()))
		}
		if cmd.Context().Err() != nil {
			return nil // Ctrl-C is the normal way to stop watching
		}
		if err := a.refresh(a.Raw, picture.Bytes()); err != nil {
			return err
		}
		select {
		case <-cmd.Context().Done():
			return nil
		case <-tick.C:
		}
	}
}

// refresh redraws the screen with a single write, to avoid flicker. If the output is not a terminal, the new text is
// appended to the earlier output instead.
func (a *app) refresh(screen io.Writer, picture []byte) error {
	const home, below, restOfLine = "\x1b[H", "\x1b[J", "\x1b[K\n"
	if !a.Terminal {
		_, err := fmt.Fprintf(screen, "%s\n", picture)
		return err
	}
	_, err := fmt.Fprintf(screen, "%s%s%s", home, bytes.ReplaceAll(picture, []byte("\n"), []byte(restOfLine)), below)
	return err
}
