// Which screens there are. A new screen is one line here; a new entity of the API needs none.
import { entities, titleOf } from "../lib/schema";
import { hasCustomers, isStaff, may, ownReseller } from "../lib/session";
import { count, t } from "../lib/text";
import type { CardBatch, PaymentProvider } from "../lib/types";
import type { Content } from "../ui/layout";
import { accounts, carriers, customers, phones, resellers } from "./accounts";
import { alarmRules, Alarms, channels } from "./alarms";
import { certificates, signingKeys } from "./certificates";
import {
  Audit,
  BatchCards,
  Blacklist,
  Calls,
  CDRs,
  Company,
  HeaderTrial,
  Help,
  Inventory,
  Invoices,
  NewLogin,
  ObjectFiles,
  OnlinePayments,
  OutgoingMail,
  OwnConnections,
  OwnDIDs,
  Parameters,
  PortalHome,
  Profile,
  RatingRuns,
  Reconcile,
  Reports,
  Sessions,
  Simulator,
  Sounds,
  Tokens,
  Traceback,
  VoiceMenus,
  WebhookAddress,
  WebPhone,
} from "./later";
import { Cluster } from "./cluster";
import { Entities, type Extras } from "./entities";
import { mappingGateways, routingGateways } from "./gateways";
import { networkLists } from "./network-lists";
import { NumberSearch, numberTables } from "./number-tables";
import { numberSets } from "./numbers";
import { Overview } from "./overview";
import { Payments } from "./payments";
import { NewMailing, OwnLedger, OwnPayments, OwnPrices, OwnStatements, ResellerOverview } from "./portal";
import { rateTables } from "./rates";
import { schedules } from "./report-schedules";
import { Incidents, Qualities } from "./routing";
import { sinks } from "./sinks";
import { roles, users } from "./users";

type Screen = { path: string; title: string; content: Content };

function screen(path: string, title: string, content: Content, needs = `GET ${path}`): Screen[] {
  return may(needs) ? [{ path, title, content }] : [];
}

/** entity returns the list of an entity. A list that shows only a part of the entity has an address of its own. */
function entity<T>(path: string, extras: Extras<T> = {}, address = path): Screen[] {
  const described = entities.value.find((e) => e.path === path);
  if (!described) return [];
  return screen(address, extras.title ?? titleOf(described), <Entities entity={described} extras={extras} />, `GET ${path}`);
}

const plain = (...paths: string[]) => paths.flatMap((path) => entity(path));

/** own returns a screen that only the users of a customer, carrier or reseller have. */
const own = (path: string, title: string, content: Content) => (isStaff() ? [] : [{ path, title, content }]);

/** portal returns a screen that only the users of a customer or carrier have. */
const portal = (path: string, title: string, content: Content) => (hasCustomers() ? [] : [{ path, title, content }]);

const customerLogins = (): typeof users => ({
  ...users,
  create: { title: t("New"), form: <NewLogin /> },
  readOnly: (user) => user.account === ownReseller(),
});

function dids() {
  const described = entities.value.find((e) => e.path === "/dids");
  return screen("/dids", t("DIDs"), isStaff() ? described && <Inventory entity={described} /> : <OwnDIDs />);
}

/** files returns the screen that imports and exports one kind of object. */
const files = (address: string, title: string, path: string, verb: string) =>
  screen(address, title, <ObjectFiles key={path} title={title} path={path} verb={verb} />, `GET ${path}/export`);

const home = (): Screen => ({
  path: "/",
  title: t("Overview"),
  content: ownReseller() ? <ResellerOverview /> : isStaff() ? <Overview /> : <PortalHome />,
});

/** An entry of the menu is a screen, followed by the helper objects and tools that are its tabs. */
type Entry = Screen[];

const entry = (...screens: Screen[][]): Entry => screens.flat();

const trafficEntries = () => [
  screen("/calls", t("Live calls"), <Calls />, "GET /calls/search"),
  entry(
    screen("/cdrs", t("CDRs"), <CDRs />),
    isStaff() ? screen("/traceback", t("Traceback"), <Traceback />, "GET /cdrs/traceback") : [],
    entity("/sinks", { ...sinks, title: t("CDR export") }),
  ),
  entry(
    screen("/reports", t("Reports"), <Reports />),
    portal("/charts", t("Charts"), <Overview title={t("Charts")} />),
    entity("/report-schedules", { ...schedules, create: ownReseller() ? { title: t("New"), form: <NewMailing /> } : undefined }),
  ),
  entry(screen("/alarms", t("Alarms"), <Alarms />), entity("/alarm-rules", alarmRules), entity("/channels", channels)),
  entry(screen("/blacklist", t("Blacklist"), <Blacklist />), entity("/network-lists", networkLists)),
  entry(
    screen("/fraud-incidents", t("Fraud"), <Incidents />),
    entity("/fraud-rules"),
    entity("/signing-keys", signingKeys),
    entity("/trust-lists"),
  ),
];

