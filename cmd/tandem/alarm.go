package main

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/render"
	"tandem/cmd/tandem/internal/settings"
	"tandem/fsm/alarms"
	"tandem/fsm/core"
	"tandem/node/client"
)

func (a *app) alarmCommand() *cobra.Command {
	return cli.Group("alarm", "Handle alarms, and set up alarm rules and notifications",
		a.alarmList(), a.alarmShow(), a.alarmHistory(),
		a.alarmSet("ack", alarms.AlarmAcknowledged, "Acknowledge an alarm, which stops reminders unless the alarm gets worse"),
		a.alarmSet("silence", alarms.AlarmSilenced, "Silence the notifications of an alarm for some time"),
		a.alarmSet("reopen", alarms.AlarmOpen, "Undo the acknowledgement or silence of an alarm"),
		a.alarmSet("close", alarms.AlarmClosed, "Close an external alarm, an alarm about a rollback, or an alarm whose cause is gone"),
		a.alarmRaise())
}

func (a *app) alarmList() *cobra.Command {
	cmd := &cobra.Command{Use: "list", Short: "List open alarms, the most severe first", Args: cobra.NoArgs}
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, _ []string) error {
		list, err := c.Alarms(ctx)
		if err != nil {
			return err
		}
		type A = client.Alarm
		return render.List(a.Printer(), list.Items, []render.Column[A]{
			cli.Col("ID", func(x A) any { return strings.TrimPrefix(fmt.Sprint(x.ID), "0") }), // pending alarms have no ID
			cli.Col("SEVERITY", func(x A) any { return x.Severity }),
			cli.Col("STATE", func(x A) any { return x.State }),
			cli.Col("SINCE", func(x A) any { return x.Since }),
			cli.Col("WHAT", func(x A) any { return x.Headline() }),
			cli.Col("BY", func(x A) any { return x.By }),
			cli.Col("NEXT", func(x A) any { return x.Next }),
		})
	})
	return cmd
}

// aboutAlarm builds the handler of a CLI command that takes an optional alarm number. The handler parses the number and
// passes it to the given function, or passes 0 if the user gave no number.
func (a *app) aboutAlarm(run func(context.Context, *client.Client, uint64) error) func(*cobra.Command, []string) error {
	return a.API(func(ctx context.Context, c *client.Client, args []string) error {
		if len(args) == 0 {
			return run(ctx, c, 0)
		}
		number, err := strconv.ParseUint(args[0], 10, 64)
		if err != nil {
			return cli.BadUsage("invalid alarm number %q: see tandem alarm list", args[0])
		}
		return run(ctx, c, number)
	})
}

func (a *app) alarmShow() *cobra.Command {
	cmd := &cobra.Command{Use: "show ID", Short: "Show an alarm and the individual problems (symptoms) that it groups", Args: cobra.ExactArgs(1)}
	cmd.RunE = a.aboutAlarm(func(ctx context.Context, c *client.Client, number uint64) error {
		found, err := c.Alarm(ctx, number)
		if err != nil {
			return err
		}
		p := a.Printer()
		if p.Format == render.Table {
			return a.Say("%s", alarmText(p, &found, len(found.Others)))
		}
		return render.Object(p, found, []render.Column[client.Alarm]{
			cli.Col("ID", func(x client.Alarm) any { return id(x.ID) }),
			cli.Col("STATE", func(x client.Alarm) any { return x.State }),
			cli.Col("WHAT", func(x client.Alarm) any { return x.Headline() }),
		})
	})
	return cmd
}

// alarmText describes an alarm: the problem, when it began, its impact and what to do. The last argument is the maximum
// number of secondary symptoms to list.
func alarmText(p render.Printer, a *client.Alarm, most int) string {
	var b strings.Builder
	paint := p.Warn
	if a.Severity == core.Critical.String() {
		paint = p.Bad
	}
	fmt.Fprintf(&b, "%s  %s   since %s\n", paint(fmt.Sprintf("%-8s", a.Severity)), a.Line(), p.Text(a.Since))
	line := func(label, text string) {
		if text != "" {
			fmt.Fprintf(&b, "          %-6s %s\n", label+":", text)
		}
	}
	for i, y := range a.Others {
		if i == most {
			line("also", fmt.Sprintf("%d more", len(a.Others)-i))
			break
		}
		line("also", y.Line())
	}
	line("means", a.Meaning)
	line("next", a.Next)
	if a.ID != 0 {
		state := fmt.Sprintf("%d, %s", a.ID, a.State)
		if a.By != "" {
			state += " by " + a.By
		}
		if !a.Until.IsZero() {
			state += " until " + p.Text(a.Until)
		}
		line("alarm", state)
	}
	line("note", a.Note)
	return b.String()
}

