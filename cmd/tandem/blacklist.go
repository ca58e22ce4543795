package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/render"
	"tandem/cmd/tandem/internal/settings"
	"tandem/fsm/core"
	"tandem/fsm/schema"
	"tandem/node/client"
)

func (a *app) blacklistCommand() *cobra.Command {
	c := cli.Group("blacklist", "Block and unblock numbers and IP addresses", a.blacklistList(), a.blacklistAdd(), a.blacklistRemove(), a.blacklistWhy(), a.blacklistDryRun())
	c.Aliases = []string{"bl"}
	return c
}

func (a *app) blacklistList() *cobra.Command {
	cmd := &cobra.Command{Use: "list", Short: "List blocked numbers and addresses", Args: cobra.NoArgs}
	list := cmd.Flags().String("list", "", "only this list: malicious, no-answer, concurrent or address")
	account := cmd.Flags().String("account", "", "only entries that apply to this customer account")
	limit := cmd.Flags().Int("limit", 100, "maximum number of entries; 0 lists all")
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, _ []string) error {
		q := client.BlacklistQuery{Page: cli.Page(*limit), List: *list, Account: *account}
		items, err := cli.Collect(*limit, client.Each(ctx, q, c.BlacklistEntries))
		if err != nil {
			return err
		}
		type B = client.BlacklistEntry
		return cli.Listing(a.Session, items, *limit, []render.Column[B]{
			cli.Col("NUMBER", func(b B) any { return b.Number }),
			cli.Col("LIST", func(b B) any { return b.List }),
			cli.Col("DIRECTION", func(b B) any { return b.Direction }),
			cli.Col("SCOPE", func(b B) any { return b.Scope }),
			cli.Col("ACCOUNT", func(b B) any { return b.Account }),
			cli.Col("UNTIL", func(b B) any { return until(b) }),
			cli.Col("COUNT", func(b B) any { return cli.OrNone(uint64(b.Count)) }),
			cli.Col("LIMIT", func(b B) any { return cli.OrNone(uint64(b.Limit)) }),
			cli.Col("WINDOW", func(b B) any { return cli.OrNothing(b.Window) }),
			cli.Col("NODE", func(b B) any { return b.Node }),
			cli.Col("HITS", func(b B) any { return b.Hits }),
			cli.Col("MANUAL", func(b B) any { return b.Manual }),
			cli.Col("MEMO", func(b B) any { return b.Memo }),
		})
	})
	return cmd
}

// blocked describes what a blacklist entry blocks.
func blocked(b client.BlacklistEntry) string {
	switch b.Direction {
	case client.DirectionFrom:
		return "calls from this number"
	case client.DirectionTo:
		return "calls to this number"
	case client.DirectionBoth:
		return "calls from and to this number"
	}
	return b.List
}

func until(b client.BlacklistEntry) any {
	if b.Until.IsZero() {
		return "removed by hand"
	}
	return b.Until
}

func (a *app) blacklistAdd() *cobra.Command {
	cmd := &cobra.Command{Use: "add NUMBER", Short: "Block calls from and to a number, or block an IP address or a network", Args: cobra.ExactArgs(1)}
	var s client.BlacklistEntrySettings
	f := cmd.Flags()
	f.StringVar(&s.Direction, "direction", "", "which calls to block: from, to or both (default both, unless --list is given)")
	f.StringVar(&s.List, "list", "", "list for the entry: malicious or concurrent (by default blocks calls from the "+
		"number), no-answer (calls to the number), or address")
	f.StringVar(&s.Scope, "scope", "", "block only calls to this routing gateway (default: all gateways)")
	f.StringVar(&s.Account, "account", "", "block only calls of this account")
	f.Func("for", "`duration` of the block (default: the parameter SS_SIP_DYNAMIC_BLACKLIST_EXPIRE)", func(text string) error {
		d, err := schema.ParseDuration(text)
		if s.For = client.Seconds(d); err == nil && d == 0 {
			return errors.New("must be longer than 0; for a block without an end, use --forever")
		}
		return err
	})
	f.BoolVar(&s.Forever, "forever", false, "block until the entry is removed")
	f.StringVar(&s.Memo, "memo", "", "reason for the block")
	allow := cmd.Flags().Bool("allow", false, "put the number, IP address or network on the white list instead, which overrides all its blacklist entries")
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		number := args[0]
		if *allow {
			return a.allow(ctx, c, number)
		}
		before, _ := c.WhyBlocked(ctx, number) // fails if the number is not listed; any other cause fails the next request too
		block, r, err := c.PutBlacklistEntry(ctx, number, s)
		if err != nil {
			return fmt.Errorf("%s not blocked: %w", number, err)
		}
		what := fmt.Sprintf("%s blocked until removed (%s)", block.Number, blocked(block))
		if !block.Until.IsZero() {
			what = fmt.Sprintf("%s blocked until %s (%s)", block.Number, a.Printer().Time(block.Until), blocked(block))
		}
		change := cli.Change{What: what, Index: r.Index, Object: block, Undo: blockUndo(before.Items, block)}
		if hasEntry(before.Items, block) && !s.Forever {
			change.What += "; it was blocked already, so run tandem blacklist rm first if you want to shorten the block"
		}
		return a.Changed(change)
	})
	return cmd
}

