package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/cli"
	"tandem/cmd/tandem/render"
	"tandem/cmd/tandem/settings"
	"tandem/fsm/calls"
	"tandem/node/client"
)

// dialFlags adds the flags that say how a number is called.
func dialFlags(cmd *cobra.Command, d *client.Dial, prefix, call string) {
	f := cmd.Flags()
	f.StringVar(&d.Account, prefix+"account", "", "who pays for "+call)
	f.StringVar(&d.Ingress, prefix+"ingress", "", "mapping gateway or phone:NUMBER whose rules and prices apply to "+call)
	f.StringVar(&d.Caller, prefix+"caller", "", "number that is shown in "+call)
	f.StringVar(&d.Gateway, prefix+"gateway", "", "the only routing gateway for "+call)
}

func playbackFlags(cmd *cobra.Command, p *client.Playback) {
	cmd.Flags().Uint16Var(&p.Times, "times", 0, "how often the sound is played; default: once")
	cmd.Flags().BoolVar(&p.HangUp, "hang-up", false, "end the call after the sound")
}

// place gives an order that opens a call, and says how to repeat it without a second call.
func (a callCommands) place(key, callee string, order func(key string) (client.Placed, error)) error {
	key = cmp.Or(key, client.NewKey())
	p, err := order(key)
	switch {
	case client.InDoubt(err):
		f := cli.Explain(err)
		return &cli.Failure{Code: f.Code, What: "no answer: the call may have been placed", Why: f.What, Next: "repeat the command with --key " + settings.Quote(key)}
	case err != nil:
		return fmt.Errorf("%s not called: %w", callee, err)
	case a.Flags.Quiet:
		_, err = fmt.Fprintln(a.Out, p.Call)
		return err
	}
	return a.Changed(cli.Change{What: fmt.Sprintf("call %s to %s placed", p.Call, callee), Index: p.Index, Undo: "tandem calls kill " + p.Call + " --yes", Object: p})
}

const callKeyHelp = "idempotency key: a repetition with it places no second call"

func (a callCommands) callsOriginate() *cobra.Command {
	cmd := &cobra.Command{
		Use: "originate NUMBER [SECOND]", Short: "Call a number; with a second one, connect the two", Args: cobra.RangeArgs(1, 2),
		Aliases: []string{"callback"},
	}
	var o client.Origination
	dialFlags(cmd, &o.First, "", "the first call")
	dialFlags(cmd, &o.Second, "second-", "the second call")
	cmd.Flags().StringVar(&o.Play.Sound, "play", "", "sound for the first party")
	playbackFlags(cmd, &o.Play)
	key := cmd.Flags().String("key", "", callKeyHelp)
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		if o.First.Callee = args[0]; len(args) == 2 {
			o.Second.Callee = args[1]
		}
		return a.place(*key, args[0], func(key string) (client.Placed, error) { return c.Originate(ctx, key, o) })
	})
	return cmd
}

func (a callCommands) callsTransfer() *cobra.Command {
	cmd := &cobra.Command{Use: "transfer ID NUMBER", Short: "Connect one party of a call with another number", Args: cobra.ExactArgs(2)}
	var t client.CallTransfer
	dialFlags(cmd, &t.To, "", "the new call")
	cmd.Flags().StringVar(&t.Keep, "keep", "", "who stays: caller or callee; default: the caller, if the call has one")
	cmd.Flags().BoolVar(&t.Blind, "blind", false, "release the other party at once, and not when the new one answers")
	key := cmd.Flags().String("key", "", callKeyHelp)
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		t.To.Callee = args[1]
		return a.place(*key, args[1], func(key string) (client.Placed, error) { return c.TransferCall(ctx, args[0], key, t) })
	})
	return cmd
}

func (a callCommands) callsPlay() *cobra.Command {
	cmd := &cobra.Command{Use: "play ID SOUND", Short: "Play a sound into a call", Args: cobra.ExactArgs(2)}
	var p client.Playback
	cmd.Flags().StringVar(&p.To, "to", "both", "who hears it: caller, callee or both")
	playbackFlags(cmd, &p)
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		p.Sound = args[1]
		done, err := c.Play(ctx, args[0], p)
		if err != nil {
			return fmt.Errorf("sound %q not played: %w", p.Sound, err)
		}
		return a.Changed(cli.Change{What: fmt.Sprintf("sound %q started", p.Sound), Index: done.Index, Undo: "tandem calls stop-playback " + args[0], Object: done})
	})
	return cmd
}

func (a callCommands) callsStopPlayback() *cobra.Command {
	cmd := &cobra.Command{Use: "stop-playback ID", Short: "Stop the sound of a call", Args: cobra.ExactArgs(1)}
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
	cmd := &cobra.Command{Use: "test ID NUMBER", Short: "Call a number through a routing gateway, play a tone, and show how it went", Args: cobra.ExactArgs(2)}
	o := client.Origination{Play: client.Playback{Sound: calls.SoundTone, HangUp: true}}
	cmd.Flags().StringVar(&o.First.Account, "account", "", "who pays")
	cmd.Flags().StringVar(&o.First.Caller, "caller", "", "number that is shown")
	cmd.Flags().Uint16Var(&o.Play.Times, "seconds", 5, "length of the tone")
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		o.First.Gateway, o.First.Callee = args[0], args[1]
		placed, err := c.Originate(ctx, client.NewKey(), o)
		if err != nil {
			return fmt.Errorf("%s not called: %w", args[1], err)
		}
		r, err := a.awaitCDR(cmd.Context(), c, placed) // it may ring for longer than --timeout
		if err != nil {
			return err
		}
		type R = client.CDR
		err = render.Object(a.Printer(), r, append(cdrSummary(),
			cli.Col("PDD", func(r R) any { return r.PDD }),
			cli.Col("CODEC", func(r R) any { return r.Codec }),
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

// awaitCDR waits for the end of a call.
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
