package cli

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"tandem/node/client"
)

// LongAPI is like [Session.API] for a command that may read much of the history. The command shows its progress, and
// --timeout limits only how long the node may be silent.
func (a *Session) LongAPI(do func(context.Context, *client.Client, []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		c, err := a.Client()
		if err != nil {
			return err
		}
		defer a.BeginProgress()()
		return do(cmd.Context(), c.Watched(client.Watcher{Timeout: a.Flags.Timeout, Progress: a.Progress}), args)
	}
}

// BeginProgress prepares the session for showing progress. The returned function removes the progress line.
func (a *Session) BeginProgress() (end func()) {
	a.began, a.ErrOut = time.Now(), eraser{a, a.ErrOut}
	if a.Terminal {
		a.Out = eraser{a, a.Out}
	}
	return a.eraseProgress
}

// Progress shows how far a command of [Session.LongAPI] is, if standard error is a terminal. A total of 0 is unknown.
func (a *Session) Progress(done, total uint64) {
	share := ""
	if total > 0 {
		share = fmt.Sprintf(": %d%%", 100*done/total)
	}
	a.showProgress("searching" + share)
}

// ProgressBar is like [Session.Progress], but draws a bar for a named task. The total may be an estimate.
func (a *Session) ProgressBar(task string, done, total uint64) {
	const width = 30
	total = max(total, done, 1)
	a.showProgress(fmt.Sprintf("%s [%-*s] %d%%", task, width, strings.Repeat("=", int(width*done/total)), 100*done/total))
}

func (a *Session) showProgress(text string) {
	if a.Screen == nil || a.Flags.Quiet {
		return
	}
	a.eraseProgress()
	fmt.Fprintf(a.Screen, "%s (%v)", text, time.Since(a.began).Round(time.Second))
	a.progressShown = true
}

func (a *Session) eraseProgress() {
	if a.progressShown {
		fmt.Fprint(a.Screen, "\r\x1b[K")
		a.progressShown = false
	}
}

// eraser removes the progress line before other output reaches the terminal.
type eraser struct {
	session *Session
	out     io.Writer
}

func (e eraser) Write(text []byte) (int, error) {
	e.session.eraseProgress()
	return e.out.Write(text)
}
