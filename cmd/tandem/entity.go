package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"tandem/billing"
	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/help"
	"tandem/cmd/tandem/internal/objects"
	"tandem/cmd/tandem/internal/render"
	"tandem/cmd/tandem/internal/settings"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/schema"
	"tandem/node/client"
)

// noun builds the standard commands of an entity (list, show, create, set, rm) from the entity's description. One noun
// may cover several entities, in which case --role selects the entity.
type noun struct {
	*app
	entities []*core.Entity
	// shorthands adds flags that each set one part of a compound setting. It returns a function that combines these
	// parts and sets the flag for the whole setting. The field may be nil.
	shorthands func(*cobra.Command) func(*target) error
}

func (a *app) noun(kinds ...core.SubjectKind) noun {
	n := noun{app: a}
	for _, k := range kinds {
		n.entities = append(n.entities, fsm.EntityOf(k))
	}
	return n
}

// entityCommand returns the command of an entity, with the standard subcommands and the given additional ones.
func (a *app) entityCommand(kind core.SubjectKind, more ...*cobra.Command) *cobra.Command {
	n := a.noun(kind)
	return n.group(append([]*cobra.Command{n.list(), n.show(nil), n.create(), n.set(), n.remove()}, more...)...)
}

// name returns the last word of the noun's command, such as "rule" for "tandem fraud rule".
func (n noun) name() string {
	path, _ := n.entities[0].Command()
	return path[strings.LastIndex(path, " ")+1:]
}

// group returns the parent command for a kind of object, such as "tandem account", with the given subcommands.
func (n noun) group(below ...*cobra.Command) *cobra.Command {
	return help.Group(n.name(), n.entities[0], below...)
}

// title returns the name of the object type as it is written in a sentence, such as "fraud rule".
func (n noun) title() string {
	if len(n.entities) > 1 {
		return n.name()
	}
	return n.entities[0].Name()
}

// target is the object on which a command acts.
type target struct {
	*core.Entity
	id      string
	old     settings.Object
	missing error              // why the object was not found, or nil if it exists
	on      []client.Condition // preconditions for changing the object
}

func (t target) String() string { return fmt.Sprintf("%s %q", t.Name(), t.id) }

// command returns a command line that applies the given verb and flags to the object.
func (t target) command(verb, flags string) string {
	name, role := t.Entity.Command()
	return strings.TrimSpace(fmt.Sprintf("tandem %s %s %s%s %s", name, verb, settings.Quote(t.id), role, flags))
}

