// The lists of customers, resellers and carriers, the page of one account, and phones.
import { change } from "../lib/api";
import { useGet, useList, usePages } from "../lib/data";
import { exportList } from "../lib/export";
import { child, go, here, to, useRoute } from "../lib/route";
import { isStaff, may, mayOnboard, notOwnAccount, ownReseller } from "../lib/session";
import { aligned, cents, clock, count, label, money, t } from "../lib/text";
import type { Account, Alarm, Phone, RateTable, Traffic, Transfer } from "../lib/types";
import { zone } from "../lib/zone";
import { Task } from "../ui/feedback";
import { Action, Form, Input } from "../ui/form";
import { Badge, Card, Facts, type Tab, Tile, type Tone } from "../ui/layout";
import { type Column, Table } from "../ui/table";
import { AlarmList } from "./alarms";
import { PeriodInput } from "./cdr-journal";
import { PhoneConnection } from "./connection";
import { type Extras, Ref } from "./entities";
import { GatewaysOf, Load } from "./gateways";
import {
  BillingZone,
  DIDsOf,
  InvoicesOf,
  Ladder,
  LoginsOf,
  NewCarrier,
  NewCustomer,
  NewReseller,
  Purchases,
  Records,
  Statements,
} from "./later";
import { Payment, PaymentList, standing } from "./payments";
import { mayImport, Prices } from "./rates";
import { Quality, qualityColumns } from "./traffic";

const pathOf = (a: Account) => child("/accounts", a.id);
const roleOf = (a: Account) =>
  a.type === "carrier" ? t("Carrier") : a.is_reseller ? t("Reseller") : a.is_card ? t("Calling card") : t("Customer");

/** accountColumns returns the columns of a list of accounts. The given columns follow the name. */
export const accountColumns = (...more: Column<Account>[]): Column<Account>[] => [
  [t("Name"), (a) => a.name, undefined, "name"],
  ...more,
  [t("State"), (a) => <State of={a} />, undefined, "state"],
  [t("Rate table"), (a) => <Ref path="/rate-tables" id={a.rate_table} />, undefined, "rate_table"],
  [t("Live calls"), (a) => <Load of={a} />, "number", "live"],
  [
    t("Days left"),
    (a) => a.days_left !== undefined && (a.days_left > 365 ? t("Over a year") : a.days_left),
    "number",
    "days_left",
  ],
  [t("Balance"), (a) => <Standing of={a} />, "number", "balance"],
];

const payerColumns = (...more: Column<Account>[]) =>
  accountColumns(...more).toSpliced(-2, 0, [t("Spent today"), (a) => cents(a.spent), "number", "spent"]);

const runningOut = () => ({ name: "running-out", title: t("Runs out within 7 days"), where: "days_left<7", sort: "days_left" });

/** accounts is the list of all accounts. Links to an account lead here, because they need not know its role. */
export const accounts = (): Extras<Account> => ({
  help: t("All customers, resellers and carriers."),
  columns: () => accountColumns([t("Role"), roleOf]),
  views: [runningOut(), { name: "locked", title: t("Locked"), where: "state=locked" }],
  bulk: [
    { title: t("Lock"), effect: t("New calls are rejected until you unlock the account."), patch: () => ({ locked: true }) },
    { title: t("Unlock"), effect: t("The account can be used for calls again."), patch: () => ({ locked: false }) },
    {
      title: t("Change rate table"),
      effect: t("New calls are priced with this rate table. Earlier charges do not change."),
      patch: ({ rate_table }) => ({ rate_table }),
      fields: <Input name="rate_table" title={t("Rate table")} suggest="/rate-tables" required />,
    },
  ],
  where: notOwnAccount(),
  pageTitle: (a) => `${roleOf(a)} ${a.id}${a.name ? ` · ${a.name}` : ""}`,
  readOnly: (a) => a.id === ownReseller(),
  summary: (a) => <Balance of={a} />,
  actions: (a) => (
    <>
      <Payment account={a} kind="topups" />
      <Payment account={a} kind="adjustments" />
      <Action
        title={a.locked ? t("Unlock") : t("Lock")}
        subject={a.id}
        needs="POST /accounts/{id}/lock"
        run={() => change("POST", `${pathOf(a)}/${a.locked ? "unlock" : "lock"}`)}
      >
        <p>
          {a.locked ? t("The account can be used for calls again.") : t("New calls are rejected until you unlock the account.")}
        </p>
      </Action>
    </>
  ),
  tabs: tabsOf,
});

