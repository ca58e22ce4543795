// Which screens there are. A new screen is one line here; a new entity of the API needs none.
import { entities, titleOf } from "../lib/schema";
import { hasCustomers, isStaff, may, ownReseller } from "../lib/session";
import { t } from "../lib/text";
import type { CardBatch, PaymentProvider } from "../lib/types";
import type { Content } from "../ui/layout";
import { accounts, carriers, customers, phones, resellers } from "./accounts";
import { alarmRules, Alarms, channels } from "./alarms";
import { Audit } from "./audit";
import { certificates, signingKeys } from "./certificates";
import {
  BatchCards,
  Blacklist,
  Calls,
  HeaderTrial,
  Help,
  Invoices,
  OnlinePayments,
  Inventory,
  InventoryFiles,
  OwnDIDs,
  Parameters,
  Profile,
  Reconcile,
  Sessions,
  Simulator,
  Sounds,
  Tokens,
  Traceback,
  WebhookAddress,
} from "./later";
import { CDRs } from "./cdrs";
import { Cluster } from "./cluster";
import { Entities, type Extras } from "./entities";
import { mappingGateways, routingGateways } from "./gateways";
import { NewLogin } from "./logins";
import { NumberSearch, numberTables } from "./number-tables";
import { numberSets } from "./numbers";
import { Overview } from "./overview";
import { Payments } from "./payments";
import { ResellerOverview, NewLetterhead, NewMailing, OwnLedger, OwnPrices, OwnStatements } from "./portal";
import { rateTables } from "./rates";
import { letterheads, Reports, schedules } from "./reports";
import { fraudRules, Incidents, Qualities } from "./routing";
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

const customerLogins = (): typeof users => ({
  ...users,
  create: { title: t("New"), form: <NewLogin /> },
  readOnly: (user) => user.account === ownReseller(),
});

function dids() {
  const described = entities.value.find((e) => e.path === "/dids");
  return screen("/dids", t("DIDs"), isStaff() ? described && <Inventory entity={described} /> : <OwnDIDs />);
}

const home = (): Screen => ({ path: "/", title: t("Overview"), content: ownReseller() ? <ResellerOverview /> : <Overview /> });

/** menu returns the screens that the user may see, in at most eight groups. Rarely used groups start folded. */
export function menu(): [heading: string, screens: Screen[], folded?: boolean][] {
  const groups: [string, Screen[][], boolean?][] = [
    [
      hasCustomers() ? t("Customers") : t("Account"),
      [
        entity("/accounts", customers(), "/customers"),
        entity("/accounts", resellers(), "/resellers"),
        entity("/gateways/mapping", mappingGateways),
        entity("/phones", phones),
        entity("/domains"),
        dids(),
      ],
    ],
    [
      t("Carriers"),
      [
        isStaff() ? entity("/accounts", carriers(), "/carriers") : [],
        entity("/gateways/routing", routingGateways),
        plain("/gateway-groups", "/time-rules", "/header-rules"),
        screen("/header-trial", t("Try header rules"), <HeaderTrial />, "POST /routes/try"),
        screen("/quality", t("Route quality"), <Qualities />, "GET /routes/quality"),
      ],
    ],
    [
      t("Numbers"),
      [
        screen("/numbers", t("Find a number"), <NumberSearch />),
        screen("/did-files", t("Import or export DIDs"), <InventoryFiles />, "GET /dids/export"),
        screen("/blacklist", t("Blacklist"), <Blacklist />),
        ...["/number-lists", "/number-groups"].map((path) => entity(path, numberSets(path))),
        entity("/number-tables", numberTables),
        plain("/areas", "/lookups"),
        entity("/signing-keys", signingKeys),
        plain("/trust-lists", "/access-numbers", "/menus", "/bound-numbers"),
      ],
      true,
    ],
    [
      t("Rates"),
      [
        own("/prices", t("Prices"), <OwnPrices />),
        entity("/rate-tables", rateTables),
        plain("/packages", "/calendars", "/exchange-rates"),
      ],
      true,
    ],
    [
      t("Billing"),
      [
        screen("/invoices", t("Invoices"), <Invoices />),
        screen("/payments", t("Payments"), <Payments />),
        screen("/online-payments", t("Online payments"), <OnlinePayments />),
        entity("/accounts", accounts()),
        own("/ledger", t("Ledger"), <OwnLedger />),
        own("/statements", t("Statements"), <OwnStatements />),
        entity<PaymentProvider>("/payment-providers", { summary: (provider) => <WebhookAddress of={provider} /> }),
        plain("/subscriptions"),
        entity<CardBatch>("/card-batches", { summary: (batch) => <BatchCards batch={batch} /> }),
        screen("/reconciliation", t("Reconciliation"), <Reconcile />, "POST /accounts/{id}/reconciliations"),
        entity("/report-schedules", {
          ...schedules,
          create: ownReseller() ? { title: t("New"), form: <NewMailing /> } : undefined,
        }),
        entity("/letterheads", {
          ...letterheads,
          create: ownReseller() ? { title: t("New"), form: <NewLetterhead /> } : undefined,
        }),
      ],
      true,
    ],
    [
      t("Traffic"),
      [
        screen("/calls", t("Live calls"), <Calls />, "GET /calls/search"),
        screen("/cdrs", t("Call records"), <CDRs />),
        isStaff() ? screen("/traceback", t("Traceback"), <Traceback />, "GET /cdrs/traceback") : [],
        screen("/reports", t("Reports"), <Reports />),
        screen("/simulator", t("Route simulator"), <Simulator />, "POST /routes/simulate"),
      ],
    ],
    [
      t("Alarms"),
      [
        screen("/alarms", t("Alarms"), <Alarms />),
        entity("/alarm-rules", alarmRules),
        entity("/channels", channels),
        screen("/fraud-incidents", t("Fraud"), <Incidents />),
        entity("/fraud-rules", fraudRules),
      ],
      true,
    ],
  ];
  const settings = [
    screen("/cluster", t("Cluster"), <Cluster />, "GET /nodes"),
    screen("/params", t("Parameters"), <Parameters />),
    entity("/sinks", sinks),
    entity("/certificates", certificates),
    screen("/sounds", t("Sounds"), <Sounds />),
    entity("/users", ownReseller() ? customerLogins() : users),
    entity("/roles", roles),
    screen("/sessions", t("Sessions"), <Sessions />),
    screen("/tokens", t("Tokens"), <Tokens />),
    screen("/audit", t("Audit trail"), <Audit />),
    screen("/help", t("Help"), <Help />, "GET /session"),
  ];
  groups.push([t("Settings"), settings, true]);
  const placed = new Set(groups.flatMap(([, items]) => items.flat().map((s) => s.path)));
  settings.splice(2, 0, plain(...entities.value.map((e) => e.path).filter((path) => !placed.has(path))));
  return groups.map(([heading, items, folded]) => [heading, items.flat(), folded && isStaff()]);
}

export const screens = () => [
  home(),
  ...menu().flatMap(([, items]) => items),
  ...screen("/profile", t("Your login"), <Profile />, "GET /session"),
];
