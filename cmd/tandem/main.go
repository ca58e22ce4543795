// Command tandem runs a node of the cluster, and is also the operator's command-line client.
//
// It reads and changes the cluster only through the API, and never touches a node's files after "tandem init" has
// created them. Every command that changes something prints what changed and, if it can be undone exactly, how. Every error says what
// failed, why, and what to do next.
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
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/help"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second Ctrl-C exits at once
	a := &app{&cli.Session{
		Version: buildVersion(),
		In:      os.Stdin, Out: os.Stdout, ErrOut: os.Stderr, Env: os.Getenv,
		Terminal: isTerminal(os.Stdout), Keyboard: isTerminal(os.Stdin), Unicode: speaksUnicode(os.Getenv),
	}}
	if isTerminal(os.Stderr) {
		a.Screen = os.Stderr
	}
	code := a.run(ctx, os.Args[1:])
	os.Exit(code)
}

// app is one run of the program. It builds the command tree, and implements the generic commands for entities (list,
// show and so on) and the helpers that several command groups share.
type app struct{ *cli.Session }

// run executes one command line and returns the exit code.
func (a *app) run(ctx context.Context, args []string) int {
	a.EscapeOutput()
	root := a.root()
	if slices.Contains(args, cobra.ShellCompRequestCmd) || slices.Contains(args, cobra.ShellCompNoDescRequestCmd) {
		a.completeNames(root) // only on demand, because it doubles the memory that the commands use
	}
	root.SetArgs(append([]string{}, args...)) // with nil, cobra would use os.Args
	root.SetIn(a.In)
	root.SetOut(a.Out)
	root.SetErr(a.ErrOut)
	if f := help.UnknownCommand(root, args); f != nil {
		fmt.Fprint(a.ErrOut, f.Text(a.Printer()))
		return f.Code
	}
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

func isTerminal(f *os.File) bool {
	_, err := unix.IoctlGetTermios(int(f.Fd()), unix.TCGETS)
	return err == nil
}

// speaksUnicode reports whether the locale supports Unicode. As in POSIX, it checks LC_ALL, LC_CTYPE and then LANG.
func speaksUnicode(env func(string) string) bool {
	for _, name := range []string{"LC_ALL", "LC_CTYPE", "LANG"} {
		if v := strings.ToUpper(env(name)); v != "" {
			return strings.Contains(v, "UTF-8") || strings.Contains(v, "UTF8")
		}
	}
	return false
}
