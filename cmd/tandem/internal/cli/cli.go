// Package cli holds the code that all tandem commands share: the global flags, saved contexts, the connection to the
// API, and the formatting of results and errors.
//
// It defines no commands. Each command receives a [Session], and uses only that session to print output and to reach
// the cluster.
package cli

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"tandem/cmd/tandem/internal/render"
	"tandem/node/client"
	"tandem/node/host/outbound"
)

// Session is one run of the program: its streams, its environment and its global flags.
type Session struct {
	Version     string // the version of this build
	In          io.Reader
	Out, ErrOut io.Writer
	Raw         io.Writer // Out without escaping, for binary files and for moving the cursor
	Screen      io.Writer // standard error without escaping if it is a terminal, or else nil
	Env         func(string) string
	Terminal    bool // whether Out is a terminal
	Keyboard    bool // whether In is a terminal
	Unicode     bool // whether Out can display non-ASCII characters
	Flags       Flags

	began         time.Time // when a long command started
	progressShown bool
	outcomes      outcomes
}

// EscapeOutput makes Out and ErrOut neutralise terminal escapes, and keeps the unfiltered output stream in Raw. It does
// nothing if it has been called before.
func (a *Session) EscapeOutput() {
	if a.Raw != nil {
		return
	}
	color := func() bool { return a.Printer().Color }
	a.Raw = a.Out
	a.Out = render.Escaper{Out: a.Out, Color: color}
	a.ErrOut = render.Escaper{Out: a.ErrOut, Color: color}
}

// Flags holds the global flags, which every command accepts. Each flag can also be set by an environment variable, for
// example --addr by TANDEM_ADDR. The command line takes precedence over the environment.
type Flags struct {
	Set     *pflag.FlagSet
	context string
	Addrs   []string
	Token   string
	CA      string
	output  string
	Timeout time.Duration
	Quiet   bool
	Yes     bool
	noColor bool
	Stale   bool
	UTC     bool

	Format render.Format
	lost   error // error from loading the saved context; reported by commands that need a cluster
}

const (
	defaultAddr    = "127.0.0.1:8443"
	defaultTimeout = 15 * time.Second
)

// Bind defines the global flags in fs.
func (g *Flags) Bind(fs *pflag.FlagSet) {
	g.Set = fs
	fs.StringSliceVar(&g.Addrs, "addr", []string{defaultAddr}, "a node's API address, as HOST:PORT or URL; repeat it to try several nodes in order")
	fs.StringVar(&g.Token, "token", "", "API token, tandem_<id>_<secret>")
	fs.StringVar(&g.context, "context", "", "saved context to use (default: the current context, unless --addr or --token is given)")
	fs.StringVar(&g.CA, "ca", "", "file with the cluster's CA certificate (pki/ca.pem)")
	fs.StringVarP(&g.output, "output", "o", "table", "output format: table, json, ndjson or csv")
	fs.DurationVar(&g.Timeout, "timeout", defaultTimeout, "timeout for the whole command")
	fs.BoolVarP(&g.Quiet, "quiet", "q", false, "print only errors")
	fs.BoolVarP(&g.Yes, "yes", "y", false, "confirm a risky action; without this flag, such an action fails with exit code 6")
	fs.BoolVar(&g.noColor, "no-color", false, "disable colours (NO_COLOR)")
	fs.BoolVar(&g.Stale, "stale", false, "read from the contacted node without checking with the leader; works without a majority")
	fs.BoolVar(&g.UTC, "utc", false, "print times in UTC")
}

// Complete fills in the flags that are missing from the command line, first from the environment and then from the
// saved context. It returns a usage error if an environment variable or the output format is invalid.
func (g *Flags) Complete(env func(string) string) error {
	var err error
	g.Set.VisitAll(func(f *pflag.Flag) {
		name := "TANDEM_" + strings.ToUpper(strings.ReplaceAll(f.Name, "-", "_"))
		v := env(name)
		if v == "" || f.Changed || err != nil {
			return
		}
		if e := g.Set.Set(f.Name, v); e != nil {
			err = BadUsage("%s: %v", name, e)
		}
	})
	if err != nil {
		return err
	}
	g.lost = g.fromContext(env)
	if g.Format, err = render.ParseFormat(g.output); err != nil {
		return Usage(err)
	}
	return nil
}