func (a *app) alarmHistory() *cobra.Command {
	cmd := &cobra.Command{Use: "history [ID]", Short: "List the state changes of alarms, newest first", Args: cobra.MaximumNArgs(1)}
	since := cmd.Flags().String("since", "", "start time: an RFC 3339 time, a date (2026-11-21) or an age (24h)")
	limit := cmd.Flags().Int("limit", 50, "maximum number of changes; 0 lists all")
	cmd.RunE = a.aboutAlarm(func(ctx context.Context, c *client.Client, number uint64) (err error) {
		q := client.AlarmQuery{Page: cli.Page(*limit), Alarm: number}
		if q.Since, err = a.moment(*since, time.Now()); err != nil {
			return cli.BadUsage("--since: %v", err)
		}
		items, err := cli.Collect(*limit, client.Each(ctx, q, c.AlarmEvents))
		if err != nil {
			return err
		}
		type E = client.AlarmEvent
		return cli.Listing(a.Session, items, *limit, []render.Column[E]{
			cli.Col("AT", func(e E) any { return e.At }),
			cli.Col("ALARM", func(e E) any { return id(e.Alarm.ID) }),
			cli.Col("CHANGE", func(e E) any { return e.Change }),
			cli.Col("SEVERITY", func(e E) any { return e.Alarm.Severity }),
			cli.Col("WHAT", func(e E) any { return e.Alarm.Line() }),
			cli.Col("BY", func(e E) any { return e.Alarm.By }),
			cli.Col("NOTE", func(e E) any { return e.Alarm.Note }),
		})
	})
	return cmd
}

func (a *app) alarmSet(verb string, state alarms.AlarmState, short string) *cobra.Command {
	cmd := &cobra.Command{Use: verb + " ID", Short: short, Args: cobra.ExactArgs(1)}
	to := client.AlarmUpdate{State: state.String()}
	cmd.Flags().StringVar(&to.Note, "note", "", "note for colleagues, stored in the alarm's history")
	if state == alarms.AlarmSilenced {
		cmd.Flags().DurationVar((*time.Duration)(&to.For), "for", time.Hour, "how long to silence the alarm; at most 31 days")
	}
	cmd.RunE = a.aboutAlarm(func(ctx context.Context, c *client.Client, number uint64) error {
		before, _ := c.Alarm(ctx, number) // the next request reports any error
		now, receipt, err := c.SetAlarm(ctx, number, to)
		if err != nil {
			return err
		}
		done := cli.Change{What: fmt.Sprintf("alarm %d is %s", number, now.State), Index: receipt.Index, Object: now}
		if before.State == alarms.AlarmOpen.String() && (state == alarms.AlarmAcknowledged || state == alarms.AlarmSilenced) {
			if done.Undo = fmt.Sprint("tandem alarm reopen ", number); before.Note != "" {
				done.Undo += " --note=" + settings.Quote(before.Note)
			}
		}
		return a.Changed(done)
	})
	return cmd
}

func (a *app) alarmRaise() *cobra.Command {
	cmd := &cobra.Command{
		Use: "raise SUBJECT TEXT", Short: "Raise an alarm on behalf of an external system; the alarm stays open until you close it", Args: cobra.ExactArgs(2),
		Example: "  tandem alarm raise ups-1 'runs on battery' --severity critical",
	}
	var x client.ExternalAlarm
	cmd.Flags().StringVar(&x.Severity, "severity", "major", "critical, major, minor or warning")
	cmd.Flags().StringVar(&x.Next, "next", "", "what the operator should do about the alarm")
	cmd.RunE = a.API(func(ctx context.Context, c *client.Client, args []string) error {
		x.Subject, x.Text = args[0], args[1]
		before, unread := c.Alarms(ctx)
		made, receipt, err := c.RaiseAlarm(ctx, x)
		if err != nil {
			return err
		}
		done := cli.Change{What: fmt.Sprintf("alarm %d is %s", made.ID, made.State), Index: receipt.Index, Object: made}
		if unread == nil && !slices.ContainsFunc(before.Items, func(old client.Alarm) bool { return old.ID == made.ID }) {
			done.Undo = fmt.Sprint("tandem alarm close ", made.ID)
		}
		return a.Changed(done)
	})
	return cmd
}