// allow adds a number or network to the white list.
func (a *app) allow(ctx context.Context, c *client.Client, number string) error {
	if network, err := core.ParsePrefix(number); err == nil {
		return a.allowNetwork(ctx, c, network, true)
	}
	changed, r, done, err := editWhitelist(ctx, c, number, true)
	if err != nil {
		return fmt.Errorf("%s not put on the white list: %w", number, err)
	}
	if len(done) == 0 {
		return a.Unchanged("%s is on the white list", number)
	}
	return a.Changed(cli.Change{
		What: fmt.Sprintf("%s is now on the white list, which has %s", number, cli.Count(len(changed.Numbers), "number")), Index: r.Index,
		Undo: fmt.Sprintf("tandem blacklist rm %s --allow", settings.Quote(number)), Object: changed,
	})
}

func (a *app) blacklistRemove() *cobra.Command {
	cmd := &cobra.Command{Use: "rm NUMBER", Short: "Unblock a number or an IP address, or remove a number from the white list", Args: cobra.ExactArgs(1)}
	list := cmd.Flags().String("list", "", "remove only from this list: malicious, no-answer, concurrent or address")
	scope := cmd.Flags().String("scope", "", "remove from the blacklist of this routing gateway; requires --list")
	account := cmd.Flags().String("account", "", "remove only the entry for this account; * selects the entry for all accounts")
	allow := cmd.Flags().Bool("allow", false, "remove the number, IP address or network from the white list")
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		number := args[0]
		if *allow {
			return a.disallow(ctx, c, number)
		}
		before, _ := c.WhyBlocked(ctx, number) // fails if the number is not listed; any other cause fails the next request too
		done, err := c.DeleteBlacklistEntry(ctx, number, *list, *scope, *account)
		if err != nil {
			return fmt.Errorf("%s not unblocked: %w", number, err)
		}
		change := cli.Change{What: fmt.Sprintf("%s unblocked (%s removed)", number, cli.Count(max(done.Count, 1), "block")), Index: done.Index, Object: done}
		after, err := c.WhyBlocked(ctx, number)
		if _, err := cli.NotFound(err, true); err == nil {
			change.Undo = unblockUndo(before.Items, after.Items)
		}
		return a.Changed(change)
	})
	return cmd
}

// disallow takes a number or network off the white list.
func (a *app) disallow(ctx context.Context, c *client.Client, number string) error {
	if network, err := core.ParsePrefix(number); err == nil {
		return a.allowNetwork(ctx, c, network, false)
	}
	changed, r, done, err := editWhitelist(ctx, c, number, false)
	if err != nil {
		return fmt.Errorf("%s not taken off the white list: %w", number, err)
	}
	if len(done) == 0 {
		return a.Unchanged("%s is not on the white list", number)
	}
	return a.Changed(cli.Change{
		What: fmt.Sprintf("%s was removed from the white list, which now has %s", number, cli.Count(len(changed.Numbers), "number")), Index: r.Index,
		Undo: fmt.Sprintf("tandem blacklist add %s --allow", settings.Quote(number)), Object: changed,
	})
}

func (a *app) blacklistWhy() *cobra.Command {
	cmd := &cobra.Command{Use: "why NUMBER", Short: "Show why a number or an IP address is blocked, with the evidence", Args: cobra.ExactArgs(1)}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		list, err := c.WhyBlocked(ctx, args[0])
		if _, err := cli.NotFound(err, true); err != nil {
			return err
		}
		p := a.Printer()
		if p.Format != render.Table {
			return render.List(p, list.Items, []render.Column[client.BlacklistEntry]{
				cli.Col("NUMBER", func(b client.BlacklistEntry) any { return b.Number }),
				cli.Col("LIST", func(b client.BlacklistEntry) any { return b.List }),
				cli.Col("UNTIL", func(b client.BlacklistEntry) any { return b.Until }),
			})
		}
		if len(list.Items) == 0 {
			return a.Say("%s is not blocked\n", args[0])
		}
		for _, b := range list.Items {
			if err := a.Say("%s", evidence(p, b)); err != nil {
				return err
			}
		}
		return nil
	})
	return cmd
}

