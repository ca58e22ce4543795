package main

import (
	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/help"
	"tandem/cmd/tandem/lab"
	"tandem/fsm/core"
	"tandem/node/client"
)

const rootHelp = `Tandem is a clustered softswitch that routes and bills SIP and H.323 calls.

"tandem help" lists the pages of the manual, and "tandem help WORD" searches them. If you are new to Tandem, follow the
examples below, which "tandem help tutorial" explains. For shell completion, see "tandem completion --help".

Each global flag can also be set in the environment, for example TANDEM_ADDR for --addr and TANDEM_TOKEN for --token.
Exit codes: 0 success, 1 failure, 2 wrong usage, 3 no node answers, 4 no leader or no majority,
5 a threshold was exceeded, 6 the command needs --yes, 7 the cluster differs from the files (apply --exit-code).`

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
	root := &cobra.Command{
		Use:           "tandem",
		Short:         "Run and manage a clustered softswitch",
		Long:          rootHelp,
		Example:       firstCall,
		SilenceUsage:  true,
		SilenceErrors: true,
		Args:          cobra.NoArgs,
		RunE:          a.API(a.status),
	}
	root.CompletionOptions.HiddenDefaultCmd = true
	root.SetFlagErrorFunc(help.FlagError)
	a.Flags.Bind(root.PersistentFlags())
	a.addCommands(root)
	// These commands also exist below others: "tandem invoice" is short for "tandem account invoice", for example.
	for _, short := range []*cobra.Command{a.invoiceCommand(), a.didCommand(), a.searchCommand(), a.migrateCommand()} {
		short.Hidden = true
		root.AddCommand(short)
	}
	root.AddCommand(a.watchdogCommand(), help.ManCommand())
	root.SetHelpCommand(help.Command())
	root.SetHelpCommandGroupID("tools")
	a.watch(root)
	return root
}

// addCommands adds the top-level commands. There are at most 25, so a new command usually belongs under one of them.
func (a *app) addCommands(root *cobra.Command) {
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
		with(a.accountCommand(), a.accountErase(), a.paymentCommand(), a.packageCommand(), a.subscriptionCommand(), a.cardCommand(),
			a.invoiceCommand(), a.onlinePaymentCommand(), a.entityCommand(core.SubjectPaymentProvider)),
		with(a.gatewayCommand(), a.entityCommand(core.SubjectGatewayGroup), a.entityCommand(core.SubjectTimeRule),
			with(a.entityCommand(core.SubjectHeaderRule), a.headerRuleTry())),
		with(a.phoneCommand(), a.entityCommand(core.SubjectDomain)),
		with(a.rateCommand(), a.rerateCommand(), a.calendarCommand(), a.currencyCommand()),
		with(a.numberCommand(), a.didCommand(), a.numberListCommand(), a.entityCommand(core.SubjectNumberGroup), a.numberTableCommand(),
			a.entityCommand(core.SubjectArea, a.objectFileCommands(core.SubjectArea, client.AreaFiles, "number area")...),
			a.entityCommand(core.SubjectLookup),
			a.signingKeyCommand(), a.entityCommand(core.SubjectTrustList),
			a.entityCommand(core.SubjectAccessNumber), with(a.entityCommand(core.SubjectMenu), a.menuTry()),
			a.entityCommand(core.SubjectBoundNumber)),
		a.applyCommand())
	section("traffic", "Traffic:",
		with(a.callsCommand(), a.trafficCommand(), a.eventsCommand(), a.soundCommand(), a.promptCommand(), a.listenCommand()),
		with(a.cdrCommand(), a.reconcileCommand(), a.sinkCommand(), a.recordingCommand()),
		a.routeCommand(),
		with(a.reportsCommand(), a.scheduleCommand(), a.entityCommand(core.SubjectLetterhead, a.logoCommand())),
		a.blacklistCommand(),
		with(a.fraudCommand(), a.fraudRuleCommand(), a.entityCommand(core.SubjectNetworkList, a.networkImport(), a.networkExport())))
	section("cluster", "Cluster:",
		a.initCommand(), a.serveCommand(), a.statusCommand(),
		with(a.nodeCommand(), a.nodeRemoveCommand(), a.admitCommand()),
		with(a.clusterCommand(), a.upgradeCommand(), a.membersCommand(), a.raftCommand(),
			a.backupCommand(), a.clusterExport(), a.clusterImport(), a.recoverCommand(), a.logCommand(), a.certificateCommand()),
		with(a.alarmCommand(), a.entityCommand(core.SubjectAlarmRule), a.channelCommand()),
		with(a.configCommand(), a.doctorCommand(), a.searchCommand(), a.contextCommand(), a.migrateCommand()),
		a.paramCommand(),
		with(a.userCommand(), a.entityCommand(core.SubjectRole), a.entityCommand(core.SubjectIdentityProvider), a.tokenCommand(), a.auditCommand()))
	section("tools", "Tools:", append(lab.Commands(a.Session), a.versionCommand())...)
}