const Total = ({ title, amount, currency }: { title: string; amount: string; currency: string }) => (
  <span>
    {title} <b>{cents(amount, currency)}</b>
  </span>
);

function payers(where: string): Extras<Account> {
  const all = accounts();
  return {
    ...all,
    where: [where, all.where].filter(Boolean).join(),
    views: all.views!.toSpliced(
      1,
      0,
      { name: "low", title: t("Low balance"), where: "state=low", sort: "balance" },
      { name: "empty", title: t("No money"), where: "state=empty" },
      { name: "in-debt", title: t("In debt"), where: "balance<0", sort: "balance" },
    ),
    totals: (sums, currency) => [
      <Total title={t("Balance")} amount={sums.balance} currency={currency} />,
      <Total title={t("Spent today")} amount={sums.spent} currency={currency} />,
    ],
  };
}

export const customers = (): Extras<Account> => ({
  ...payers("type=customer,is_reseller=false,is_card=false"),
  title: t("Customers"),
  help: t("Customers send you calls and pay for them."),
  columns: () => payerColumns([t("Reseller"), (a) => <Ref path="/accounts" id={a.reseller} />, undefined, "reseller"]),
  create: mayOnboard("/gateways/mapping") ? { title: t("New customer"), form: <NewCustomer /> } : undefined,
});

export const resellers = (): Extras<Account> => ({
  ...payers("is_reseller=true"),
  title: t("Resellers"),
  help: t("Resellers buy calls from you and sell them to their own customers."),
  columns: () => payerColumns(),
  create: mayOnboard("/gateways/mapping") ? { title: t("New reseller"), form: <NewReseller /> } : undefined,
});

export const carriers = (): Extras<Account> => ({
  ...accounts(),
  title: t("Carriers"),
  help: t("Carriers deliver your calls, and you pay them."),
  where: "type=carrier",
  columns: () => accountColumns(),
  views: [
    runningOut(),
    { name: "owed", title: t("We owe"), where: "balance>0", sort: "-balance" },
    { name: "prepaid", title: t("Prepaid left"), where: "balance<0", sort: "balance" },
  ],
  totals({ balance }, currency) {
    const [title, amount] = standing({ type: "carrier", balance });
    return <Total title={t("{0}, net", title)} amount={amount} currency={currency} />;
  },
  create: mayOnboard("/gateways/routing") ? { title: t("New carrier"), form: <NewCarrier /> } : undefined,
});

function tabsOf(a: Account): (Tab | false)[] {
  const carrier = a.type === "carrier";
  return [
    { name: "summary", title: t("Summary"), content: <Summary of={a} /> },
    may("GET /payments") && {
      name: "payments",
      group: t("Billing"),
      title: t("Payments"),
      content: <PaymentList search={{ account: a.id }} empty={t("No payments yet.")} />,
    },
    !carrier &&
      may("GET /invoices") && {
        name: "invoices",
        group: t("Billing"),
        title: t("Invoices"),
        content: <InvoicesOf account={a} />,
      },
    !!a.is_reseller && { name: "customers", title: t("Customers"), content: <CustomersOf reseller={a.id} /> },
    may("GET /gateways/mapping") &&
      a.id !== ownReseller() && { name: "gateways", title: t("Trunks"), content: <GatewaysOf account={a} /> },
    !carrier && may("GET /dids") && { name: "dids", title: t("DIDs"), content: <DIDsOf account={a} /> },
    may("GET /rate-tables") && { name: "rates", group: t("Rates"), title: t("Rates"), content: <RatesOf account={a} /> },
    may("GET /traffic") && {
      name: "traffic",
      group: t("Traffic"),
      title: t("Traffic"),
      content: <Quality by={carrier ? "carrier" : "account"} name={a.id} />,
    },
    may("GET /cdrs") && { name: "cdrs", group: t("Traffic"), title: t("CDRs"), content: <Records search={{ account: a.id }} /> },
    may("GET /users") && a.id !== ownReseller() && { name: "logins", title: t("Logins"), content: <LoginsOf account={a.id} /> },
    may("GET /payments") && { name: "ledger", group: t("Billing"), title: t("Ledger"), content: <Ledger of={a} /> },
    may("GET /payments") &&
      may("GET /reports") && {
        name: "statements",
        group: t("Billing"),
        title: t("Statements"),
        content: <Statements account={a.id} since={a.created} />,
      },
    !carrier && { name: "packages", group: t("Rates"), title: t("Packages"), content: <Purchases of={a} /> },
  ];
}