// evidence describes a blacklist entry: what it blocks, why, and until when.
func evidence(p render.Printer, b client.BlacklistEntry) string {
	if b.List == client.ListAddress {
		return addressEvidence(p, b)
	}
	where := "everywhere"
	if b.Scope != "" {
		where = "towards gateway " + b.Scope
	}
	if b.Account != "" {
		where += " for calls of account " + b.Account
	}
	end := "until it is removed"
	if !b.Until.IsZero() {
		end = "until " + p.Time(b.Until)
	}
	text := fmt.Sprintf("%s  blocked %s %s (list %s), since %s\n", b.Number, where, end, b.List, p.Time(b.Since))
	if b.Direction != "" {
		text += " " + blocked(b) + " are rejected\n"
	}
	if b.Manual {
		text += " added by hand"
		if b.Memo != "" {
			text += ": " + b.Memo
		}
		text += "\n"
	} else {
		text += fmt.Sprintf(" %d calls in %s (limit %d), the last on %s at %s", b.Count, p.Text(b.Window), b.Limit, b.Node, p.Time(b.LastCall))
		if b.Sample != "" {
			text += ", with " + b.Sample
		}
		text += "\n"
	}
	return text + fmt.Sprintf(" %d calls rejected by this entry\n"+
		" unblock: tandem blacklist rm %s        never block again: tandem blacklist add %s --allow\n",
		b.Hits, settings.Quote(b.Number), settings.Quote(b.Number))
}

// addressEvidence describes the blacklist entry of an IP address: whom it blocks, why, and until when.
func addressEvidence(p render.Printer, b client.BlacklistEntry) string {
	who, unblock := "for all phones that have not yet authenticated from it", "tandem blacklist rm "+settings.Quote(b.Number)
	if b.Scope != "" {
		who = "for phone or user " + b.Scope
		unblock += " --list address --scope " + settings.Quote(b.Scope)
	}
	end := "until it is removed"
	if !b.Until.IsZero() {
		end = "until " + p.Time(b.Until)
	}
	why := fmt.Sprintf("%s from this address, the last on %s at %s", cli.Count(int(b.Count), "wrong password"), b.Node, p.Time(b.LastCall))
	switch {
	case b.Manual:
		who, why = "for everything but live calls", "added by hand"
		if b.Memo != "" {
			why += ": " + b.Memo
		}
	case b.Scope == "":
		why = fmt.Sprintf("wrong passwords for %s, the last on %s at %s", cli.Count(int(b.Count), "user"), b.Node, p.Time(b.LastCall))
	}
	return fmt.Sprintf("%s  blocked %s %s, since %s\n %s\n %s blocked by this entry\n unblock: %s\n",
		b.Number, who, end, p.Time(b.Since), why, cli.Count(b.Hits, "attempt"), unblock)
}

func (a *app) blacklistDryRun() *cobra.Command {
	cmd := &cobra.Command{
		Use: "dry-run [PARAMETER=VALUE...]", Short: "Show how different thresholds for automatic blacklisting would have affected the calls of the last day",
		Example: "  tandem blacklist dry-run SS_BLACK_LIST_CALLER_CONCURRENT_LIMIT=10",
	}
	cmd.RunE = a.LongAPI(func(ctx context.Context, c *client.Client, args []string) error {
		trial := client.BlacklistTrial{Parameters: map[string]string{}}
		for _, arg := range args {
			name, value, ok := strings.Cut(arg, "=")
			if !ok {
				return cli.BadUsage("%q must have the form PARAMETER=VALUE", arg)
			}
			trial.Parameters[name] = value
		}
		run, err := c.DryRunBlacklist(ctx, trial)
		if err != nil {
			return err
		}
		if run.Partial {
			a.warnPartial()
		}
		p := a.Printer()
		if p.Format == render.Table {
			err := a.Say("would have blocked %s and rejected %d of %d calls since %s; %d of the rejected calls were in fact answered\n",
				cli.Count(run.Numbers, "number"), run.Refused, run.CDRs, p.Text(run.Since), run.Answered)
			if err != nil || run.Numbers == 0 {
				return err
			}
		}
		type L = client.Listing
		return render.List(p, run.Listings, []render.Column[L]{
			cli.Col("NUMBER", func(l L) any { return l.Number }),
			cli.Col("LIST", func(l L) any { return l.List }),
			cli.Col("ACCOUNT", func(l L) any { return l.Account }),
			cli.Col("AT", func(l L) any { return l.At }),
			cli.Col("WOULD REFUSE", func(l L) any { return l.Refused }),
			cli.Col("WERE ANSWERED", func(l L) any { return l.Answered }),
		})
	})
	return cmd
}
