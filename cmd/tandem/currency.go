package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"tandem/billing"
	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/render"
	"tandem/fsm/core"
	"tandem/fsm/rates"
	"tandem/node/client"
)

func (a *app) currencyCommand() *cobra.Command {
	list := &cobra.Command{Use: "list", Short: "List the current value of each currency in BASE_CURRENCY", Args: cobra.NoArgs}
	list.RunE = a.API(func(ctx context.Context, c *client.Client, _ []string) error {
		items, err := cli.Collect(0, client.Each(ctx, client.ObjectQuery{Page: cli.Page(0)}, c.ExchangeRates))
		if err != nil {
			return err
		}
		return render.List(a.Printer(), items, []render.Column[client.ExchangeRate]{
			cli.Col("CURRENCY", func(x client.ExchangeRate) any { return x.ID }),
			cli.Col("VALUE", func(x client.ExchangeRate) any { return x.Current }),
		})
	})
	cmd := cli.Group("currency", "List and set exchange rates", list, a.currencySet(), a.entityCommand(core.SubjectExchangeRate))
	cmd.AddCommand(a.objectFileCommands(core.SubjectExchangeRate, client.ExchangeRateFiles, "rate currency")...)
	return cmd
}

func (a *app) currencySet() *cobra.Command {
	cmd := &cobra.Command{
		Use: "set CURRENCY OTHER RATE", Short: "Set an exchange rate, and keep the earlier rates as history", Args: cobra.ExactArgs(3),
		Example: "  tandem rate currency set EUR USD 1.08 --from 2027-01-04",
	}
	from := cmd.Flags().String("from", "0s", "date or time from which the rate applies; the first rate of a currency also applies to the past")
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		since, err := a.moment(*from, time.Now().Truncate(time.Second))
		if err != nil {
			return cli.Usage(err)
		}
		base, _, err := c.Parameter(ctx, "BASE_CURRENCY")
		if err != nil {
			return err
		}
		currency, value, err := inBase(args[0], args[1], args[2], base.Value)
		if err != nil {
			return err
		}
		x, r, err := c.ExchangeRate(ctx, currency)
		if cli.IsNotFound(err) {
			x, r, err = c.PutExchangeRate(ctx, currency, client.ExchangeRateSettings{Value: value}, client.IfNew)
		} else if err == nil {
			x, r, err = c.PutExchangeRate(ctx, currency, withChange(x.ExchangeRateSettings, since, value), client.IfMatch(r.ETag))
		}
		if err != nil {
			return fmt.Errorf("exchange rate %q not set: %w", currency, err)
		}
		return a.Changed(cli.Change{What: fmt.Sprintf("1 %s is %s %s from %s", currency, value, base.Value, a.Printer().Time(since)), Index: r.Index, Object: x})
	})
	return cmd
}

// inBase returns the value of a currency in the base currency. The exchange rate may be quoted in either direction.
func inBase(unit, other, rate, base string) (currency string, value billing.Price, err error) {
	switch value, err = billing.ParsePrice(rate); {
	case err != nil || value <= 0:
		return "", 0, cli.BadUsage("invalid rate %q: it must be a number above zero", rate)
	case (unit == base) == (other == base):
		return "", 0, cli.BadUsage("one of the two currencies must be %s (BASE_CURRENCY); all other rates are calculated from it", base)
	case other == base:
		return unit, value, nil
	}
	value, _ = billing.Scale(billing.Par, billing.Par, value) // cannot overflow: the product is at most Par squared
	return other, value, nil
}

// withChange schedules a new exchange rate from the given time. If the currency already has the maximum number of rate
// changes, the oldest change is dropped and its rate becomes the currency's base rate.
func withChange(s client.ExchangeRateSettings, from client.Time, value billing.Price) client.ExchangeRateSettings {
	s.Changes = slices.DeleteFunc(s.Changes, func(c client.ExchangeChange) bool { return c.From.Equal(from.Time) })
	if len(s.Changes) == rates.MaxExchangeChanges {
		s.Value, s.Changes = s.Changes[0].Value, s.Changes[1:]
	}
	s.Changes = append(s.Changes, client.ExchangeChange{From: from, Value: value})
	return s
}
