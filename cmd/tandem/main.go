// Command tandem runs a node of the cluster and is the operator's command line
// to it.
//
// It wires and prints. What it shows comes from the API, what it changes goes
// through the API, and it never touches a node's files after "tandem init" made
// them. Every mutating command prints what changed, at which log index and how
// to undo it; every refusal says what, why and what to do next.
//
//	tandem init --nodes n1=10.0.0.11,n2=10.0.0.12,n3=10.0.0.13 --dir ./sg-prod
//	tandem serve --config ./sg-prod/n1/tandem.toml
//	tandem status
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"runtime/debug"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"tandem/cmd/tandem/cli"
)

// version is stamped by the linker: -X main.version=v1.2.3.
var version = ""

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second Ctrl-C does not wait
	a := &app{&cli.Session{
		Version: buildVersion(),
		In:      os.Stdin, Out: os.Stdout, ErrOut: os.Stderr, Env: os.Getenv,
		Terminal: isTerminal(os.Stdout), Keyboard: isTerminal(os.Stdin), Unicode: speaksUnicode(os.Getenv),
	}}
	code := a.run(ctx, os.Args[1:])
	os.Exit(code)
}

// app builds the command tree and implements the commands on entities and the helpers that several areas use.
type app struct{ *cli.Session }

// run executes one command line and returns the exit code.
func (a *app) run(ctx context.Context, args []string) int {
	root := a.root()
	root.SetArgs(append([]string{}, args...)) // nil would be the process's own
	root.SetIn(a.In)
	root.SetOut(a.Out)
	root.SetErr(a.ErrOut)
	started := false
	root.PersistentPreRunE = func(*cobra.Command, []string) error {
		started = true
		return a.Flags.Complete(a.Env)
	}
	cmd, err := root.ExecuteContextC(ctx)
	if err == nil {
		return cli.ExitOK
	}
	f := cli.Explain(err)
	if !started {
		f = cli.Usage(err)
		f.Next = meant(cmd)
	}
	if f.Code == cli.ExitUsage && f.Next == "" && f.Why == "" && !cmd.HasSubCommands() {
		f.Why = "usage: " + cmd.UseLine()
	}
	if f.Next == "" && !errors.Is(err, context.Canceled) {
		f.Next = cmd.CommandPath() + " --help"
	}
	fmt.Fprint(a.ErrOut, f.Text(a.Printer()))
	return f.Code
}

// meant returns the command that somebody may have meant who asked for one that is
// not there, or "".
func meant(cmd *cobra.Command) string {
	args := cmd.Flags().Args()
	if !cmd.HasSubCommands() || len(args) == 0 {
		return ""
	}
	cmd.SuggestionsMinimumDistance = 2 // letters that may be wrong
	near := cmd.SuggestionsFor(args[0])
	if len(near) == 0 {
		return ""
	}
	return cmd.CommandPath() + " " + near[0]
}

// buildVersion is the stamped version, or what the Go toolchain knows.
func buildVersion() string {
	if version != "" {
		return version
	}
	info, ok := debug.ReadBuildInfo()
	if !ok || info.Main.Version == "" || info.Main.Version == "(devel)" {
		return "devel"
	}
	return info.Main.Version
}

func isTerminal(f *os.File) bool {
	_, err := unix.IoctlGetTermios(int(f.Fd()), unix.TCGETS)
	return err == nil
}

// speaksUnicode looks at the locale (POSIX: LC_ALL before LC_CTYPE before LANG).
func speaksUnicode(env func(string) string) bool {
	for _, name := range []string{"LC_ALL", "LC_CTYPE", "LANG"} {
		if v := strings.ToUpper(env(name)); v != "" {
			return strings.Contains(v, "UTF-8") || strings.Contains(v, "UTF8")
		}
	}
	return false
}
