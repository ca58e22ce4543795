package help

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/settings"
	"tandem/fsm/core"
	"tandem/fsm/schema"
)

// entityText is the help of an entity's commands.
type entityText struct {
	summary  string // summary of the entity's command; empty if the command sets its own
	topic    string // page of the manual
	examples string // arguments of "create", one example per line
}

var entityTexts = map[core.SubjectKind]entityText{
	core.SubjectAccount: {"", "money", "acme --type customer --currency USD --rate-table sell\n" +
		"telco --type carrier --currency USD --rate-table buy\nnorth --type reseller --currency USD --rate-table sell"},
	core.SubjectMapping: {"", "trunks", "acme-in --role mapping --account acme --addrs 192.0.2.10\n" +
		"acme-pbx --role mapping --account acme --username acme-pbx --password new"},
	core.SubjectRouting: {"", "trunks", "telco-out --role routing --account telco --addrs 192.0.2.20:5060 --prefixes any\n" +
		"telco-uk --role routing --account telco --host sip.telco.example --prefixes 44 --priority 1"},
	core.SubjectPhone:           {"", "phones", "1001 --account acme --password new"},
	core.SubjectDomain:          {"Manage the SIP domains of tenants", "domains", "pbx.example.com --account acme"},
	core.SubjectRateTable:       {"", "rates", "sell --currency USD"},
	core.SubjectUser:            {"", "console", "olga --role operator --password new\nacme-office --role portal --account acme --password new"},
	core.SubjectRole:            {"Manage custom roles with rights by resource", "roles", "support --accounts view --cdrs view --calls edit"},
	core.SubjectCalendar:        {"Manage calendars of peak hours and holidays", "rates", "work --zone Europe/Berlin"},
	core.SubjectExchangeRate:    {"Edit the history of exchange rates", "money", "EUR --value 1.08"},
	core.SubjectPackage:         {"Manage and buy packages of talk time", "money", "p100 --currency USD --price 9.90 --time 100m"},
	core.SubjectSubscription:    {"Manage recurring subscriptions to packages", "money", "acme-club --account acme --package club"},
	core.SubjectGatewayGroup:    {"Manage groups of routing gateways that share limits", "routing", "telco --max-calls 300"},
	core.SubjectTimeRule:        {"Manage gateway limits and priorities for certain hours", "routing", "evening --hours 'mon-fri 18:00-24:00' --max-calls 400"},
	core.SubjectHeaderRule:      {"Manage and try rules that change SIP headers", "headers", "ticket --direction incoming --action store --header X-Ticket --store-as ticket"},
	core.SubjectNumberList:      {"Manage the black and white lists of gateways", "numbers", "barred --numbers 449212345,449212346"},
	core.SubjectNumberGroup:     {"Manage groups of prefixes and ranges for number lists", "numbers", "premium --prefixes 4490,4491"},
	core.SubjectNumberTable:     {"Manage large tables of numbers, such as ported numbers", "porting", "ported"},
	core.SubjectArea:            {"Manage destination areas for calling rights", "numbers", "uk-premium --prefixes 449 --type premium"},
	core.SubjectLookup:          {"Manage lookups of ported numbers and external blacklists", "porting", "ported --table ported --prefixes 4915"},
	core.SubjectSigningKey:      {"Manage the keys that sign calls (STIR/SHAKEN)", "stir", `own --url https://cr.example.com/1234.pem --certificate "$(cat sp.pem)" --private-key -`},
	core.SubjectTrustList:       {"Manage the root certificates for verifying calls (STIR/SHAKEN)", "stir", `us --certificates "$(cat roots.pem)" --crls https://pa.example.com/sti.crl`},
	core.SubjectMenu:            {"Manage voice menus (IVR)", "ivr", "closed --steps 'hello|play|welcome,bye|hangup|goodbye'"},
	core.SubjectAccessNumber:    {"Manage the numbers of menus, calling cards, callbacks and the echo test", "ivr", "600 --service echo --free"},
	core.SubjectDID:             {"Rent out numbers and route their incoming calls", "dids", "18005550100 --account acme --phone 1001 --rate-table toll-free --monthly-fee 2.50"},
	core.SubjectBoundNumber:     {"Bind caller numbers to a card or an account", "cards", "447700900123 --account acme"},
	core.SubjectCardBatch:       {"Manage batches of calling cards", "cards", "spring --value 10 --currency USD --rate-table sell"},
	core.SubjectFraudRule:       {"Manage limits on calls to risky destinations", "fraud", "barred --prefixes 979 --action forbid"},
	core.SubjectNetworkList:     {"Manage blocked and allowed IP networks (geofences)", "fraud", "home --allow --accounts acme --networks 192.0.2.0/24"},
	core.SubjectAlarmRule:       {"Manage the rules that open and close alarms", "alarms", "gold-asr --metric mapping-asr --subjects gold-sbc --threshold 45"},
	core.SubjectChannel:         {"Manage mail, webhook and chat channels", "alarms", "noc --url smtp://mail.example.com --from tandem@example.com --to noc@example.com --alarms minor"},
	core.SubjectLetterhead:      {"Manage the address and logo on statements", "reports", "default --name 'Example Telecom' --address '1 Wire Street; London'"},
	core.SubjectReportSchedule:  {"Schedule reports and statements by mail", "reports", "morning --report morning --every day --channel post --to noc@example.com"},
	core.SubjectCertificate:     {"Obtain and renew TLS certificates by ACME", "certificates", "main --names sip.example.com --email noc@example.com --accept-terms"},
	core.SubjectPaymentProvider: {"Let customers pay online, through Stripe or another provider", "online-payments", "card --type stripe --return-url https://portal.example.com/ --api-key - --webhook-secret -"},

	core.SubjectIdentityProvider: {"Set up single sign-on with OpenID Connect", "single-sign-on",
		"staff --issuer https://login.example.com --client-id tandem --console-urls https://switch.example.com/ --groups noc:operator"},
	core.SubjectSink: {"Export CDRs and events to other systems", "sinks", "hourly --type file --format csv --node n1"},
}

