package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"tandem/billing"
	"tandem/cmd/tandem/cli"
	"tandem/cmd/tandem/render"
	"tandem/cmd/tandem/settings"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/schema"
	"tandem/node/client"
)

// noun makes the commands that every entity has, from its description. One noun may stand
// for several entities, which --role tells apart.
type noun struct {
	*app
	entities []*core.Entity
	// shorthands adds flags for parts of settings, and returns what turns them into the flags
	// of whole settings. It may be nil.
	shorthands func(*cobra.Command) func(*target) error
}

func (a *app) noun(kinds ...core.SubjectKind) noun {
	n := noun{app: a}
	for _, k := range kinds {
		n.entities = append(n.entities, fsm.EntityOf(k))
	}
	return n
}

// entityCommand is the command of an entity, with those that it has besides the usual ones.
func (a *app) entityCommand(kind core.SubjectKind, more ...*cobra.Command) *cobra.Command {
	n := a.noun(kind)
	return cli.Group(n.name(), fsm.EntityOf(kind).Help, append([]*cobra.Command{n.list(), n.show(nil), n.create(), n.set(), n.remove()}, more...)...)
}

func (n noun) name() string {
	name, _ := client.CommandOf(n.entities[0])
	return name
}

// target is the object that a command is about.
type target struct {
	*core.Entity
	id      string
	old     client.Object
	missing error              // why it is not there; nil: it is
	on      []client.Condition // of a change
}

func (t target) String() string { return fmt.Sprintf("%s %q", t.Name(), t.id) }

// command returns another command about the object.
func (t target) command(verb, flags string) string {
	name, role := client.CommandOf(t.Entity)
	return strings.TrimSpace(fmt.Sprintf("tandem %s %s %s%s %s", name, verb, settings.Quote(t.id), role, flags))
}

// verb makes a command about one object; short has a %s for the noun.
func (n noun) verb(use, short string, run func(context.Context, *client.Client, *pflag.FlagSet, target) error) *cobra.Command {
	cmd := &cobra.Command{
		Use: use + " " + strings.ToUpper(n.entities[0].Key), Args: cobra.ExactArgs(1),
		Short: fmt.Sprintf(short, strings.ReplaceAll(n.name(), "-", " ")),
	}
	role := new(string)
	if len(n.entities) > 1 {
		role = cmd.Flags().String("role", "", "mapping (ingress) or routing (egress); needed to create one, or when both have this name")
	}
	cmd.RunE = n.API(func(ctx context.Context, c *client.Client, args []string) error {
		if err := checkRole(*role, len(n.entities) == 1 || use != "create"); err != nil {
			return err
		}
		t, err := n.find(ctx, c, *role, args[0])
		if err != nil {
			return err
		}
		return run(ctx, c, cmd.Flags(), t)
	})
	return cmd
}

// find looks an object up among the entities of a role, or among all.
func (n noun) find(ctx context.Context, c *client.Client, role, id string) (t target, _ error) {
	for _, e := range n.entities {
		if !strings.HasPrefix(e.Name(), role) {
			continue
		}
		old, missing := c.Object(ctx, e, id)
		switch _, err := cli.NotFound(missing, true); {
		case err != nil:
			return t, err
		case t.Entity == nil || t.missing != nil:
			t = target{Entity: e, id: id, old: old, missing: missing}
		case missing == nil:
			return t, cli.BadUsage("%q is a %s and a %s: which one? --role mapping or --role routing", id, t.Name(), e.Name())
		}
	}
	if t.missing != nil && len(n.entities) > 1 && role == "" {
		t.missing = &cli.Failure{Code: cli.ExitFailed, What: fmt.Sprintf("%s %q is not there", n.name(), id), Next: "tandem " + n.name() + " list"}
	}
	return t, nil
}

// objectColumn is a column of any entity.
type objectColumn = render.Column[client.Object]

