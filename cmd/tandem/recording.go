package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/render"
	"tandem/node/client"
)

func (a *app) recordingCommand() *cobra.Command {
	return cli.Group("recording", "Check and download the recordings of calls",
		&cobra.Command{Use: "show CDR", Short: "Show the length of a call recording and where audio is missing", Args: cobra.ExactArgs(1), PreRun: a.AllowTimeForFiles, RunE: a.API(a.recordingShow)},
		&cobra.Command{Use: "export CDR FILE", Short: "Write a recording to a stereo WAV file", Args: cobra.ExactArgs(2), PreRun: a.AllowTimeForFiles, RunE: a.API(a.recordingExport)},
	)
}

func findRecording(ctx context.Context, c *client.Client, number string) (cdr uint64, r client.Recording, err error) {
	if cdr, err = strconv.ParseUint(number, 10, 64); err != nil {
		return 0, r, cli.BadUsage("%q is not a CDR number", number)
	}
	r, err = c.Recording(ctx, cdr)
	return cdr, r, err
}

func (a *app) recordingShow(ctx context.Context, c *client.Client, args []string) error {
	_, r, err := findRecording(ctx, c, args[0])
	if err != nil {
		return err
	}
	return a.showRecording(r)
}

func (a *app) showRecording(r client.Recording) error {
	var gaps []string
	for _, g := range r.Gaps {
		gaps = append(gaps, fmt.Sprintf("%s to %s", g.From, g.To))
	}
	return render.Object(a.Printer(), r, []render.Column[client.Recording]{
		cli.Col("LENGTH", func(r client.Recording) any { return r.Length }),
		cli.Col("PARTS", func(r client.Recording) any { return r.Parts }),
		cli.Col("GAPS", func(client.Recording) any { return strings.Join(gaps, ", ") }),
		cli.Col("UNREACHABLE", func(r client.Recording) any { return strings.Join(r.Unreachable, ", ") }),
		cli.Col("UNSUPPORTED CODEC", func(r client.Recording) any { return r.Undecodable }),
	})
}

func (a *app) recordingExport(ctx context.Context, c *client.Client, args []string) error {
	cdr, r, err := findRecording(ctx, c, args[0])
	if err == nil {
		err = a.writeAudio(args[1], func(w io.Writer) error { return c.RecordingAudio(ctx, cdr, w) })
	}
	if err != nil || args[1] == "-" {
		return err
	}
	return a.showRecording(r)
}

func (a *app) listenCommand() *cobra.Command {
	return &cobra.Command{
		Use: "listen CALL FILE", Short: "Write the audio of a live call to a WAV file or to standard output", Args: cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error { // without a.API, because --timeout must not end the stream
			c, err := a.Client()
			if err != nil {
				return err
			}
			if err := a.writeAudio(args[1], func(w io.Writer) error { return c.Listen(cmd.Context(), args[0], w) }); cmd.Context().Err() == nil {
				return err
			}
			return nil // the user has pressed Ctrl-C
		},
	}
}

// writeAudio creates the named file, readable only by the user, and passes it to the download function. If the name is
// "-", it passes standard output instead.
func (a *app) writeAudio(name string, download func(io.Writer) error) error {
	if name == "-" {
		return download(a.Raw)
	}
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	return errors.Join(download(f), f.Close())
}