// AccountTypeUsage is the help of the flag --type of accounts.
const AccountTypeUsage = "customer (pays us), carrier (we pay it) or reseller (a customer with its own customers); default: customer"

// Group returns the CLI command that groups the subcommands for one type of object, such as accounts.
func Group(name string, e *core.Entity, below ...*cobra.Command) *cobra.Command {
	text := entityTexts[e.Kind]
	cmd := cli.Group(name, text.summary, below...)
	cmd.Long = fmt.Sprintf("%s.\nSee tandem help %s.", strings.TrimSuffix(e.Help, "."), text.topic)
	return cmd
}

// Article puts "a" or "an" before the name of an entity.
func Article(name string) string {
	if strings.ContainsAny(name[:1], "aeio") {
		return "an " + name
	}
	return "a " + name
}

// Shorten limits the --help output of a create or set command to the basic settings. It adds the flag --help-all, which
// shows all settings.
func Shorten(cmd *cobra.Command, entities []*core.Entity) {
	all := cmd.Flags().Bool("help-all", false, "show all settings")
	check := cmd.Args
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if *all {
			return pflag.ErrHelp // cobra then calls the help function
		}
		return check(cmd, args)
	}
	cmd.SetHelpFunc(func(cmd *cobra.Command, _ []string) { cmd.Print(settingsHelp(cmd, entities, *all)) })
}

const helpWidth = 120

