package main

import (
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/render"
	"tandem/fsm/schema"
	"tandem/node/client"
)

func (a *app) headerRuleTry() *cobra.Command {
	var in client.TrialRequest
	cmd := &cobra.Command{
		Use: "try [FILE]", Args: cobra.MaximumNArgs(1), Short: "Show what the header rules and pass lists do with a SIP message",
		Long: "Show what the header rules and pass lists do with a SIP message, without sending it. The message comes from\n" +
			"FILE, from standard input if FILE is -, or from a past call. The result has no STIR/SHAKEN signature of ours.\n" +
			"To try a rule before real calls use it, give it to a gateway that is --disabled, and name that gateway.",
		Example: "  tandem gateway header-rule try invite.txt --mapping-gateway acme-in --routing-gateway telco-out\n  tandem gateway header-rule try --call 1042",
	}
	f := cmd.Flags()
	f.StringVar(&in.Call, "call", "", "use the INVITE of this call, given by its ID or CDR number")
	f.StringVar(&in.MappingGateway, "mapping-gateway", "", "the mapping gateway of the call, or phone:NUMBER")
	f.StringVar(&in.RoutingGateway, "routing-gateway", "", "the routing gateway of the call (default: the first route)")
	f.BoolVar(&in.FromRoutingGateway, "from-routing-gateway", false, "the routing gateway sends the message; always assumed for a response to an INVITE")
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) (err error) {
		var text []byte
		switch {
		case (len(args) == 0) == (in.Call == ""):
			return cli.BadUsage("give either a file with a SIP message or --call")
		case len(args) == 0:
		case args[0] == "-":
			text, err = io.ReadAll(a.In)
		default:
			text, err = os.ReadFile(args[0])
		}
		in.Message = string(text)
		if err != nil {
			return err
		}
		trial, _, err := c.TryMessage(ctx, in)
		if err != nil {
			return err
		}
		if p := a.Printer(); p.Format != render.Table {
			return render.Object(p, trial, []render.Column[client.Trial]{cli.Col("MESSAGE", func(t client.Trial) any { return t.Message })})
		}
		_, err = fmt.Fprint(a.Out, trialText(trial))
		return err
	})
	return cmd
}

// trialText formats a trial for a terminal. The message comes from a peer, so its control characters are removed.
func trialText(t client.Trial) string {
	lines := slices.Clone(t.Notes)
	if t.RoutingGateway != "" {
		lines = append(lines, "routing gateway: "+t.RoutingGateway)
	}
	if len(t.Steps) == 0 {
		lines = append(lines, "No header rule ran. A rule runs only on a gateway that lists it in --header-rules.")
	}
	for _, s := range t.Steps {
		lines = append(lines, fmt.Sprintf("%s rule %s: %s", s.Direction, s.Rule, s.Outcome))
	}
	if len(t.Stored) > 0 {
		lines = append(lines, "stored in the CDR: "+storedText(t.Stored))
	}
	if len(lines) > 0 {
		lines = append(lines, "")
	}
	return strings.Map(func(c rune) rune {
		if c != '\n' && schema.Unprintable(c) {
			return -1
		}
		return c
	}, strings.Join(append(lines, strings.TrimSpace(t.Rejected+t.Message), ""), "\n"))
}

// storedText formats the values that header rules have stored, as in "ticket=4711, trunk=blue".
func storedText(stored map[string]string) string {
	var pairs []string
	for _, name := range slices.Sorted(maps.Keys(stored)) {
		pairs = append(pairs, name+"="+stored[name])
	}
	return strings.Join(pairs, ", ")
}
