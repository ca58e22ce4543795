package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/render"
	"tandem/cmd/tandem/internal/settings"
	"tandem/fsm/sounds"
	"tandem/node/client"
)

// dialFlags adds the flags that control how a call is placed.
func dialFlags(cmd *cobra.Command, d *client.Dial, prefix, call string) {
	f := cmd.Flags()
	f.StringVar(&d.Account, prefix+"account", "", "account that pays for "+call)
	f.StringVar(&d.MappingGateway, prefix+"mapping-gateway", "", "mapping gateway or phone:NUMBER whose rules and prices apply to "+call)
	f.StringVar(&d.Caller, prefix+"caller", "", "caller ID for "+call)
	f.StringVar(&d.Gateway, prefix+"gateway", "", "use only this routing gateway for "+call)
}

func playbackFlags(cmd *cobra.Command, p *client.Playback) {
	cmd.Flags().Uint16Var(&p.Times, "times", 0, "how many times to play the sound (default: once)")
	cmd.Flags().BoolVar(&p.HangUp, "hang-up", false, "hang up after the sound")
}

// notPlaced returns the error for a failed request for a call. It suggests the step next if the outcome is unknown.
func notPlaced(cmd *cobra.Command, callee string, err error, next string) error {
	if !client.InDoubt(err) {
		return cli.NotDone(cmd, callee+" not called", err)
	}
	f := cli.Explain(err)
	return &cli.Failure{Code: f.Code, What: "no answer: the call may have been placed", Why: f.What, Next: next}
}

// place requests a new call. If the outcome is unknown, the error explains how to retry without placing a second call.
func (a *app) place(cmd *cobra.Command, key, callee string, order func(key string) (client.Placed, error)) error {
	key = cmp.Or(key, client.NewKey())
	p, err := order(key)
	switch {
	case err != nil:
		return notPlaced(cmd, callee, err, "repeat the command with --key "+settings.Quote(key))
	case a.Flags.Quiet:
		_, err = fmt.Fprintln(a.Out, p.Call)
		return err
	}
	return a.Changed(cli.Change{What: fmt.Sprintf("call %s to %s placed", p.Call, callee), Index: p.Index, Next: "to end it, run tandem calls kill " + p.Call + " --yes", Object: p})
}

const callKeyHelp = "idempotency key: repeating the command with the same key does not place a second call"

func (a *app) callsOriginate() *cobra.Command {
	cmd := &cobra.Command{
		Use: "originate NUMBER [SECOND]", Short: "Call a number, and optionally connect it to a second number", Args: cobra.RangeArgs(1, 2),
		Aliases: []string{"callback"},
	}
	var o client.Origination
	dialFlags(cmd, &o.First, "", "the first call")
	dialFlags(cmd, &o.Second, "second-", "the second call")
	cmd.Flags().StringVar(&o.Play.Sound, "play", "", "sound to play to the first party")
	playbackFlags(cmd, &o.Play)
	key := cmd.Flags().String("key", "", callKeyHelp)
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		o.First.Callee = args[0]
		if len(args) == 2 {
			o.Second.Callee = args[1]
		}
		return a.place(cmd, *key, args[0], func(key string) (client.Placed, error) { return c.Originate(ctx, key, o) })
	})
	return cmd
}

func (a *app) callsTransfer() *cobra.Command {
	cmd := &cobra.Command{Use: "transfer ID NUMBER", Short: "Transfer one party of a call to another number", Args: cobra.ExactArgs(2)}
	var t client.CallTransfer
	dialFlags(cmd, &t.To, "", "the new call")
	cmd.Flags().StringVar(&t.Keep, "keep", "", "party that stays in the call: caller or callee (default: the caller, unless the call has no caller)")
	cmd.Flags().BoolVar(&t.Blind, "blind", false, "release the other party at once instead of when the new party answers")
	key := cmd.Flags().String("key", "", callKeyHelp)
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		t.To.Callee = args[1]
		return a.place(cmd, *key, args[1], func(key string) (client.Placed, error) { return c.TransferCall(ctx, args[0], key, t) })
	})
	return cmd
}

