package cli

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
)

// Context is a cluster that the command line knows by a name: what --addr, --token and
// --ca would say.
type Context struct {
	Addrs []string `toml:"addr" json:"addr"`
	Token string   `toml:"token" json:"-"`
	CA    string   `toml:"ca,omitempty" json:"ca,omitempty"`
}

// Contexts is the file of saved contexts. It holds tokens: only its owner can read it.
type Contexts struct {
	Current  string             `toml:"current"`
	Contexts map[string]Context `toml:"context"`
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

// LoadContexts reads the saved contexts and returns the name of their file. A missing file holds no contexts.
func LoadContexts(env func(string) string) (p Contexts, file string, err error) {
	p.Contexts = map[string]Context{}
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

// Save replaces the file whole, so that a crash leaves the old one or the new one.
func (p *Contexts) Save(file string) error {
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
func (g *Flags) fromContext(env func(string) string) error {
	given := func(name string) bool { return g.Set.Changed(name) }
	if g.context == "" && (given("addr") || given("token")) {
		return nil // an explicit cluster overrides the saved one, whose token must not be sent elsewhere
	}
	p, _, err := LoadContexts(env)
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
		return &Failure{
			Code: ExitUsage, What: fmt.Sprintf("there is no context %q", name),
			Why: "saved are: " + listed(slices.Sorted(maps.Keys(p.Contexts))), Next: "tandem context save " + name,
		}
	}
	if !given("addr") && len(at.Addrs) > 0 {
		g.Addrs = at.Addrs
	}
	if !given("token") {
		g.Token = at.Token
	}
	if !given("ca") {
		g.CA = at.CA
	}
	return nil
}

func listed(names []string) string {
	if len(names) == 0 {
		return "none"
	}
	return fmt.Sprint(names)
}

// Has returns a usage error unless a context of that name is saved.
func (p *Contexts) Has(name string) error {
	if _, ok := p.Contexts[name]; !ok {
		return &Failure{Code: ExitUsage, What: fmt.Sprintf("there is no context %q", name), Next: "tandem context list"}
	}
	return nil
}
