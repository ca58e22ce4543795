package main

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"tandem/cmd/tandem/lab"
	"tandem/fsm/core"
)

// The commands are divided into areas. An area can use the helpers of app, but not the commands of another area.
type (
	clusterCommands struct{ *app } // nodes, backups and alarms
	moneyCommands   struct{ *app } // accounts, payments and rates
	callCommands    struct{ *app } // live calls, CDRs, routes and reports
)

// root is the command tree.
func (a *app) root() *cobra.Command {
	cluster, money, call := clusterCommands{a}, moneyCommands{a}, callCommands{a}
	root := &cobra.Command{
		Use:   "tandem",
		Short: "A clustered softswitch: calls held, routed and charged exactly once",
		Long: "A clustered softswitch: calls held, routed and charged exactly once.\n\n" +
			"The manual is in the program: \"tandem help start\" shows its first page, \"tandem help help\" lists them.\n" +
			"Every flag may come from the environment: --addr from TANDEM_ADDR (a list with commas), --token from TANDEM_TOKEN.\n" +
			"Exit codes: 0 done, 1 failed, 2 wrong usage, 3 no node answers, 4 no leader or no quorum,\n" +
			"5 a threshold is breached, 6 refused without --yes.",
		SilenceUsage:  true,
		SilenceErrors: true,
		Args:          cobra.NoArgs,
		RunE:          a.API(cluster.status),
	}
	root.CompletionOptions.HiddenDefaultCmd = false
	root.SetFlagErrorFunc(func(_ *cobra.Command, err error) error {
		if at := new(pflag.NotExistError); errors.As(err, &at) && strings.Trim(at.GetSpecifiedName(), "0123456789") == "" {
			return fmt.Errorf("%w: a number below zero goes behind \"--\"", err)
		}
		return err
	})
	a.Flags.Bind(root.PersistentFlags())
	root.AddGroup(
		&cobra.Group{ID: "node", Title: "A node and a cluster:"},
		&cobra.Group{ID: "objects", Title: "Accounts, gateways, rates:"},
		&cobra.Group{ID: "calls", Title: "Calls and what became of them:"},
		&cobra.Group{ID: "tools", Title: "Tools:"},
	)
	add := func(group string, commands ...*cobra.Command) {
		for _, c := range commands {
			c.GroupID = group
			root.AddCommand(c)
		}
	}
	add("node", cluster.initCommand(), cluster.serveCommand(), cluster.statusCommand(), cluster.membersCommand(),
		cluster.nodeCommand(), cluster.raftCommand(), cluster.upgradeCommand(), cluster.backupCommand(),
		cluster.recoverCommand(), cluster.configCommand())
	add("objects", a.applyCommand(), money.accountCommand(), a.gatewayCommand(), a.phoneCommand(), money.rateCommand(), money.calendarCommand(),
		a.entityCommand(core.SubjectGatewayGroup), a.entityCommand(core.SubjectTimeRule), a.entityCommand(core.SubjectExchangeRate),
		a.entityCommand(core.SubjectNumberList), a.entityCommand(core.SubjectNumberGroup),
		a.numberTableCommand(), a.entityCommand(core.SubjectArea), a.entityCommand(core.SubjectLookup), a.numberCommand(),
		money.packageCommand(), money.subscriptionCommand(), a.paramCommand(), a.userCommand(), a.tokenCommand(), a.auditCommand())
	add("calls", call.callsCommand(), call.soundCommand(), call.cdrCommand(), call.trafficCommand(),
		call.routeCommand(), call.blacklistCommand())
	add("objects", money.paymentCommand(), money.currencyCommand())
	add("calls", call.reportCommands()...)
	add("calls", money.reconcileCommand(), call.sinkCommand(), call.eventsCommand())
	add("calls", call.fraudCommand(), a.entityCommand(core.SubjectFraudRule, call.fraudDryRun()),
		a.entityCommand(core.SubjectNetworkList, a.networkImport()))
	add("tools", lab.Commands(a.Session)...)
	add("tools", a.contextCommand(), a.versionCommand())
	add("node", cluster.clusterCommand())
	add("node", cluster.alarmCommand(), a.entityCommand(core.SubjectAlarmRule), cluster.channelCommand())
	root.AddCommand(cluster.watchdogCommand(), a.manCommand())
	root.SetHelpCommand(a.helpCommand())
	a.completeNames(root)
	a.watch(root)
	return root
}
