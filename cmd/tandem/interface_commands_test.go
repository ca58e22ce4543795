package main

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/settings"
)

// flagAliases lists the names given to cli.AliasFlags. A flag set resolves them, but cannot list them.
var flagAliases = []string{"day", "hold", "hold-threshold", "period"}

// internalCommands are started only by the program itself.
var internalCommands = []string{"watchdog", "healer", "freeze"}

// addCommand adds a command with its arguments, its own flags and its subcommands.
func (l listing) addCommand(c *cobra.Command) {
	if c.Hidden && slices.Contains(internalCommands, c.Name()) {
		return
	}
	path := c.CommandPath()
	l.add("command", path, "", slices.Concat(each("alias", c.Aliases), each("value", c.ValidArgs), argumentFacts(c))...)
	c.LocalFlags().VisitAll(func(f *pflag.Flag) {
		l.add("command", path, "--"+f.Name, append(flagFacts(f), factIf(demands(c, f), required))...)
	})
	for _, alias := range flagAliases {
		if f := c.Flags().Lookup(alias); f != nil && f.Name != alias {
			l.add("command", path, "--"+f.Name, "alias --"+alias)
		}
	}
	for _, below := range c.Commands() {
		l.addCommand(below)
	}
}

// argumentFacts returns the numbers of positional arguments that a command accepts, up to 6, and their order.
func argumentFacts(c *cobra.Command) (facts []string) {
	word := append(slices.Clone(c.ValidArgs), "x")[0]
	for n := range 7 {
		facts = append(facts, factIf(c.ValidateArgs(slices.Repeat([]string{word}, n)) == nil, "accepts "+cli.Count(n, "argument")))
	}
	usage, _, _ := strings.Cut(c.Use, " -")
	for i, name := range strings.Fields(usage)[1:] {
		if name == strings.ToUpper(name) { // a list of choices may grow
			facts = append(facts, fmt.Sprintf("argument %d is %s", i+1, strings.Trim(name, "[].")))
		}
	}
	return facts
}

// demands reports whether a command declares a flag as required: to cobra, in its usage line or in the flag's help.
// "set" shares the help of its flags with "create", but requires none of them.
func demands(c *cobra.Command, f *pflag.Flag) bool {
	usage := strings.Fields(c.Use)
	return f.Annotations[cobra.BashCompOneRequiredFlag] != nil || slices.Contains(usage, "--"+f.Name) ||
		slices.Contains(usage, "-"+f.Shorthand) || strings.Contains(f.Usage, "(required)") && c.Name() != "set"
}

func flagFacts(f *pflag.Flag) []string {
	facts := []string{factIf(f.Shorthand != "", "alias -"+f.Shorthand), factIf(f.NoOptDefVal != "", "switch")}
	if s, ok := f.Value.(*settings.Flag); ok {
		return append(facts, shapeFacts(&s.Field.Shape)...)
	}
	if kind := f.Value.Type(); strings.Contains(kind, "int") || strings.Contains(kind, "float") {
		facts = append(facts, unitsIn(f.Usage)...)
	}
	return append(facts, f.Value.Type())
}

func (l listing) addExitCodes() {
	for meaning, code := range map[string]int{
		"success": cli.ExitOK, "failure": cli.ExitFailed, "wrong usage": cli.ExitUsage, "no node answers": cli.ExitUnreachable,
		"no leader": cli.ExitNoLeader, "threshold exceeded": cli.ExitBreached, "needs --yes": cli.ExitRefused,
		"drift": cli.ExitDrift,
	} {
		l.add("exit code", "tandem", meaning, strconv.Itoa(code))
	}
}
