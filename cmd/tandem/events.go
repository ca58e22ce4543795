package main

import (
	"encoding/json"
	"strings"

	"github.com/spf13/cobra"

	"tandem/fsm/core"
	"tandem/node/client"
)

func (a *app) eventsCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "events", Short: "Stream events about calls, balances, phones and alarms as JSON lines", Args: cobra.NoArgs,
		Example: "  tandem calls events --topics call,balance --accounts acme",
	}
	var q client.EventQuery
	cmd.Flags().StringSliceVar(&q.Topics, "topics", nil, "only these topics: "+strings.Join(core.Topics(), ", "))
	cmd.Flags().StringSliceVar(&q.Accounts, "accounts", nil, "only events of these accounts")
	cmd.Flags().StringVar(&q.After, "after", "", "resume after the event with this ID (default: only new events)")
	left := cmd.Flags().Int("count", 0, "stop after this many events (default: never)")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		c, err := a.Client()
		if err != nil {
			return err
		}
		for e, err := range c.Events(cmd.Context(), q) {
			if err == nil {
				err = json.NewEncoder(a.Out).Encode(e)
			}
			if *left--; err != nil || *left == 0 {
				return err
			}
		}
		return nil
	}
	return cmd
}
