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

	"tandem/node/host/config"
	"tandem/node/host/durable"
)

// Context is a saved set of values for --addr, --token and --ca, which lets the user refer to a cluster by name.
type Context struct {
	Addrs []string `toml:"addr" json:"addr"`
	Token string   `toml:"token" json:"-"`
	CA    string   `toml:"ca,omitempty" json:"ca,omitempty"`
}

// Contexts is the content of the file of saved contexts. The file contains tokens, so only its owner may read it.
type Contexts struct {
	Current  string             `toml:"current"`
	Contexts map[string]Context `toml:"context"`
}

var errNoHome = errors.New("cannot find the directory for saved contexts: set XDG_CONFIG_HOME or HOME")

// contextFile returns the path of the current user's file of saved contexts. It returns errNoHome if the environment
// does not name an absolute configuration directory.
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

// LoadContexts reads the saved contexts and also returns the path of their file. A missing file is treated as empty.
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
		text, err = config.Text(file, text)
	}
	if err == nil {
		if err = toml.NewDecoder(bytes.NewReader(text)).DisallowUnknownFields().Decode(&p); err != nil {
			err = fmt.Errorf("%s: %w", file, err)
		}
	}
	return p, file, err
}

// Save writes the contexts to file. It replaces the file atomically, so that a crash leaves either the old or the new
// version.
func (p *Contexts) Save(file string) error {
	text, err := toml.Marshal(p)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		return err
	}
	return durable.WriteFile(file, text, 0o600)
}

// fromContext fills in --addr, --token and --ca from the saved context, unless the command line or the environment has
// set them. It returns an error if the selected context does not exist.
func (g *Flags) fromContext(env func(string) string) error {
	given := func(name string) bool { return g.Set.Changed(name) }
	if g.context == "" && (given("addr") || given("token")) {
		return nil // explicit flags win; the saved token must not be sent to another cluster
	}
	p, _, err := LoadContexts(env)
	if errors.Is(err, errNoHome) && g.context == "" {
		return nil // a system service or a minimal container may have no home directory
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
			Code: ExitUsage, What: fmt.Sprintf("context %q not found", name),
			Why: "saved are: " + listed(slices.Sorted(maps.Keys(p.Contexts))), Next: "tandem config context save " + name,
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

// Has checks that a CLI context with the given name has been saved, and returns a usage error if not.
func (p *Contexts) Has(name string) error {
	if _, ok := p.Contexts[name]; !ok {
		return &Failure{Code: ExitUsage, What: fmt.Sprintf("context %q not found", name), Next: "tandem config context list"}
	}
	return nil
}
