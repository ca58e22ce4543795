// Which screens there are. A new screen is one line here; a new entity of the API needs none.
import { entities, titleOf } from "../lib/schema";
import { isStaff, may, ownAgent } from "../lib/session";
import { t } from "../lib/text";
import type { Content } from "../ui/layout";
import { Profile, Sessions, Tokens, users } from "./access";
import { accounts, phones } from "./accounts";
import { Alarms, channels } from "./alarms";
import { Audit } from "./audit";
import { Blacklist } from "./blacklist";
import { Sounds } from "./call-control";
import { Calls } from "./calls";
import { CDRs } from "./cdrs";
import { Cluster } from "./cluster";
import { Entities, type Extras } from "./entities";
import { mappingGateways, routingGateways } from "./gateways";
import { Help } from "./help";
import { NumberSearch, numberTables } from "./number-tables";
import { numberSets } from "./numbers";
import { Overview } from "./overview";
import { Parameters } from "./parameters";
import { AgentOverview, OwnLedger, OwnPrices, OwnStatements } from "./portal";
import { rateTables } from "./rates";
import { Reconcile } from "./reconcile";
import { letterheads, Reports, schedules } from "./reports";
import { fraudRules, Incidents, Qualities } from "./routing";
import { Simulator } from "./simulator";
import { sinks } from "./sinks";

type Screen = { path: string; title: string; content: Content };

function screen(path: string, title: string, content: Content, needs = `GET ${path}`): Screen[] {
  return may(needs) ? [{ path, title, content }] : [];
}

function entity<T>(path: string, extras: Extras<T> = {}): Screen[] {
  const described = entities.value.find((e) => e.path === path);
  return described ? screen(path, titleOf(described), <Entities entity={described} extras={extras} />) : [];
}

/** menu returns the screens that the user may see, under their headings. */
export function menu(): [heading: string, screens: Screen[], folded?: boolean][] {
  const traffic = [
    screen("/", t("Overview"), ownAgent() ? <AgentOverview /> : <Overview />, "GET /session"),
    screen("/alarms", t("Alarms"), <Alarms />),
    screen("/calls", t("Live calls"), <Calls />, "GET /calls/search"),
    screen("/cdrs", t("Call records"), <CDRs />),
    screen("/simulator", t("Route simulator"), <Simulator />, "POST /routes/simulate"),
    screen("/quality", t("Route quality"), <Qualities />, "GET /routes/quality"),
    screen("/fraud-incidents", t("Fraud"), <Incidents />),
    screen("/blacklist", t("Blacklist"), <Blacklist />),
  ].flat();
  const business = [
    isStaff()
      ? []
      : [
          { path: "/ledger", title: t("Ledger"), content: <OwnLedger /> },
          { path: "/statements", title: t("Statements"), content: <OwnStatements /> },
          { path: "/prices", title: t("Prices"), content: <OwnPrices /> },
        ],
    screen("/reports", t("Reports"), <Reports />),
    entity("/accounts", accounts),
    entity("/gateways/mapping", mappingGateways),
    entity("/gateways/routing", routingGateways),
    entity("/phones", phones),
    entity("/rate-tables", rateTables),
    screen("/reconciliation", t("Reconciliation"), <Reconcile />, "POST /accounts/{id}/reconciliations"),
  ].flat();
  const system = [
    screen("/cluster", t("Cluster"), <Cluster />, "GET /nodes"),
    entity("/report-schedules", schedules),
    entity("/letterheads", letterheads),
    screen("/params", t("Parameters"), <Parameters />),
    entity("/sinks", sinks),
    screen("/sounds", t("Sounds"), <Sounds />),
    screen("/audit", t("Audit trail"), <Audit />),
    entity("/channels", channels),
    entity("/users", users),
    screen("/sessions", t("Sessions"), <Sessions />),
    screen("/tokens", t("Tokens"), <Tokens />),
    screen("/help", t("Help"), <Help />, "GET /session"),
  ].flat();
  const lists = [
    screen("/numbers", t("Find a number"), <NumberSearch />),
    ...["/number-lists", "/number-groups"].map((path) => entity(path, numberSets(path))),
    entity("/number-tables", numberTables),
    entity("/fraud-rules", fraudRules),
  ].flat();
  const placed = new Set([...traffic, ...lists, ...business, ...system].map((s) => s.path));
  const others = entities.value.flatMap((e) => (placed.has(e.path) ? [] : entity(e.path)));
  return [
    [t("Traffic"), traffic],
    [t("Business"), business],
    [t("Rules and lists"), [...lists, ...others], isStaff()],
    [t("System"), system],
  ];
}

export const screens = () => [
  ...menu().flatMap(([, items]) => items),
  ...screen("/profile", t("Your login"), <Profile />, "GET /session"),
];