// settingColumns returns a column for the name of an object, and one for each setting that keep accepts.
func settingColumns(e *core.Entity, keep func(*schema.Field) bool) []objectColumn {
	out := []objectColumn{cli.Col(strings.ToUpper(e.Key), func(o client.Object) any { return o.ID })}
	for _, f := range e.Fields().Where(func(f *schema.Field) bool { return !f.Secret && keep(f) }) {
		out = append(out, cli.Col(strings.ToUpper(strings.ReplaceAll(f.Name, "_", " ")), func(o client.Object) any { return cell(o.Settings.Named(f.Name)) }))
	}
	return out
}

// cell returns a setting as a value that package render knows.
func cell(f *schema.Field) any {
	if !f.IsSet() {
		return nil
	}
	switch v := f.Value().(type) {
	case bool, uint32, int32, billing.Amount, billing.Price:
		return v
	case time.Duration:
		return client.Seconds(v)
	case core.Time:
		return client.Time{Time: v.Std()}
	}
	return f.String()
}

func (n noun) list() *cobra.Command {
	e := n.entities[0]
	cmd := &cobra.Command{Use: "list", Short: "List " + e.Name() + "s", Args: cobra.NoArgs}
	cmd.RunE = n.API(func(ctx context.Context, c *client.Client, _ []string) error {
		items, err := cli.Collect(0, client.Each(ctx, client.ObjectQuery{Page: cli.Page(0)}, c.Objects(e)))
		if err != nil {
			return err
		}
		return render.List(n.Printer(), items, settingColumns(e, func(f *schema.Field) bool { return f.Common && !f.Bulky }))
	})
	return cmd
}

// show prints an object by print, or else its settings.
func (n noun) show(print func(target) error) *cobra.Command {
	return n.verb("show", "Show one %s", func(_ context.Context, _ *client.Client, _ *pflag.FlagSet, t target) (err error) {
		switch {
		case t.missing != nil:
			return t.missing
		case print != nil:
			return print(t)
		}
		_, err = showObject[struct{}](n.app, t, nil)
		return err
	})
}

// showObject prints all settings of an object and then what the state counts, for which
// it reads the object as a T.
func showObject[T any](a *app, t target, status []render.Column[T]) (typed T, _ error) {
	if err := json.Unmarshal(t.old.JSON, &typed); err != nil {
		return typed, err
	}
	columns := settingColumns(t.Entity, func(*schema.Field) bool { return true })
	for _, c := range status {
		if !slices.ContainsFunc(columns, func(o objectColumn) bool { return o.Head == c.Head }) {
			columns = append(columns, cli.Col(c.Head, func(client.Object) any { return c.Value(typed) }))
		}
	}
	return typed, render.Object(a.Printer(), t.old, columns)
}

func (n noun) create() *cobra.Command {
	return n.editing("create", "Create one %s", func(t target) error {
		if t.missing == nil {
			return cli.Exists(t.Name(), t.id, t.command("set", ""))
		}
		return nil
	})
}

func (n noun) set() *cobra.Command {
	return n.editing("set", "Change settings of one %s; what is not given stays", func(t target) error { return t.missing })
}

// editing makes a command that has the settings as flags, and saves them if allow agrees.
func (n noun) editing(use, short string, allow func(target) error) *cobra.Command {
	expand := func(*target) error { return nil }
	cmd := n.verb(use, short, func(ctx context.Context, c *client.Client, flags *pflag.FlagSet, t target) error {
		if err := expand(&t); err != nil {
			return err
		}
		named, secrets, err := settings.Given(flags, t.Entity)
		if err != nil {
			return cli.Usage(err)
		}
		if err := allow(t); err != nil {
			return err
		}
		return n.save(ctx, c, t, named, secrets)
	})
	settings.Bind(cmd.Flags(), n.entities...)
	if n.shorthands != nil {
		expand = n.shorthands(cmd)
	}
	return cmd
}

