package main

import (
	"context"
	"encoding/csv"
	"errors"
	"fmt"
	"os"
	"strconv"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/render"
	"tandem/fsm/core"
	"tandem/node/client"
)

func (a *app) cardCommand() *cobra.Command {
	cmd := cli.Group("card", "Generate, activate and redeem calling cards",
		a.entityCommand(core.SubjectCardBatch),
		&cobra.Command{Use: "generate BATCH COUNT FILE", Short: "Add inactive cards to a batch and write their PINs to a new CSV file", Args: cobra.ExactArgs(3), RunE: a.API(a.cardGenerate)},
		&cobra.Command{Use: "list BATCH", Short: "List the cards of a batch with their income", Args: cobra.ExactArgs(1), RunE: a.API(a.cardList)},
		a.cardStatusCommand("activate", "Activate the cards of a batch", "active"),
		a.cardStatusCommand("lock", "Lock cards until they are activated again", "inactive"),
		a.cardStatusCommand("expire", "Expire cards and book their balance as revenue", "expired"),
		a.cardRedeem(),
	)
	cmd.Long = "A calling card is a PIN with prepaid money, which callers enter at an access number.\nSee tandem help cards."
	return cmd
}

func (a *app) cardGenerate(ctx context.Context, c *client.Client, args []string) error {
	count, err := strconv.Atoi(args[1])
	if err != nil {
		return fmt.Errorf("%q is not a number of cards", args[1])
	}
	// Create the file first, because the PINs cannot be fetched again.
	f, err := os.OpenFile(args[2], os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	made, err := c.GenerateCards(ctx, args[0], count)
	if err != nil {
		return errors.Join(fmt.Errorf("no cards generated: %w", err), f.Close(), os.Remove(args[2]))
	}
	rows := [][]string{{"card", "serial", "pin"}}
	for _, card := range made.Items {
		rows = append(rows, []string{card.ID, fmt.Sprint(card.Serial), card.PIN})
	}
	what := fmt.Sprintf("cards %s to %s", made.Items[0].ID, made.Items[count-1].ID)
	if err := errors.Join(csv.NewWriter(f).WriteAll(rows), f.Sync(), f.Close()); err != nil {
		return fmt.Errorf("the PINs of %s are lost, so expire these cards: %w", what, err)
	}
	return a.Changed(cli.Change{
		What: fmt.Sprintf("%s generated; their PINs are in %s", what, args[2]), Index: made.Index,
		Object: client.Done{Index: made.Index, Count: uint64(count)},
	})
}

func (a *app) cardList(ctx context.Context, c *client.Client, args []string) error {
	cards, err := c.Cards(ctx, args[0])
	if err != nil {
		return err
	}
	return render.List(a.Printer(), cards.Items, []render.Column[client.Card]{
		cli.Col("CARD", func(k client.Card) any { return k.ID }),
		cli.Col("STATUS", func(k client.Card) any { return k.Status }),
		cli.Col("BALANCE", func(k client.Card) any { return k.Balance }),
		cli.Col("SPENT", func(k client.Card) any { return k.Spent }),
		cli.Col("REDEEMED", func(k client.Card) any { return k.Redeemed }),
		cli.Col("LAPSED", func(k client.Card) any { return k.Lapsed }),
		cli.Col("CALLER", func(k client.Card) any { return k.Caller }),
	})
}

func (a *app) cardStatusCommand(verb, summary, status string) *cobra.Command {
	change := client.CardStatus{Status: status}
	cmd := &cobra.Command{Use: verb + " BATCH", Short: summary, Args: cobra.ExactArgs(1)}
	cmd.Flags().Uint32Var(&change.First, "first", 0, "serial number of the first card; default: 1")
	cmd.Flags().Uint32Var(&change.Last, "last", 0, "serial number of the last card; default: the last card of the batch")
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		if status == "expired" && !a.Flags.Yes {
			return cli.Refused("expire cards of batch "+args[0], "it cannot be undone")
		}
		done, err := c.SetCardStatus(ctx, args[0], change)
		if err != nil {
			return fmt.Errorf("no card changed: %w", err)
		}
		what := fmt.Sprintf("%d cards of batch %q set to %s", done.Count, args[0], status)
		if done.Count == 0 {
			what += ": the cards have this status already, or are expired or redeemed"
		}
		return a.Changed(cli.Change{What: what, Index: done.Index, Object: done, Unchanged: done.Count == 0})
	})
	return cmd
}

func (a *app) cardRedeem() *cobra.Command {
	cmd := &cobra.Command{Use: "redeem ACCOUNT PIN", Short: "Top up an account with all the money on a card", Args: cobra.ExactArgs(2)}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		done, err := c.RedeemCard(ctx, args[0], args[1])
		if err != nil {
			return cli.Unpaid(cmd, fmt.Sprintf("account %q not topped up", args[0]), err, cli.CheckPayments)
		}
		return a.Changed(cli.Change{What: fmt.Sprintf("account %q topped up by payment %d", args[0], done.Count), Index: done.Index, Object: done})
	})
	return cmd
}
