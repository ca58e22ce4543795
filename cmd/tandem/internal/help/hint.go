package help

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"tandem/cmd/tandem/internal/cli"
)

// hint maps words that operators know from other systems to a tandem command.
type hint struct {
	words   string // separated by spaces, in the singular
	why     string
	command string
}

var hints = []hint{
	{"trunk peer", "A trunk is a gateway: a mapping gateway is an inbound trunk, and a routing gateway is an outbound trunk.", "tandem gateway --help"},
	{"ingress inbound mapping", "An inbound trunk is a mapping gateway.", "tandem gateway create --role mapping --help"},
	{"egress outbound routing", "An outbound trunk is a routing gateway.", "tandem gateway create --role routing --help"},
	{"customer client", "A customer is an account with --type customer.", "tandem account --help"},
	{"carrier vendor supplier provider", "A carrier is an account with --type carrier.", "tandem account --help"},
	{"reseller agent", "A reseller is an account with --type reseller.", "tandem help resellers"},
	{"billing bill credit-note dunning", "Invoices and credit notes have their own command.", "tandem invoice --help"},
	{"lcr least-cost", "Least-cost routing sorts the routing gateways by cost.", "tandem help lcr"},
	{"deck price pricelist price-list tariff prefix code", "Prices are stored in rate tables, and imported from rate decks.", "tandem rate --help"},
	{"pay recharge credit", "A payment adds money to an account.", "tandem account topup --help"},
	{"record history", "Finished calls are stored as CDRs.", "tandem cdr search --help"},
	{"did extension", "Incoming numbers belong to phones.", "tandem help phones"},
	{"traffic asr acd", "", "tandem calls stats"},
	{"exchange-rate", "", "tandem rate currency"},
	{"network-list geofence", "", "tandem fraud network"},
	{"parameter setting", "", "tandem param list"},
	{"start run", "", "tandem serve --help"},
	{"login", "The command line signs in with an API token, which a context can store.", "tandem config context save --help"},
}

// FlagError adds a hint to the error about an unknown flag, if the flag is a negative number or has a synonym.
func FlagError(cmd *cobra.Command, err error) error {
	unknown, ok := errors.AsType[*pflag.NotExistError](err)
	if !ok {
		return err
	}
	name := strings.NewReplacer(
		"client", "customer", "vendor", "carrier", "agent", "reseller", "codes", "dash", "code", "prefix",
		"ingresses", "mapping-gateways", "ingress", "mapping-gateway", "egress", "routing-gateway", "_", "-",
	).Replace(unknown.GetSpecifiedName())
	switch {
	case strings.Trim(name, "0123456789") == "":
		return fmt.Errorf("%w: put \"--\" before a negative number", err)
	case cmd.Flags().Lookup(name) != nil:
		return fmt.Errorf("%w: use --%s", err, name)
	}
	return err
}

// UnknownCommand returns an error with a hint if args name a command that does not exist. Otherwise it returns nil.
func UnknownCommand(root *cobra.Command, args []string) *cli.Failure {
	root.InitDefaultHelpCmd()
	root.InitDefaultCompletionCmd()
	parent, rest, _ := root.Find(args) // Find fails only for commands without an Args function
	if !parent.HasSubCommands() || len(rest) == 0 || strings.HasPrefix(rest[0], "-") || strings.HasPrefix(rest[0], cobra.ShellCompRequestCmd) {
		return nil
	}
	word := strings.ToLower(rest[0])
	f := &cli.Failure{Code: cli.ExitUsage, What: fmt.Sprintf("unknown command %q for %q", rest[0], parent.CommandPath())}
	for _, h := range hints {
		known := strings.Fields(h.words)
		if parent == root && (slices.Contains(known, word) || slices.Contains(known, strings.TrimSuffix(word, "s"))) {
			f.Why, f.Next = h.why, h.command
			return f
		}
	}
	switch near := similar(parent, word); {
	case len(near) == 1:
		f.Next = near[0]
	case len(near) > 1:
		f.Why = "Did you mean one of these commands?\n  " + strings.Join(near[:min(len(near), 6)], "\n  ")
		fallthrough
	default:
		f.Next = parent.CommandPath() + " --help"
	}
	return f
}

// similar returns the paths of the commands that the user may have meant by an unknown word. It searches below the
// given parent command. It prefers commands at any depth that have this name, such as "tandem alarm rule" for
// "alarm-rule". Otherwise it returns direct subcommands with a similar spelling.
func similar(parent *cobra.Command, word string) (paths []string) {
	for level := parent.Commands(); len(level) > 0 && paths == nil; {
		var next []*cobra.Command
		for _, c := range level {
			names := []string{c.Name(), c.Name() + "s", c.Parent().Name() + "-" + c.Name()}
			if !c.Hidden && slices.Contains(names, word) {
				paths = append(paths, c.CommandPath())
			}
			next = append(next, c.Commands()...)
		}
		level = next
	}
	if paths == nil {
		parent.SuggestionsMinimumDistance = 2 // the number of letters that may be wrong
		for _, name := range parent.SuggestionsFor(word) {
			paths = append(paths, parent.CommandPath()+" "+name)
		}
	}
	return paths
}
