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

	"tandem/cmd/tandem/cli"
)

// watched are the commands that only look, and are worth looking at again.
var watched = []string{
	"tandem status", "tandem members", "tandem calls", "tandem calls list", "tandem calls show", "tandem node", "tandem node list",
	"tandem gateway list", "tandem account list", "tandem account show", "tandem phone list", "tandem phone show",
	"tandem cdr search", "tandem blacklist list", "tandem raft peers",
}

// minWatch keeps a watch from being a load test.
const minWatch = 200 * time.Millisecond

// watch gives commands that only look the flag --watch.
func (a *app) watch(root *cobra.Command) {
	var look func(*cobra.Command)
	look = func(c *cobra.Command) {
		if slices.Contains(watched, c.CommandPath()) && c.RunE != nil {
			every := c.Flags().Duration("watch", 0, "show it again and again, at this interval, until Ctrl-C")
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

// repeat shows a command's output until its context ends. An error is shown too, and
// the watch goes on: a cluster without a leader is when people watch.
func (a *app) repeat(cmd *cobra.Command, args []string, every time.Duration, once func(*cobra.Command, []string) error) error {
	screen := a.Out
	defer func() { a.Out = screen }()
	tick := time.NewTicker(every)
	defer tick.Stop()
	for {
		var picture bytes.Buffer
		a.Out = &picture
		if err := once(cmd, args); err != nil && !errors.Is(err, context.Canceled) {
			picture.WriteString(cli.Explain(err).Text(a.Printer()))
		}
		if cmd.Context().Err() != nil {
			return nil // Ctrl-C is how it ends
		}
		if err := a.refresh(screen, picture.Bytes()); err != nil {
			return err
		}
		select {
		case <-cmd.Context().Done():
			return nil
		case <-tick.C:
		}
	}
}

// refresh replaces what is on a terminal in one write, so that nothing flickers, and
// adds to anything else.
func (a *app) refresh(screen io.Writer, picture []byte) error {
	const home, below, restOfLine = "\x1b[H", "\x1b[J", "\x1b[K\n"
	if !a.Terminal {
		_, err := fmt.Fprintf(screen, "%s\n", picture)
		return err
	}
	_, err := fmt.Fprintf(screen, "%s%s%s", home, bytes.ReplaceAll(picture, []byte("\n"), []byte(restOfLine)), below)
	return err
}
