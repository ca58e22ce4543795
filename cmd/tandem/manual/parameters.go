package manual

import (
	"fmt"
	"slices"
	"strings"

	"tandem/fsm/core"
)

// counterparts holds advice for the VOS3000 parameters that have no equivalent parameter in Tandem.
var counterparts = []struct{ names, advice string }{
	{"EXTERNAL_SEND_CDR", "Create a sink of type webhook, postgres, clickhouse, nats or radius. See `tandem help sinks`."},
	{"SS_CDR_RECORD_TO_FILE", "Create a sink with `--type file --format pipe`. See `tandem help sinks`."},
	{"SS_GATEWAY_ASR_CALCULATE", "ASR is always measured. To route by it, add `asr` to the parameter ROUTE_ORDER."},
	{"SS_GATEWAY_ASR_ROUTE_SORT_CONFIG", "Put `asr` at the position that you want in the parameter ROUTE_ORDER. See `tandem help routing`."},
	{
		"SS_GATEWAY_FEE_RATE_ROUTE_SORT_CONFIG SERVER_GATEWAY_ROUTE_FEE_RATE_SORT_CONFIG",
		"Put `cost` at the position that you want in the parameter ROUTE_ORDER. See `tandem help lcr`.",
	},
	{
		"SS_GATEWAY_FEE_RATE_ROUTE_BEFORE_ASR SERVER_GATEWAY_ROUTE_FEE_RATE_BEFORE_QUALITY",
		"Set the parameter ROUTE_ORDER to `cost,asr` or `asr,cost`. See `tandem help lcr`.",
	},
	{"SS_QOS_SIGNAL", "Set `qos` in the `[sip]` section of each node's configuration file. The default is 160 (0xa0)."},
	{"SS_QOS_RTP", "Set `qos` in the `[media]` section of each node's configuration file. The default is 160 (0xa0)."},
	{"SS_SIP_RESEND_INTERVAL", "Retransmissions follow RFC 3261, starting at 500 ms. SS_SIP_TIMEOUT_INVITE sets how long to wait for a response to an INVITE."},
	{"SS_SIP_USER_AGENT_EXPIRE", "Set `--expires` on the routing gateway that registers."},
	{"SS_SIP_USER_AGENT_RETRY_DELAY", "This delay is fixed: a failed registration is retried after 60 s, or after the carrier's Retry-After."},
	{"FORWARD_SIGNAL_REWRITE_SEQUENCE", "A routing gateway uses the numbers of its `--caller-pool` in turn, or at random with `--pool-random`."},
}

// Counterpart takes the name of a VOS3000 parameter that Tandem does not have, and returns advice on what to use
// instead. It ignores case, and returns "" if it has no advice for the name.
func Counterpart(name string) string {
	for _, c := range counterparts {
		if slices.Contains(strings.Fields(c.names), strings.ToUpper(name)) {
			return c.advice
		}
	}
	return ""
}

// parametersPage generates the reference of system parameters from the registry.
func parametersPage() Page {
	var b strings.Builder
	b.WriteString("# System parameters\n\n" +
		"A parameter applies to the whole cluster. Change it with `tandem param set NAME VALUE`, or on the console's screen \"Parameters\".\n" +
		"Parameters that exist in VOS3000 have the same names here. The last section covers the other parameters of VOS3000.\n")
	all := core.Registry()
	slices.SortStableFunc(all, func(a, b core.Parameter) int { return strings.Compare(a.Group, b.Group) })
	for i, p := range all {
		if i == 0 || p.Group != all[i-1].Group {
			fmt.Fprintf(&b, "\n## Parameters for %s\n\n| Name | Meaning | Default | Values |\n|---|---|---|---|\n", p.Group)
		}
		names := strings.Join(append([]string{p.Name}, p.Aliases...), "`, `")
		fmt.Fprintf(&b, "| `%s` | %s | %s | %s |\n", names, p.About, p.Default, p.Range())
	}
	b.WriteString("\n## Other parameters of VOS3000\n\n| Name | In Tandem |\n|---|---|\n")
	for _, c := range counterparts {
		fmt.Fprintf(&b, "| `%s` | %s |\n", strings.ReplaceAll(c.names, " ", "`, `"), c.advice)
	}
	return NewPage("parameters", Reference, b.String())
}
