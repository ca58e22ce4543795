package main

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/pelletier/go-toml/v2"
	"github.com/spf13/cobra"

	"tandem/cmd/tandem/render"
)

// place is a cluster that the command line knows by a name: what --addr, --token and
// --ca would say.
type place struct {
	Addrs []string `toml:"addr" json:"addr"`
	Token string   `toml:"token" json:"-"`
	CA    string   `toml:"ca,omitempty" json:"ca,omitempty"`
}

// places is the file of saved contexts. It holds tokens: only its owner can read it.
type places struct {
	Current  string           `toml:"current"`
	Contexts map[string]place `toml:"context"`
}

var errNoHome = errors.New("neither XDG_CONFIG_HOME nor HOME names a directory for saved contexts")

// contextFile is where the contexts of this user are.
func contextFile(env func(string) string) (string, error) {
	dir := env("XDG_CONFIG_HOME")
	if home := env("HOME"); dir == "" && home != "" {
		dir = filepath.Join(home, ".config")
	}
	if !filepath.IsAbs(dir) {
		return "", errNoHome
	}
	return filepath.Join(dir, "tandem", "contexts.toml"), nil
}

func loadPlaces(env func(string) string) (p places, file string, err error) {
	p.Contexts = map[string]place{}
	if file, err = contextFile(env); err != nil {
		return p, "", err
	}
	text, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return p, file, nil
	}
	if err == nil {
		if err = toml.NewDecoder(bytes.NewReader(text)).DisallowUnknownFields().Decode(&p); err != nil {
			err = fmt.Errorf("%s: %w", file, err)
		}
	}
	return p, file, err
}

// save replaces the file whole, so that a crash leaves the old one or the new one.
func (p *places) save(file string) error {
	text, err := toml.Marshal(p)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		return err
	}
	fresh, err := os.CreateTemp(filepath.Dir(file), ".contexts") // mode 0600
	if err != nil {
		return err
	}
	_, err = fresh.Write(text)
	if err = errors.Join(err, fresh.Close()); err == nil {
		err = os.Rename(fresh.Name(), file)
	}
	if err != nil {
		return errors.Join(err, os.Remove(fresh.Name()))
	}
	return nil
}

// fromContext completes the flags that neither the command line nor the environment
// gave. A context that was asked for by name has to be there.
func (g *globals) fromContext(env func(string) string) error {
	given := func(name string) bool { return g.set.Changed(name) }
	if g.context == "" && (given("addr") || given("token")) {
		return nil // an explicit cluster overrides the saved one, whose token must not be sent elsewhere
	}
	p, _, err := loadPlaces(env)
	if errors.Is(err, errNoHome) && g.context == "" {
		return nil // a service, or a bare container
	}
	if err != nil {
		return err
	}
	name := cmp.Or(g.context, p.Current)
	at, ok := p.Contexts[name]
	switch {
	case name == "":
		return nil
	case !ok:
		return &failure{
			Code: exitUsage, What: fmt.Sprintf("there is no context %q", name),
			Why: "saved are: " + listed(slices.Sorted(maps.Keys(p.Contexts))), Next: "tandem context save " + name,
		}
	}
	if !given("addr") && len(at.Addrs) > 0 {
		g.addrs = at.Addrs
	}
	if !given("token") {
		g.token = at.Token
	}
	if !given("ca") {
		g.ca = at.CA
	}
	return nil
}

func listed(names []string) string {
	if len(names) == 0 {
		return "none"
	}
	return fmt.Sprint(names)
}

func (a *app) contextCommand() *cobra.Command {
	list := &cobra.Command{Use: "list", Short: "List the saved contexts", Args: cobra.NoArgs}
	list.RunE = func(*cobra.Command, []string) error {
		p, _, err := loadPlaces(a.env)
		if err != nil {
			return err
		}
		return render.List(a.printer(), slices.Sorted(maps.Keys(p.Contexts)), []render.Column[string]{
			col("NAME", func(n string) any { return n }),
			col("CURRENT", func(n string) any { return n == p.Current }),
			col("ADDR", func(n string) any { return p.Contexts[n].Addrs }),
			col("CA", func(n string) any { return p.Contexts[n].CA }),
		})
	}
	save := &cobra.Command{
		Use: "save NAME", Short: "Save the present --addr, --token and --ca under a name, and use them", Args: cobra.ExactArgs(1),
		Example: "  tandem context save prod --addr 10.0.0.11:8443,10.0.0.12:8443 --token $TANDEM_TOKEN --ca ./cluster/cluster/pki/ca.pem",
	}
	save.RunE = a.changePlaces(func(p *places, name string) error {
		if a.flags.token == "" {
			return badUsage("a context needs a token: --token, or TANDEM_TOKEN")
		}
		at := place{Addrs: a.flags.addrs, Token: a.flags.token, CA: a.flags.ca}
		if at.CA != "" { // it is used from other directories
			abs, err := filepath.Abs(at.CA)
			if err != nil {
				return err
			}
			at.CA = abs
		}
		p.Contexts[name], p.Current = at, name
		return nil
	})
	use := &cobra.Command{Use: "use NAME", Short: "Use a saved context from now on", Args: cobra.ExactArgs(1)}
	use.RunE = a.changePlaces(func(p *places, name string) error {
		p.Current = name
		return p.has(name)
	})
	rm := &cobra.Command{Use: "rm NAME", Short: "Forget a saved context", Args: cobra.ExactArgs(1)}
	rm.RunE = a.changePlaces(func(p *places, name string) error {
		err := p.has(name)
		delete(p.Contexts, name)
		if p.Current == name {
			p.Current = ""
		}
		return err
	})
	c := group("context", "Clusters that this command line knows by name", list, save, use, rm)
	for _, below := range []*cobra.Command{use, rm} {
		below.ValidArgsFunction = func(*cobra.Command, []string, string) ([]cobra.Completion, cobra.ShellCompDirective) {
			p, _, _ := loadPlaces(a.env) // a broken file has no names
			return slices.Sorted(maps.Keys(p.Contexts)), cobra.ShellCompDirectiveNoFileComp
		}
	}
	return c
}

func (p *places) has(name string) error {
	if _, ok := p.Contexts[name]; !ok {
		return &failure{Code: exitUsage, What: fmt.Sprintf("there is no context %q", name), Next: "tandem context list"}
	}
	return nil
}

// changePlaces wraps a change of the saved contexts.
func (a *app) changePlaces(change func(*places, string) error) func(*cobra.Command, []string) error {
	return func(_ *cobra.Command, args []string) error {
		p, file, err := loadPlaces(a.env)
		if err != nil {
			return err
		}
		if err := change(&p, args[0]); err != nil {
			return err
		}
		if err := p.save(file); err != nil {
			return err
		}
		return a.say("in use: %s (%s)\n", cmp.Or(p.Current, "none"), file)
	}
}
