package main

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"tandem/cmd/tandem/help"
	"tandem/cmd/tandem/invoicing"
	"tandem/cmd/tandem/lab"
	"tandem/cmd/tandem/nodes"
	"tandem/cmd/tandem/online"
	"tandem/cmd/tandem/prices"
	"tandem/fsm/core"
)

// Each of these types holds the CLI commands for one subject. The commands share the helper methods of the app type,
// but cannot call the commands of another subject.
type (
	clusterCommands struct{ *app } // nodes, backups and alarms
	moneyCommands   struct{ *app } // accounts, payments and rates
	callCommands    struct{ *app } // live calls, CDRs, routes and reports
)

const rootHelp = `Tandem is a clustered softswitch that routes and bills SIP and H.323 calls.

"tandem help" lists the pages of the manual, and "tandem help WORD" searches them. If you are new to Tandem, follow the
examples below, which "tandem help tutorial" explains. For shell completion, see "tandem completion --help".

Each global flag can also be set in the environment, for example TANDEM_ADDR for --addr and TANDEM_TOKEN for --token.
Exit codes: 0 success, 1 failure, 2 wrong usage, 3 no node answers, 4 no leader or no majority,
5 a threshold was exceeded, 6 the command needs --yes.`

const firstCall = `  # From nothing to a billed call, on this machine:
  tandem init                                          # then run the export line that it prints
  tandem serve --config tandem-data/n1/tandem.toml &
  tandem rate table create buy --currency USD
  tandem rate set buy 44 0.01
  tandem account create telco --type carrier --currency USD --rate-table buy
  tandem gateway create telco-out --role routing --account telco --addrs 127.0.0.62:5060 --prefixes any
  tandem rate table create sell --currency USD
  tandem rate set sell 44 0.03
  tandem account create acme --type customer --currency USD --rate-table sell
  tandem gateway create acme-in --role mapping --account acme --addrs 127.0.0.61
  tandem account topup acme 10
  tandem lab load run --target 127.0.0.1:5060 --from 127.0.0.61:5060 --carrier 127.0.0.62:5060 --callee 44 --calls 1 --talk 2s
  tandem cdr search`

// root returns the command tree.
func (a *app) root() *cobra.Command {
	cluster := clusterCommands{a}
	root := &cobra.Command{
		Use:           "tandem",
		Short:         "Run and manage a clustered softswitch",
		Long:          rootHelp,
		Example:       firstCall,
		SilenceUsage:  true,
		SilenceErrors: true,
		Args:          cobra.NoArgs,
		RunE:          a.API(cluster.status),
	}
	root.CompletionOptions.HiddenDefaultCmd = true
	root.SetFlagErrorFunc(func(_ *cobra.Command, err error) error {
		if at := new(pflag.NotExistError); errors.As(err, &at) && strings.Trim(at.GetSpecifiedName(), "0123456789") == "" {
			return fmt.Errorf("%w: put \"--\" before a negative number", err)
		}
		return err
	})
	a.Flags.Bind(root.PersistentFlags())
	a.addCommands(root)
	// These commands also exist below others: "tandem invoice" is short for "tandem account invoice", for example.
	for _, short := range []*cobra.Command{a.doctorCommand(), invoicing.Command(a.Session), a.didCommand()} {
		short.Hidden = true
		root.AddCommand(short)
	}
	root.AddCommand(cluster.watchdogCommand(), help.ManCommand())
	root.SetHelpCommand(help.Command())
	root.SetHelpCommandGroupID("tools")
	a.completeNames(root)
	a.watch(root)
	return root
}

// addCommands adds the top-level commands. There are at most 25, so a new command usually belongs under one of them.
func (a *app) addCommands(root *cobra.Command) {
	cluster, money, call := clusterCommands{a}, moneyCommands{a}, callCommands{a}
	section := func(id, title string, commands ...*cobra.Command) {
		root.AddGroup(&cobra.Group{ID: id, Title: title})
		for _, c := range commands {
			c.GroupID = id
			root.AddCommand(c)
		}
	}
	with := func(parent *cobra.Command, below ...*cobra.Command) *cobra.Command {
		parent.AddCommand(below...)
		return parent
	}
	section("business", "Customers, carriers and rates:",
		with(money.accountCommand(), money.paymentCommand(), money.packageCommand(), money.subscriptionCommand(), money.cardCommand(),
			invoicing.Command(a.Session), online.Command(a.Session), a.entityCommand(core.SubjectPaymentProvider)),
		with(a.gatewayCommand(), a.entityCommand(core.SubjectGatewayGroup), a.entityCommand(core.SubjectTimeRule),
			with(a.entityCommand(core.SubjectHeaderRule), call.headerRuleTry())),
		with(a.phoneCommand(), a.entityCommand(core.SubjectDomain)),
		with(money.rateCommand(), money.calendarCommand(), money.currencyCommand()),
		with(a.numberCommand(), a.didCommand(), a.numberListCommand(), a.entityCommand(core.SubjectNumberGroup), a.numberTableCommand(),
			a.entityCommand(core.SubjectArea), a.entityCommand(core.SubjectLookup),
			a.signingKeyCommand(), a.entityCommand(core.SubjectTrustList),
			a.entityCommand(core.SubjectAccessNumber), a.entityCommand(core.SubjectMenu), a.entityCommand(core.SubjectBoundNumber)),
		a.applyCommand())
	section("traffic", "Traffic:",
		with(call.callsCommand(), call.trafficCommand(), call.eventsCommand(), call.soundCommand(), call.promptCommand(), call.listenCommand()),
		with(call.cdrCommand(), prices.Reconcile(a.Session), call.sinkCommand(), call.recordingCommand()),
		call.routeCommand(),
		with(call.reportsCommand(), call.scheduleCommand(), a.entityCommand(core.SubjectLetterhead, call.logoCommand())),
		call.blacklistCommand(),
		with(call.fraudCommand(), call.fraudRuleCommand(), a.entityCommand(core.SubjectNetworkList, a.networkImport())))
	section("cluster", "Cluster:",
		cluster.initCommand(), cluster.serveCommand(), cluster.statusCommand(),
		nodes.Command(a.Session),
		with(nodes.Cluster(a.Session), cluster.membersCommand(), cluster.raftCommand(),
			cluster.backupCommand(), cluster.recoverCommand(), cluster.logCommand(), cluster.certificateCommand()),
		with(cluster.alarmCommand(), a.entityCommand(core.SubjectAlarmRule), cluster.channelCommand()),
		with(cluster.configCommand(), a.doctorCommand(), a.contextCommand()),
		a.paramCommand(),
		with(a.userCommand(), a.entityCommand(core.SubjectRole), a.tokenCommand(), a.auditCommand()))
	section("tools", "Tools:", append(lab.Commands(a.Session), a.versionCommand())...)
}