// settingsHelp returns the help text of a create or set command. The text depends on flags such as --role and --type,
// because different kinds of gateways and accounts have different settings.
func settingsHelp(cmd *cobra.Command, entities []*core.Entity, all bool) string {
	e, others := entities[0], ""
	if len(entities) > 1 {
		others = "For an outbound trunk to a carrier: " + cmd.CommandPath() + " --role routing --help\n"
		if cmd.Flag("role").Value.String() == "routing" {
			e, others = entities[1], "For an inbound trunk from a customer: "+cmd.CommandPath()+" --role mapping --help\n"
		}
	}
	roles := rolesOf(cmd.Flags(), e)
	if e.Kind == core.SubjectAccount && !cmd.Flag("type").Changed {
		others = "For the flags of a carrier or reseller: " + cmd.CommandPath() + " --type carrier --help, or --type reseller --help\n"
	}
	fields := e.Fields().Where(func(f *schema.Field) bool { return roles == nil || f.AppliesTo(roles...) })
	var b strings.Builder
	fmt.Fprintf(&b, "%s.\n%s.\n\nUsage:\n  %s\n", cmd.Short, strings.TrimSuffix(e.Help, "."), cmd.UseLine())
	if cmd.Example != "" {
		fmt.Fprintf(&b, "\nExamples:\n%s\n", cmd.Example)
	}
	own, basic := pflag.NewFlagSet("", pflag.ContinueOnError), fields.Where(func(f *schema.Field) bool { return f.Level == schema.Basic })
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
		if _, isSetting := f.Value.(*settings.Flag); !isSetting && !strings.HasPrefix(f.Name, "help") {
			own.AddFlag(f)
		}
	})
	fmt.Fprintf(&b, "\nCommon flags of %s:\n%s", Article(e.Name()), usages(own, basic))
	var groups []string
	advanced := fields.Where(func(f *schema.Field) bool { return f.Level != schema.Basic })
	for _, f := range advanced {
		if all && !slices.Contains(groups, f.Group) {
			groups = append(groups, f.Group)
			members := advanced.Where(func(other *schema.Field) bool { return other.Group == f.Group })
			fmt.Fprintf(&b, "\n%s:\n%s", strings.TrimSuffix("Advanced flags, "+f.Group, ", "), usages(pflag.NewFlagSet("", pflag.ContinueOnError), members))
		}
	}
	b.WriteString("\n" + others)
	if !all && len(advanced) > 0 {
		fmt.Fprintf(&b, "--help-all shows %s. ", cli.Count(len(advanced), "more flag"))
	}
	fmt.Fprintf(&b, "Global flags: tandem --help. Manual: tandem help %s.\n", entityTexts[e.Kind].topic)
	return b.String()
}

// usages adds a flag for each field to flags, and returns the help of all flags.
func usages(flags *pflag.FlagSet, fields schema.Fields) string {
	settings.BindFields(flags, fields)
	if f := flags.Lookup("type"); f != nil && slices.Contains(fields.Named("type").Values, "carrier") {
		f.Usage = AccountTypeUsage
	}
	return flags.FlagUsagesWrapped(helpWidth)
}

// rolesOf returns the roles (variants) of entity e that the command-line flags select, or nil if they select none. For
// example, --type carrier selects the role "carrier" of an account. An account's default role is "customer".
func rolesOf(flags *pflag.FlagSet, e *core.Entity) (roles []string) {
	if e.Kind == core.SubjectAccount {
		switch flags.Lookup("type").Value.String() {
		case "carrier":
			return []string{"carrier"}
		case "reseller":
			return []string{"customer", "reseller"}
		}
		return []string{"customer"}
	}
	for _, r := range e.Roles {
		f := flags.Lookup(strings.ReplaceAll(r.Setting, "_", "-"))
		if r.Setting == "" || f != nil && f.Changed && strings.HasPrefix(f.Value.String(), r.Prefix) {
			roles = append(roles, r.Name)
		}
	}
	return roles
}

// CreateExamples returns example command lines for "tandem <path> create".
func CreateExamples(path string, entities []*core.Entity) string {
	var lines []string
	for _, e := range entities {
		for args := range strings.SplitSeq(entityTexts[e.Kind].examples, "\n") {
			lines = append(lines, "  tandem "+path+" create "+args)
		}
	}
	return strings.Join(lines, "\n")
}