// verb returns a subcommand that acts on one object. The parameter "short" is its one-line help text, in which %s is
// replaced by the kind of object, such as "a gateway".
func (n noun) verb(use, short string, run func(context.Context, *client.Client, *pflag.FlagSet, target) error) *cobra.Command {
	cmd := &cobra.Command{
		Use: use + " " + strings.ToUpper(n.entities[0].Key), Args: cobra.ExactArgs(1),
		Short: fmt.Sprintf(short, help.Article(n.title())),
	}
	role := new(string)
	if len(n.entities) > 1 {
		role = cmd.Flags().String("role", "", "mapping (inbound trunk) or routing (outbound trunk); required for create, and if both roles use this name")
	}
	p := n.previewOf(n.entities[0].Kind)
	if use == "show" || use == "rm" && n.entities[0].Kind == core.SubjectFraudRule {
		p = nil
	}
	cmd.RunE = n.previewed(cmd, p, func(ctx context.Context, c *client.Client, args []string) error {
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

// find looks up an object by ID. A CLI noun such as "gateway" can cover several entity types. If role is not empty,
// find searches only the types whose name begins with role.
func (n noun) find(ctx context.Context, c *client.Client, role, id string) (t target, _ error) {
	for _, e := range n.entities {
		if !strings.HasPrefix(e.Name(), role) {
			continue
		}
		id, err := e.ReadID(id)
		if err != nil {
			return t, err
		}
		old, missing := settings.Of(c, e).Get(ctx, id)
		switch _, err := cli.NotFound(missing, true); {
		case t.Entity != nil && forbidden(err): // a reseller may read mapping gateways, but not routing gateways
		case err != nil:
			return t, err
		case t.Entity == nil || t.missing != nil:
			t = target{Entity: e, id: id, old: old, missing: missing}
		case missing == nil:
			return t, cli.BadUsage("%q is both a %s and a %s: add --role mapping or --role routing", id, t.Name(), e.Name())
		}
	}
	if t.missing != nil && len(n.entities) > 1 && role == "" {
		t.missing = &cli.Failure{Code: cli.ExitFailed, What: fmt.Sprintf("%s %q not found", n.name(), id), Next: "tandem " + n.name() + " list"}
	}
	return t, nil
}

// forbidden reports whether the API has rejected a request because of the user's role.
func forbidden(err error) bool {
	p, ok := errors.AsType[*client.Problem](err)
	return ok && p.Code == client.CodeForbidden
}

// objectColumn is a table column for an object of any entity.
type objectColumn = render.Column[settings.Object]

// settingColumns returns a column for the name of an object, and one for each setting that satisfies the given
// predicate.
func settingColumns(e *core.Entity, keep func(*schema.Field) bool) []objectColumn {
	out := []objectColumn{cli.Col(strings.ToUpper(e.Key), func(o settings.Object) any { return o.ID })}
	for _, f := range e.Fields().Where(func(f *schema.Field) bool { return !f.Secret && keep(f) }) {
		out = append(out, cli.Col(strings.ToUpper(strings.ReplaceAll(f.Name, "_", " ")), func(o settings.Object) any { return cell(o.Settings.Named(f.Name)) }))
	}
	return out
}

// cell converts a setting to a value that package render can print.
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
	cmd := &cobra.Command{Use: "list", Short: "List " + core.Plural(e.Name()), Args: cobra.NoArgs}
	query := cli.ListFlags(cmd)
	cmd.RunE = n.API(func(ctx context.Context, c *client.Client, _ []string) error {
		items, err := cli.Collect(0, client.Each(ctx, *query, settings.Of(c, e).List))
		if err != nil {
			return err
		}
		return render.List(n.Printer(), items, settingColumns(e, func(f *schema.Field) bool { return f.Level == schema.Basic && !f.Bulky }))
	})
	return cmd
}

// show returns the "show" command. The command prints an object with the given function. If that function is nil, it
// prints the object's settings.
func (n noun) show(print func(target) error) *cobra.Command {
	return n.verb("show", "Show %s", func(ctx context.Context, c *client.Client, _ *pflag.FlagSet, t target) (err error) {
		switch {
		case t.missing != nil:
			return t.missing
		case print != nil:
			err = print(t)
		default:
			_, err = showObject[struct{}](n.app, t, nil)
		}
		if err != nil {
			return err
		}
		r := n.readinessOf(ctx, c, t)
		return n.Say("%s%s", usersLine(r), cli.GapLines(r.Gaps))
	})
}

// showObject prints all settings of an object, followed by its status. The status columns read their values from the
// object's JSON, decoded into the type T.
func showObject[T any](a *app, t target, status []render.Column[T]) (typed T, _ error) {
	if err := json.Unmarshal(t.old.JSON, &typed); err != nil {
		return typed, err
	}
	columns := settingColumns(t.Entity, func(*schema.Field) bool { return true })
	for _, c := range status {
		if !slices.ContainsFunc(columns, func(o objectColumn) bool { return o.Head == c.Head }) {
			columns = append(columns, cli.Col(c.Head, func(settings.Object) any { return c.Value(typed) }))
		}
	}
	return typed, render.Object(a.Printer(), t.old, columns)
}

func (n noun) create() *cobra.Command {
	cmd := n.editing("create", "Create %s", func(t target) error {
		if t.missing == nil {
			return cli.Exists(t.Name(), t.id, t.command("set", ""))
		}
		return nil
	})
	path, _ := n.entities[0].Command()
	cmd.Example = help.CreateExamples(path, n.entities)
	return cmd
}

func (n noun) set() *cobra.Command {
	return n.editing("set", "Change the settings of %s", func(t target) error { return t.missing })
}

// editing returns a command that has a flag for each setting and saves the given settings. The command first calls the
// function allow, and saves nothing if that function returns an error.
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
	help.Shorten(cmd, n.entities)
	return cmd
}

// save creates an object with the given settings, or changes only those settings of an existing object.
func (a *app) save(ctx context.Context, c *client.Client, t target, named schema.Fields, secrets map[string]string) error {
	if t.missing == nil && len(named.Unlike(t.old.Settings))+len(secrets) == 0 {
		return a.Unchanged("%s", t)
	}
	patch := client.Patch(named.Patch())
	fresh, err := a.addSecrets(patch, secrets, t.Fields())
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
	// Another user may have changed other settings meanwhile. The undo command must not revert those changes.
	done.Changes = slices.DeleteFunc(done.Changes, func(c settings.Change) bool { return named.Named(c.Name) == nil })
	switch {
	case t.charges(done.Changes):
		done.Undo = ""
	case len(done.Changes) > 0 && len(secrets) == 0: // the old secret cannot be read back
		done.Undo = t.command("set", settings.Undo(done.Changes))
	}
	for name, secret := range fresh { // printed even with --quiet, as it is shown only once
		made.JSON = fmt.Appendf(nil, "{%q:%q,%s", name, secret, made.JSON[1:])
		if a.Flags.Quiet || a.Flags.Format == render.Table {
			fmt.Fprintf(a.Out, "%s: %s\n", name, secret)
		}
	}
	done.Index, done.Object = made.Index, made
	if err := a.Changed(done); err != nil {
		return err
	}
	return a.Say("%s", cli.GapLines(a.readinessOf(ctx, c, t).Gaps))
}

// charges reports whether the creation of an object, or the given changes of an existing object, may have booked a fee. No
// undo would refund it.
func (t target) charges(changes []settings.Change) bool {
	rented := t.Kind == core.SubjectSubscription || t.Kind == core.SubjectDID
	return rented && (t.missing != nil || slices.ContainsFunc(changes, func(c settings.Change) bool { return c.Name == "account" || c.Name == "package" }))
}

// createObject creates an object. A missing required setting defaults to its first choice. If the setting has no list
// of choices, createObject returns a usage error.
func createObject(ctx context.Context, c *client.Client, t target, patch client.Patch) (made settings.Object, _ cli.Change, err error) {
	for _, f := range t.Fields().Where(func(f *schema.Field) bool { return f.Required && patch[f.Name] == nil }) {
		if f.Values == nil {
			return made, cli.Change{}, cli.BadUsage("--%s is required: %s", f.Flag(), f.Help)
		}
		patch[f.Name] = f.Values[0]
	}
	if made, err = settings.Of(c, t.Entity).Create(ctx, t.id, patch); err != nil {
		err = fmt.Errorf("%s not saved: %w", t, err)
	}
	return made, cli.Change{What: t.String() + " created", Undo: t.command("rm", "--yes")}, err
}

func patchObject(ctx context.Context, c *client.Client, t target, patch client.Patch) (made settings.Object, _ cli.Change, err error) {
	if made, err = settings.Of(c, t.Entity).Patch(ctx, t.id, patch, t.on...); err != nil {
		err = fmt.Errorf("%s not saved: %w", t, err)
	}
	return made, cli.Change{What: t.String() + " changed", Changes: settings.Diff(t.old.Settings, made.Settings)}, err
}

// addSecrets adds passwords to a patch, and returns the passwords that it has generated. If several passwords come
// from standard input, it reads one line for each, in the alphabetical order of their names.
func (a *app) addSecrets(patch client.Patch, secrets map[string]string, fields schema.Fields) (fresh map[string]string, err error) {
	fresh = map[string]string{}
	in := bufio.NewReader(a.In)
	for _, name := range slices.Sorted(maps.Keys(secrets)) {
		text := secrets[name]
		switch isKey := fields.Named(name).Format == "pem"; {
		case isKey && text == "-":
			all, err := io.ReadAll(in)
			if err != nil {
				return nil, fmt.Errorf("read private key: %w", err)
			}
			text = string(all)
		case text == "-": // read from standard input, which process listings do not show
			if text, err = readPassword(in); err != nil {
				return nil, err
			}
		case text == "new" && !isKey:
			text = client.NewPassword()
			fresh[name] = text
		default:
			if text, err = objects.Secret(text, a.Env); err != nil {
				return nil, cli.BadUsage("--%s: %v", fields.Named(name).Flag(), err)
			}
		}
		patch[name] = text
	}
	return fresh, nil
}

// readPassword reads a password from the first line of a stream.
func readPassword(in io.Reader) (string, error) {
	line, err := bufio.NewReader(in).ReadString('\n')
	if err != nil && !errors.Is(err, io.EOF) {
		return "", fmt.Errorf("read password: %w", err)
	}
	if line = strings.TrimRight(line, "\r\n"); line == "" {
		return "", cli.BadUsage("standard input has no line for the password or secret")
	}
	return line, nil
}

func (n noun) remove() *cobra.Command {
	return n.verb("rm", "Remove %s that is not in use", func(ctx context.Context, c *client.Client, flags *pflag.FlagSet, t target) error {
		if t.missing != nil {
			return t.missing
		}
		if !n.Flags.Yes && !isDryRun(flags) {
			r := n.readinessOf(ctx, c, t)
			effects := append(r.DeleteWarnings, "its settings will be deleted; live calls continue, and CDRs and ledger entries are kept")
			return cli.Refused("remove "+t.String(), usersLine(r)+strings.Join(effects, "\n"))
		}
		done, err := c.DeleteObject(ctx, t.Entity.Path, t.id)
		if err != nil {
			return fmt.Errorf("%s not removed: %w", t, err)
		}
		change := cli.Change{What: t.String() + " removed", Index: done.Index, Object: done}
		if t.onlySettings() {
			change.Undo = t.command("create", settings.Undo(settings.Diff(t.old.Settings, t.Fields())))
		}
		return n.Changed(change)
	})
}

// onlySettings reports whether an object consists only of the settings that can be read, so that they would restore it.
func (t target) onlySettings() bool {
	shown := t.old.Members
	secrets := t.Fields().Where(func(f *schema.Field) bool { return f.Secret && (f.Name != "password" || shown["has_password"] == true) })
	return len(secrets) == 0 && shown["has_totp"] != true && !t.Kind.HasContents() && t.Kind != core.SubjectDID && t.Kind != core.SubjectCardBatch
}