// Printer returns a printer that writes to the session's output, with the format, colours and time zone that the flags
// select.
func (a *Session) Printer() render.Printer {
	p := render.Printer{Out: a.Out, Format: a.Flags.Format, Zone: time.Local}
	p.Color = a.Terminal && !a.Flags.noColor && a.Env("NO_COLOR") == ""
	if a.Flags.UTC {
		p.Zone = time.UTC
	}
	return p
}

// Client returns an API client that uses the addresses and the token from the global flags.
func (a *Session) Client() (*client.Client, error) {
	return a.ClientOf(a.Flags.Addrs, a.Flags.Token)
}

// ClientOf is like [Session.Client], but uses the given addresses and token instead of the values of the flags.
func (a *Session) ClientOf(addrs []string, token string) (*client.Client, error) {
	if a.Flags.lost != nil {
		return nil, a.Flags.lost
	}
	via, err := a.Transport()
	if err != nil {
		return nil, err
	}
	c, err := client.New(client.Config{
		Addrs: addrs, Token: token, HTTP: via, Stale: a.Flags.Stale, UserAgent: "tandem/" + a.Version, Confirm: a.Flags.Yes, Observe: a.observe,
	})
	if err != nil {
		return nil, Usage(err)
	}
	return c, nil
}

// dialTimeout limits the time to connect to one node. A host that has lost power does not refuse connections, so without
// this limit it would use up the timeout of the command before the next address is tried.
const dialTimeout = 3 * time.Second

// Transport returns an HTTP client that trusts the CA certificate in the --ca file. Without --ca, the client trusts the
// system's CAs.
func (a *Session) Transport() (*http.Client, error) {
	transport := outbound.Transport(outbound.Config{Policy: outbound.Any, Proxy: true, Idle: 2, Timeout: dialTimeout})
	transport.ForceAttemptHTTP2 = true
	if a.Flags.CA != "" {
		pem, err := os.ReadFile(a.Flags.CA)
		if err != nil {
			return nil, fmt.Errorf("--ca: %w", err)
		}
		roots := x509.NewCertPool()
		if !roots.AppendCertsFromPEM(pem) {
			return nil, BadUsage("--ca %s: the file contains no certificate", a.Flags.CA)
		}
		transport.TLSClientConfig = &tls.Config{MinVersion: tls.VersionTLS13, RootCAs: roots}
	}
	return &http.Client{Transport: transport}, nil
}

// API adapts the given function for use as a command's RunE. The function receives an API client and a context that
// expires after --timeout.
func (a *Session) API(do func(context.Context, *client.Client, []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		c, err := a.Client()
		if err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(cmd.Context(), a.Flags.Timeout)
		defer cancel()
		return do(ctx, c, args)
	}
}

// Group returns a command that only has subcommands. If the first subcommand is "list", it is the default.
func Group(use, short string, below ...*cobra.Command) *cobra.Command {
	c := &cobra.Command{Use: use, Short: short, Args: cobra.NoArgs, RunE: func(cmd *cobra.Command, _ []string) error {
		return BadUsage("%s needs a command: %s", cmd.CommandPath(), strings.Join(names(cmd.Commands()), ", "))
	}}
	if below[0].Use == "list" {
		c.RunE = below[0].RunE
	}
	c.AddCommand(below...)
	for _, b := range below {
		if b.Name() == "rm" {
			b.SuggestFor = []string{"delete", "remove"}
		}
	}
	return c
}

func names(commands []*cobra.Command) []string {
	var out []string
	for _, c := range commands {
		if !c.Hidden {
			out = append(out, c.Name())
		}
	}
	return out
}

// AliasFlags adds alternative names for the flags of cmd. The map aliases maps each alternative name to the flag's real
// name. The help text does not show the aliases.
func AliasFlags(cmd *cobra.Command, aliases map[string]string) {
	cmd.Flags().SetNormalizeFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
		return pflag.NormalizedName(cmp.Or(aliases[name], name))
	})
}