const customerEntries = () => [
  entry(
    entity("/accounts", customers(), "/customers"),
    entity("/accounts", resellers(), "/resellers"),
    entity("/accounts", accounts()),
  ),
  entity("/gateways/mapping", mappingGateways),
  portal("/connection", t("Connection details"), <OwnConnections />),
  entry(
    entity("/phones", phones),
    screen("/browser-phone", t("Browser phone"), <WebPhone />, "POST /phones/{id}/credentials"),
    entity("/domains"),
    files("/phone-files", t("Import or export phones"), "/phones/file", "phone"),
  ),
  entry(dids(), files("/did-files", t("Import or export DIDs"), "/dids", "did")),
  entry(
    screen("/menus", t("Voice menus"), <VoiceMenus />),
    entity("/access-numbers"),
    screen("/sounds", t("Sounds"), <Sounds />),
  ),
  entry(
    entity<CardBatch>("/card-batches", {
      title: t("Calling cards"),
      moreColumns: () => [[t("Number of cards"), (batch) => count(batch.cards), "number", "cards"]],
      summary: (batch) => <BatchCards batch={batch} />,
    }),
    entity("/bound-numbers"),
  ),
];

const routingEntries = () => [
  entry(
    isStaff() ? entity("/accounts", carriers(), "/carriers") : [],
    screen("/reconciliation", t("Reconciliation"), <Reconcile />, "POST /accounts/{id}/reconciliations"),
  ),
  entry(
    entity("/gateways/routing", routingGateways),
    screen("/quality", t("Route quality"), <Qualities />, "GET /routes/quality"),
    plain("/gateway-groups", "/time-rules", "/header-rules"),
    screen("/header-trial", t("Try header rules"), <HeaderTrial />, "POST /routes/try"),
  ),
  screen("/simulator", t("Route simulator"), <Simulator />, "POST /routes/simulate"),
  entry(
    ...["/number-lists", "/number-groups"].map((path) => entity(path, numberSets(path))),
    entity("/number-tables", numberTables),
    entity("/areas"),
    files("/area-files", t("Import or export areas"), "/areas/file", "number area"),
    entity("/lookups"),
    screen("/numbers", t("Find a number"), <NumberSearch />),
  ),
];

const billingEntries = () => [
  own("/prices", t("Prices"), <OwnPrices />),
  entry(
    entity("/rate-tables", rateTables),
    screen("/rating-runs", t("Rate calls again"), <RatingRuns />),
    plain("/packages", "/subscriptions", "/calendars", "/exchange-rates"),
    files("/exchange-rate-files", t("Import or export exchange rates"), "/exchange-rates/file", "rate currency"),
  ),
  screen("/invoices", t("Invoices"), <Invoices />),
  entry(
    screen("/payments", t("Payments"), hasCustomers() ? <Payments /> : <OwnPayments />),
    hasCustomers() ? screen("/online-payments", t("Online payments"), <OnlinePayments />) : [],
    entity<PaymentProvider>("/payment-providers", { summary: (provider) => <WebhookAddress of={provider} /> }),
  ),
  own("/ledger", t("Ledger"), <OwnLedger />),
  own("/statements", t("Statements"), <OwnStatements />),
];

const settingsEntries = (unplaced: Screen[]) => [
  entry(screen("/company", t("Your company"), <Company />, "GET /letterheads"), entity("/letterheads")),
  screen("/mail", t("Outgoing mail"), <OutgoingMail />, "GET /channels"),
  entry(
    entity("/users", ownReseller() ? customerLogins() : users),
    entity("/roles", roles),
    entity("/identity-providers"),
    screen("/sessions", t("Sessions"), <Sessions />),
    screen("/tokens", t("Tokens"), <Tokens />),
  ),
  entry(screen("/params", t("Parameters"), <Parameters />), unplaced),
  entry(screen("/cluster", t("Cluster"), <Cluster />, "GET /nodes"), entity("/certificates", certificates)),
  screen("/audit", t("Audit trail"), <Audit />),
];

/** menu returns the entries that the user may see. An entity that no entry names becomes a tab of Parameters. */
export function menu(): [heading: string, entries: Entry[]][] {
  const groups: [string, Entry[]][] = [
    [t("Traffic"), trafficEntries()],
    [hasCustomers() ? t("Customers") : t("Account"), customerEntries()],
    [t("Routing"), routingEntries()],
    [t("Billing"), billingEntries()],
  ];
  const placed = [...groups.flatMap(([, entries]) => entries), ...settingsEntries([])].flat().map((s) => s.path);
  const unplaced = entities.value.map((e) => e.path).filter((path) => !placed.includes(path));
  groups.push([t("Settings"), settingsEntries(plain(...unplaced))]);
  return groups.map(([heading, entries]) => [heading, entries.filter((screens) => screens.length)]);
}

/** unlisted returns the screens that are outside the groups of the menu. */
export const unlisted = (): Entry[] => [
  [home()],
  screen("/help", t("Help"), <Help />, "GET /session"),
  screen("/profile", t("Your login"), <Profile />, "GET /session"),
];
