package main

import (
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/settings"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/node/client"
)

// namer lists the names of one kind of object for shell completion, each with a short description.
type namer func(context.Context, *client.Client) ([]cobra.Completion, error)

// completionTimeout is the timeout for shell completion. It is short, because the user is waiting to type.
const completionTimeout = 2 * time.Second

// completeNames sets up shell completion of the names of objects in the cluster. For a command's first argument, the
// command's group decides which kind of object is suggested. For a flag, the flag's name decides.
func (a *app) completeNames(root *cobra.Command) {
	gateways := namesOf(core.SubjectMapping, core.SubjectRouting)
	first := map[string]namer{
		"gateway": gateways, "rate": namesOf(core.SubjectRateTable), "node": nodeNames, "account payment": nil,
		"param": parameterNames, "user token": nil, "user audit": nil, "calls sound": nil, "calls prompt": nil, "rate currency": nil,
	}
	flags := map[string]namer{
		"account": namesOf(core.SubjectAccount), "gateway": gateways, "mapping-gateway": gateways,
		"node": nodeNames,
	}
	for _, e := range fsm.Entities() {
		if command, role := e.Command(); role == "" {
			first[command] = namesOf(e.Kind)
		}
	}
	var look func(*cobra.Command, namer)
	look = func(c *cobra.Command, names namer) {
		if known, ok := first[strings.TrimPrefix(c.CommandPath(), "tandem ")]; ok {
			names = known
		}
		takes := strings.Contains(c.Use, " ") && !strings.HasPrefix(c.Name(), "create")
		if takes && names != nil && c.ValidArgsFunction == nil && !c.HasSubCommands() {
			c.ValidArgsFunction = func(_ *cobra.Command, args []string, begun string) ([]cobra.Completion, cobra.ShellCompDirective) {
				if len(args) > 0 {
					return nil, cobra.ShellCompDirectiveDefault // the argument is a file or an amount
				}
				return a.suggest(names, begun)
			}
		}
		c.LocalNonPersistentFlags().VisitAll(func(f *pflag.Flag) {
			of := flags[f.Name]
			if setting, ok := f.Value.(*settings.Flag); ok && setting.Field.Ref != "" {
				of = namesOf(fsm.EntityNamed(setting.Field.Ref).Kind)
			}
			if of != nil && f.Value.Type() != "bool" {
				// The error is ignored. Registration fails only for an unknown flag or a flag that already has a
				// completion function, and neither occurs here.
				_ = c.RegisterFlagCompletionFunc(f.Name, func(_ *cobra.Command, _ []string, begun string) ([]cobra.Completion, cobra.ShellCompDirective) {
					return a.suggest(of, begun)
				})
			}
		})
		for _, below := range c.Commands() {
			look(below, names)
		}
	}
	look(root, nil)
}

// suggest fetches shell completions from the cluster. On an error it suggests nothing and prints nothing, because a
// message would appear in the middle of the user's command line.
func (a *app) suggest(names namer, begun string) ([]cobra.Completion, cobra.ShellCompDirective) {
	if a.Flags.Complete(a.Env) != nil {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	c, err := a.Client()
	if err != nil {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	ctx, cancel := context.WithTimeout(context.Background(), completionTimeout)
	defer cancel()
	all, err := names(ctx, c)
	if err != nil {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	var out []cobra.Completion
	for _, name := range all {
		if strings.HasPrefix(name, begun) {
			out = append(out, name)
		}
	}
	return out, cobra.ShellCompDirectiveNoFileComp
}

// mostSuggested is the maximum number of shell completions that are fetched.
const mostSuggested = 500

func described[T any](l client.List[T], err error, name func(T) (id, what string)) ([]cobra.Completion, error) {
	out := make([]cobra.Completion, 0, len(l.Items))
	for _, item := range l.Items {
		out = append(out, cobra.CompletionWithDesc(name(item)))
	}
	return out, err
}

// namesOf returns a shell completion function for the IDs of objects of the given kinds. It shows the value of each
// object's first setting next to the ID.
func namesOf(kinds ...core.SubjectKind) namer {
	return func(ctx context.Context, c *client.Client) (all []cobra.Completion, _ error) {
		for _, k := range kinds {
			l, err := settings.Of(c, fsm.EntityOf(k)).List(ctx, client.ObjectQuery{Page: cli.Page(mostSuggested)})
			names, err := described(l, err, func(o settings.Object) (string, string) { return o.ID, o.Settings[0].String() })
			if err != nil {
				return nil, err
			}
			all = append(all, names...)
		}
		return all, nil
	}
}

func nodeNames(ctx context.Context, c *client.Client) ([]cobra.Completion, error) {
	l, err := c.Cluster().Nodes(ctx)
	return described(l, err, func(n client.Node) (string, string) { return n.Node, "" })
}

func parameterNames(ctx context.Context, c *client.Client) ([]cobra.Completion, error) {
	l, err := c.Parameters(ctx)
	return described(l, err, func(p client.Parameter) (string, string) { return p.Name, "" })
}