// save creates an object with some settings, or changes these and no others.
func (a *app) save(ctx context.Context, c *client.Client, t target, named schema.Fields, secrets map[string]string) error {
	if t.missing == nil && len(named.Unlike(t.old.Settings))+len(secrets) == 0 {
		return a.Unchanged("%s", t)
	}
	patch := client.Patch(named.Patch())
	fresh, err := a.addSecrets(patch, secrets)
	if err != nil {
		return err
	}
	write := patchObject
	if t.missing != nil {
		write = createObject
	}
	made, done, err := write(ctx, c, t, patch)
	if err != nil {
		return err
	}
	// Others may have changed other settings meanwhile, which is not ours to undo.
	done.Changes = slices.DeleteFunc(done.Changes, func(c settings.Change) bool { return named.Named(c.Name) == nil })
	if len(done.Changes) > 0 {
		done.Undo = t.command("set", settings.Undo(done.Changes))
	}
	for name, secret := range fresh { // also for --quiet: nobody sees it again
		made.JSON = fmt.Appendf(nil, "{%q:%q,%s", name, secret, made.JSON[1:])
		if a.Flags.Quiet || a.Flags.Format == render.Table {
			fmt.Fprintf(a.Out, "%s: %s\n", name, secret)
		}
	}
	done.Index, done.Object = made.Index, made
	return a.Changed(done)
}

// createObject takes the first of a required choice that is not given, and asks for other
// required settings.
func createObject(ctx context.Context, c *client.Client, t target, patch client.Patch) (made client.Object, _ cli.Change, err error) {
	for _, f := range t.Fields().Where(func(f *schema.Field) bool { return f.Required && patch[f.Name] == nil }) {
		if f.Values == nil {
			return made, cli.Change{}, cli.BadUsage("--%s is required: %s", f.Flag(), f.Help)
		}
		patch[f.Name] = f.Values[0]
	}
	if made, err = c.CreateObject(ctx, t.Entity, t.id, patch); err != nil {
		err = fmt.Errorf("%s not written: %w", t, err)
	}
	return made, cli.Change{What: t.String() + " created", Undo: t.command("rm", "--yes")}, err
}

func patchObject(ctx context.Context, c *client.Client, t target, patch client.Patch) (made client.Object, _ cli.Change, err error) {
	if made, err = c.PatchObject(ctx, t.Entity, t.id, patch, t.on...); err != nil {
		err = fmt.Errorf("%s not written: %w", t, err)
	}
	return made, cli.Change{What: t.String() + " changed", Changes: settings.Diff(t.old.Settings, made.Settings)}, err
}

// addSecrets puts passwords into a patch, and returns those that it has made up.
func (a *app) addSecrets(patch client.Patch, secrets map[string]string) (fresh map[string]string, err error) {
	fresh = map[string]string{}
	for name, text := range secrets {
		switch text {
		case "-": // where no list of processes shows it
			if text, err = readPassword(a.In); err != nil {
				return nil, err
			}
		case "new":
			text = client.NewPassword()
			fresh[name] = text
		}
		patch[name] = text
	}
	return fresh, nil
}

// readPassword takes the first line of a stream.
func readPassword(in io.Reader) (string, error) {
	line, err := bufio.NewReader(in).ReadString('\n')
	if err != nil && !errors.Is(err, io.EOF) {
		return "", fmt.Errorf("read password: %w", err)
	}
	if line = strings.TrimRight(line, "\r\n"); line == "" {
		return "", cli.BadUsage("--password -: standard input is empty")
	}
	return line, nil
}

func (n noun) remove() *cobra.Command {
	return n.verb("rm", "Remove one %s that is not in use", func(ctx context.Context, c *client.Client, _ *pflag.FlagSet, t target) error {
		if t.missing != nil {
			return t.missing
		}
		if !n.Flags.Yes {
			return cli.Refused("remove "+t.String(), "its settings are gone then; live calls go on, CDRs and transfers stay")
		}
		done, err := c.DeleteObject(ctx, t.Entity, t.id)
		if err != nil {
			return fmt.Errorf("%s not removed: %w", t, err)
		}
		undo := settings.Undo(settings.Diff(t.old.Settings, t.Fields()))
		if shown, _ := schema.Decode(t.old.JSON); shown["has_password"] == true {
			undo += " --password -"
		}
		return n.Changed(cli.Change{What: t.String() + " removed", Index: done.Index, Undo: t.command("create", undo), Object: done})
	})
}