export function State({ of: a }: { of: Account }) {
  const states: Record<Account["state"], [Tone, string]> = {
    active: ["good", t("Active")],
    low: ["warn", t("Low balance")],
    empty: ["bad", t("No money")],
    expired: ["bad", t("Expired")],
    locked: ["bad", a.overdue_lock ? t("Locked: invoice overdue") : a.reseller_lock ? t("Stopped by its reseller") : t("Locked")],
  };
  const cause = a.state === "locked" ? "locked" : a.state === "expired" && "expiry";
  const off = a.turned_off?.find((off) => off.setting === cause);
  if (off) return <Badge tone="warn">{t("{0}, but turned off by {1}", states[a.state][1], off.by)}</Badge>;
  return <Badge tone={states[a.state][0]}>{states[a.state][1]}</Badge>;
}

function Standing({ of: a }: { of: Account }) {
  const [title, amount] = standing(a);
  return (
    <>
      {a.type === "carrier" && <small>{title} </small>}
      <b title={money(amount)}>{cents(amount, a.currency)}</b>
    </>
  );
}

export function Balance({ of: a }: { of: Account }) {
  const [title, amount] = standing(a);
  const rounded = (amount: string) => <span title={money(amount)}>{cents(amount)}</span>;
  return (
    <div class="tiles">
      <Tile title={`${title} · ${a.currency}`} value={rounded(amount)} note={<State of={a} />} />
      {a.type === "carrier" ? (
        isStaff() &&
        !!a.max_owed && (
          <Tile title={t("Available")} value={rounded(a.available)} note={`${t("Credit limit")} ${cents(a.max_owed)}`} />
        )
      ) : (
        <>
          <Tile title={t("Available")} value={rounded(a.available)} note={`${t("Reserved")} ${cents(a.reserved)}`} />
          {!!Number(a.gift) && <Tile title={t("Call credit")} value={rounded(a.gift!)} />}
          {!!Number(a.arrears) && <Tile title={t("Arrears")} value={rounded(a.arrears!)} />}
          <Tile title={t("Spent today")} value={rounded(a.spent)} />
        </>
      )}
      <Tile
        title={t("Live calls")}
        value={<a href={may("GET /calls/search") ? to("/calls", { q: a.id }) : undefined}>{count(a.live)}</a>}
      />
    </div>
  );
}

export function CustomersOf({ reseller, title = t("Customers") }: { reseller: string; title?: string }) {
  const add = may("PUT /accounts/{id}") && (
    <a class="button" href={to("/customers", { create: true, reseller })}>
      {t("New customer")}
    </a>
  );
  return (
    <Card title={title} actions={add}>
      <Table
        list={usePages<Account>("/accounts", { where: `reseller=${reseller},is_card=false` })}
        link={(a) => to("/customers", { open: a.id })}
        columns={[["ID", (a) => a.id], ...payerColumns()]}
        empty={t("No customers yet.")}
      />
    </Card>
  );
}

function RatesOf({ account: a }: { account: Account }) {
  const table = useGet<RateTable>(!!a.rate_table && child("/rate-tables", a.rate_table)).data;
  const choose = a.id !== ownReseller() && (
    <Action
      title={t("Change rate table")}
      subject={a.id}
      needs="PATCH /accounts/{id}"
      run={(body, key) => change("PATCH", pathOf(a), { key, body })}
    >
      <p>{t("New calls are priced with this rate table. Earlier charges do not change.")}</p>
      <Input name="rate_table" title={t("Rate table")} value={a.rate_table} suggest="/rate-tables" required />
    </Action>
  );
  return (
    <>
      <div class="heading">
        {a.rate_table ? (
          <p>
            {t("Rate table")} <Ref path="/rate-tables" id={a.rate_table} />.{" "}
            <small>{t("Price changes affect all accounts that use this rate table.")}</small>
          </p>
        ) : (
          <p class="notice warn">
            {t("This account has no rate table, so its calls have no price unless its gateways have their own rate tables.")}
          </p>
        )}
        {choose}
        {table && mayImport(table) && (
          <a class="button" href={to("/rate-tables", { open: table.id, tab: "import" })}>
            {t("Import a rate deck")}
          </a>
        )}
      </div>
      {table && <Prices of={table} />}
    </>
  );
}