func (a *app) callsPlay() *cobra.Command {
	cmd := &cobra.Command{Use: "play ID SOUND", Short: "Play a sound into a call", Args: cobra.ExactArgs(2)}
	var p client.Playback
	cmd.Flags().StringVar(&p.To, "to", "both", "party that hears the sound: caller, callee or both")
	playbackFlags(cmd, &p)
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		p.Sound = args[1]
		done, err := c.Play(ctx, args[0], p)
		if err != nil {
			return fmt.Errorf("sound %q not played: %w", p.Sound, err)
		}
		return a.Changed(cli.Change{What: fmt.Sprintf("sound %q started", p.Sound), Index: done.Index, Next: "to stop it, run tandem calls stop-playback " + args[0], Object: done})
	})
	return cmd
}

func (a *app) callsStopPlayback() *cobra.Command {
	cmd := &cobra.Command{Use: "stop-playback ID", Short: "Stop the sound that is playing in a call", Args: cobra.ExactArgs(1)}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		done, err := c.StopPlayback(ctx, args[0])
		if err != nil {
			return fmt.Errorf("playback not stopped: %w", err)
		}
		return a.Changed(cli.Change{What: "playback stopped", Index: done.Index, Object: done})
	})
	return cmd
}

func (a *app) gatewayTest() *cobra.Command {
	cmd := &cobra.Command{Use: "test ID NUMBER", Short: "Place a test call through a routing gateway and show the result", Args: cobra.ExactArgs(2)}
	o := client.Origination{Play: client.Playback{Sound: sounds.Tone, HangUp: true}}
	cmd.Flags().StringVar(&o.First.Account, "account", "", "account that pays for the test call")
	cmd.Flags().StringVar(&o.First.Caller, "caller", "", "caller ID of the test call")
	cmd.Flags().Uint16Var(&o.Play.Times, "seconds", 5, "how long to play a tone, in seconds")
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		o.First.Gateway, o.First.Callee = args[0], args[1]
		placed, err := c.Originate(ctx, client.NewKey(), o)
		if err != nil {
			return notPlaced(cmd, args[1], err, "look for the call before you repeat the test: tandem calls list")
		}
		r, err := a.awaitCDR(cmd.Context(), c, placed) // the call may ring for longer than --timeout
		if err != nil {
			return err
		}
		type R = client.CDR
		err = render.Object(a.Printer(), r, append(cdrSummary(),
			cli.Col("Q.850", func(r R) any { return cli.OrNone(uint64(r.Q850)) }),
			cli.Col("PROTOCOL", func(r R) any { return client.Protocols("", r.ProtocolB) }),
			cli.Col("PDD", func(r R) any { return r.PDD }),
			cli.Col("CODEC", func(r R) any { return client.Codecs(r.CallerCodec, r.Codec) }),
			cli.Col("PACKETS HEARD", func(r R) any { return r.MediaB.Packets }),
			cli.Col("PACKETS LOST", func(r R) any { return r.MediaB.Lost }),
		))
		if err == nil && r.Answered.IsZero() {
			return fmt.Errorf("the call was not answered: tandem calls trace %d", r.Seq)
		}
		return err
	})
	return cmd
}

// awaitCDR waits until a call has ended and returns its CDR.
func (a *app) awaitCDR(ctx context.Context, c *client.Client, placed client.Placed) (client.CDR, error) {
	look := func() (found client.List[client.CDR], err error) {
		ctx, cancel := context.WithTimeout(ctx, a.Flags.Timeout)
		defer cancel()
		_, _, err = c.Call(ctx, placed.Call)
		if p, ok := errors.AsType[*client.Problem](err); ok && p.Status == http.StatusNotFound {
			return c.CDRs(ctx, client.CDRQuery{Part: placed.Call, From: placed.At})
		}
		return found, err
	}
	for tick := time.Tick(250 * time.Millisecond); ; <-tick {
		switch found, err := look(); {
		case err != nil:
			return client.CDR{}, fmt.Errorf("outcome of call %s: %w", placed.Call, err)
		case len(found.Items) > 0:
			return found.Items[0], nil
		}
	}
}
