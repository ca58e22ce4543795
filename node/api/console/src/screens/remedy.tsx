// Buttons that lead from an alarm or a rejected call to the screen where the cause can be fixed.
import { useGet } from "../lib/data";
import { child, type Query, to } from "../lib/route";
import { t } from "../lib/text";
import type { Attempt, RoutingGateway, Skipped, Symptom } from "../lib/types";
import { useScreens } from "../ui/navigation";

type Link = [title: string, path: string, query?: Query];

/** Links leaves out links to screens that the user may not open, and links to an unknown object. */
function Links({ links }: { links: Link[] }) {
  const paths = useScreens().map((s) => s.path);
  const usable = links.filter(([, path, query = {}]) => paths.includes(path) && (!("open" in query) || query.open));
  if (!usable.length) return null;
  return (
    <div class="row">
      {usable.map(([title, path, query]) => (
        <a class="button" href={to(path, query)}>
          {title}
        </a>
      ))}
    </div>
  );
}

type RemedyProps = {
  /** reason is the result code of a simulation or the end reason of a CDR. */
  reason?: string;
  of: { account?: string; mapping_gateway?: string; callee?: string; attempts?: Attempt[] };
  /** skipped lists the routing gateways that could not take the call. */
  skipped?: Skipped[];
};

export function Remedy({ reason = "", of: { account, mapping_gateway, callee, attempts = [] }, skipped = [] }: RemedyProps) {
  const settings: Link = [t("Account settings"), "/accounts", { open: account, tab: "settings" }];
  const rates: Link = [t("Customer's rates"), "/accounts", { open: account, tab: "rates" }];
  const trunk: Link = [
    t("Gateway settings"),
    "/gateways/mapping",
    { open: !mapping_gateway?.startsWith("phone:") && mapping_gateway, tab: "settings" },
  ];
  const last = attempts.findLast(({ gateway }) => !gateway.includes(":"))?.gateway;
  const seesGateways = useScreens().some((s) => s.path === "/gateways/routing");
  const remedies: [RegExp, ...Link[]][] = [
    [/^no-money$/, [t("Book a payment"), "/accounts", { open: account }], settings],
    [/^no-rate$/, rates, trunk],
    [/^no-route$/, [t("Routing gateways"), "/gateways/routing"]],
    [
      /^failed$/,
      [t("Test the gateway"), "/gateways/routing", { open: last, tab: "ping" }],
      [t("Gateway settings"), "/gateways/routing", { open: last, tab: "settings" }],
    ],
    [/^unknown-source$/, [t("Mapping gateways"), "/gateways/mapping"]],
    [/blocked$/, [t("Blacklist"), "/blacklist"]],
    [/^(fraud.*|blocked)$/, [t("Fraud"), "/fraud-incidents"]],
    [/^(locked|expired|daily-spend)$/, settings],
    [/(limit|forbidden)$|^(cps|bad-number|wrong-address)$/, settings, trunk],
  ];
  return (
    <>
      {/^no-(rate|route)$/.test(reason) && callee?.startsWith("0") && (
        <p>
          {t(
            "The number starts with 0 instead of a country code. A dial plan of the mapping gateway can remove the leading 0 or 00.",
          )}
        </p>
      )}
      {seesGateways &&
        /^(no-route|failed)$/.test(reason) &&
        skipped.slice(0, 3).map((k) => <SkipRemedy of={k} customerRates={rates} />)}
      <Links links={remedies.flatMap(([reasons, ...links]) => (reasons.test(reason) ? links : []))} />
    </>
  );
}

/** SkipRemedy links to the cause for which a routing gateway was left out. The reasons are those of package route. */
function SkipRemedy({ of: { gateway, reason }, customerRates }: { of: Skipped; customerRates: Link }) {
  const open = useGet<RoutingGateway>(child("/gateways/routing", gateway)).data?.account;
  const remedies: [RegExp, Link][] = [
    [/carrier rate|profit|lose money/, [t("Rates of the carrier {0}", open ?? ""), "/accounts", { open, tab: "rates" }]],
    [/profit|lose money/, customerRates],
    [/carrier (account|balance)/, [t("Account of the carrier {0}", open ?? ""), "/accounts", { open }]],
    [/exchange rate/, [t("Exchange rates"), "/exchange-rates"]],
    [/blacklisted/, [t("Blacklist"), "/blacklist"]],
    [/OPTIONS|all failed/, [t("Test the gateway"), "/gateways/routing", { open: gateway, tab: "ping" }]],
    [/./, [t("Open {0}", gateway), "/gateways/routing", { open: gateway, tab: "settings" }]],
  ];
  return <Links links={remedies.filter(([reasons]) => reasons.test(reason)).map(([, link]) => link)} />;
}

export function AlarmRemedy({ of: { kind, subject } }: { of: Symptom }) {
  const open = subject;
  const remedies: [RegExp, ...Link[]][] = [
    [/^balance$/, [t("Book a payment"), "/accounts", { open }]],
    [/^gateway$/, [t("Test the gateway"), "/gateways/routing", { open, tab: "ping" }]],
    [/^(gateway|registration)$/, [t("Gateway settings"), "/gateways/routing", { open, tab: "settings" }]],
    [/^(quality|routing-.*)$/, [t("Show traffic"), "/gateways/routing", { open }], [t("Route quality"), "/quality"]],
    [/^(no-ack|mapping-.*)$/, [t("Show traffic"), "/gateways/mapping", { open }]],
    [
      /^(loss|spend|call-duration)$/,
      [t("Show traffic"), "/accounts", { open, tab: "traffic" }],
      [t("Rates"), "/accounts", { open, tab: "rates" }],
    ],
    [/^fraud$/, [t("Review the incident"), "/fraud-incidents"]],
    [/^phone$/, [t("Open {0}", open), "/phones", { open }]],
    [/^sink$/, [t("Open {0}", open), "/sinks", { open }]],
    [/^mailing$/, [t("Open {0}", open), "/report-schedules", { open }]],
    [/^undelivered$/, [t("Undelivered"), "/alarms", { tab: "undelivered" }]],
    [/^reaper$/, [t("Show these calls"), "/cdrs", { reason: "reaped" }]],
    [/^external$/],
    [
      /^(node|quorum|lease|disk|clock|time|address|link|certificate|state|snapshot|backup|invariant|panic|command|records|overload|ports)$/,
      [t("Show the cluster"), "/cluster"],
    ],
  ];
  const matching = remedies.filter(([kinds]) => kinds.test(kind));
  return (
    <Links
      links={matching.length ? matching.flatMap(([, ...links]) => links) : [[t("Show the rule"), "/alarm-rules", { open: kind }]]}
    />
  );
}