/** Summary shows what needs attention, the account's terms, and its recent traffic and payments. */
function Summary({ of: a }: { of: Account }) {
  const alarms = useList<Alarm>(may("GET /alarms") && "/alarms").data?.items.filter(({ group }) =>
    [a.type, "balance", "fraud"].some((kind) => group.split("/")[0] === `${kind} ${a.id}`),
  );
  const by = a.type === "carrier" ? "carrier" : "account";
  const traffic = useList<Traffic>(may("GET /traffic") && "/traffic", { by, name: a.id, minutes: 24 * 60 });
  return (
    <>
      {!!alarms?.length && <AlarmList title={t("Needs attention")} alarms={alarms} />}
      <div class="columns">
        <Card title={t("Account")}>
          <Facts
            of={[
              [t("Rate table"), a.rate_table ? <Ref path="/rate-tables" id={a.rate_table} /> : t("none")],
              [t("Credit limit"), a.credit && cents(a.credit, a.currency)],
              [
                t("Open invoices"),
                a.invoices_open && <a href={here({ tab: "invoices" })}>{cents(a.invoices_open, a.currency)}</a>,
              ],
              [t("Reseller"), a.reseller && <Ref path="/accounts" id={a.reseller} />],
              [t("Email"), a.email?.join(", ")],
              [t("Postal address"), a.address],
              [t("Since"), clock(a.created)],
              [t("Note"), a.note],
            ]}
          />
        </Card>
        {may("GET /traffic") && (
          <Card title={t("Last 24 hours")}>
            <Table list={traffic} columns={qualityColumns()} empty={t("No calls in this period.")} />
          </Card>
        )}
      </div>
      {may("GET /payments") && <PaymentList search={{ account: a.id }} empty={t("No payments yet.")} />}
    </>
  );
}

export function Ledger({ of: a }: { of: Account }) {
  const path = `${pathOf(a)}/ledger`;
  const sign = (row: Transfer) => (row.credit === `${a.type}:${a.id}` ? "+" : "−");
  const { period } = useRoute().query;
  const search = { period, zone: period && zone.value };
  const name = `${a.id}-ledger${period ? `-${period}` : ""}.csv`;
  return (
    <Card title={t("Ledger")} actions={<Task title={t("Export CSV")} run={() => exportList(path, search, name)} />}>
      <Form inline submit={t("Show")} run={(values) => go(here({ period: values.period }))}>
        <PeriodInput period={period} />
      </Form>
      {period && <BillingZone name={a.time_zone} />}
      <Table
        list={usePages<Transfer>(path, search, 50)}
        columns={[
          [t("Time"), (row) => clock(row.at)],
          [t("Kind"), (row) => label(row.kind)],
          [
            t("Memo"),
            (row) => (row.cdr ? <a href={to("/cdrs", { open: row.cdr })}>{t("CDR {0}", row.cdr)}</a> : row.memo),
            "wrap",
          ],
          [t("By"), (row) => row.actor],
          [t("Amount"), (row) => sign(row) + aligned(row.amount, row.currency), "number"],
        ]}
      />
    </Card>
  );
}

export const phones: Extras<Phone> = {
  readOnly: (p) => p.account === ownReseller(),
  columns: () => [
    [t("Account"), (p) => <Ref path="/accounts" id={p.account} />, undefined, "account"],
    [
      t("State"),
      (p) => (p.registered ? <Badge tone="good">{t("Registered")}</Badge> : <Badge tone="plain">{t("Offline")}</Badge>),
    ],
    [t("Extension number"), (p) => p.extension && `${p.extension}@${p.domain}`],
    [t("Device"), (p) => p.device],
    [t("Live calls"), (p) => p.live_in + p.live_out, "number"],
  ],
  summary: (p) => (
    <>
      <PhoneConnection of={p} />
      <Card>
        <Table
          rows={p.contacts ?? []}
          empty={t("Offline")}
          columns={[
            [t("Device"), (c) => c.user_agent, "wrap"],
            [t("Address"), (c) => `${c.source} ${c.via}`],
            [t("Since"), (c) => clock(c.since)],
            [t("Until"), (c) => clock(c.expires)],
          ]}
        />
      </Card>
    </>
  ),
  tabs: (p) => [
    may("GET /cdrs") && { name: "cdrs", title: t("CDRs"), content: <Records search={{ part: p.number }} /> },
    may("GET /traces/{id}") && {
      name: "registrations",
      title: t("Registrations"),
      content: <Ladder id={`register:${p.number}`} />,
    },
  ],
};
