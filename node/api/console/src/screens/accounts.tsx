// What accounts and phones have beside their settings.
import { change } from "../lib/api";
import { useList, usePages } from "../lib/data";
import { exportList } from "../lib/export";
import { child, to } from "../lib/route";
import { may } from "../lib/session";
import { aligned, clock, count, duration, label, money, t } from "../lib/text";
import type { Account, Phone, Purchase, Transfer } from "../lib/types";
import { Task } from "../ui/feedback";
import { Action, Input } from "../ui/form";
import { Badge, Card, Tile } from "../ui/layout";
import { Table } from "../ui/table";
import { Records } from "./cdrs";
import { type Extras, Ref } from "./entities";
import { GatewaysOf, Load } from "./gateways";
import { Statements } from "./reports";
import { Quality } from "./traffic";

const pathOf = (a: Account) => child("/accounts", a.id);

export const accounts: Extras<Account> = {
  columns: () => [
    [t("Name"), (a) => a.name],
    [t("Type"), (a) => label(a.type)],
    [t("State"), (a) => <State of={a} />],
    [t("Rate table"), (a) => <Ref path="/rate-tables" id={a.rate_table} />],
    [t("Live calls"), (a) => <Load of={a} />, "number"],
    [t("Spent today"), (a) => aligned(a.spent), "number"],
    [t("Balance"), (a) => <b>{aligned(a.balance, a.currency)}</b>, "number"],
  ],
  summary: (a) => <Balance of={a} />,
  actions: (a) => (
    <>
      <Payment account={a} kind="topups" title={t("Payment")} />
      <Payment account={a} kind="adjustments" title={t("Adjustment")} />
      <Action
        title={a.locked ? t("Unlock") : t("Lock")}
        subject={a.id}
        needs="POST /accounts/{id}/lock"
        run={() => change("POST", `${pathOf(a)}/${a.locked ? "unlock" : "lock"}`)}
      />
    </>
  ),
  tabs: (a) => [
    { name: "ledger", title: t("Ledger"), content: <Ledger of={a} /> },
    { name: "statements", title: t("Statements"), content: <Statements account={a.id} /> },
    may("GET /traffic") && {
      name: "traffic",
      title: t("Traffic"),
      content: <Quality by={a.type === "vendor" ? "vendor" : "account"} name={a.id} />,
    },
    { name: "cdrs", title: t("Calls"), content: <Records search={{ account: a.id }} /> },
    may("GET /gateways/mapping") && { name: "gateways", title: t("Gateways"), content: <GatewaysOf account={a} /> },
    a.type === "client" && { name: "packages", title: t("Packages"), content: <Purchases of={a} /> },
  ],
};

function State({ of: a }: { of: Account }) {
  if (a.locked) return <Badge tone="bad">{t("Locked")}</Badge>;
  if (a.expiry && Date.parse(a.expiry) < Date.now()) return <Badge tone="bad">{t("Expired")}</Badge>;
  if (a.type === "client" && Number(a.available) <= Number(a.low_balance ?? 0))
    return <Badge tone="warn">{t("Low balance")}</Badge>;
  return <Badge tone="good">{t("Active")}</Badge>;
}

export function Balance({ of: a }: { of: Account }) {
  return (
    <div class="tiles">
      <Tile title={`${t("Balance")} · ${a.currency}`} value={money(a.balance)} note={<State of={a} />} />
      <Tile title={t("Available")} value={money(a.available)} note={`${t("Reserved")} ${money(a.reserved)}`} />
      <Tile title={t("Spent today")} value={money(a.spent)} />
      <Tile title={t("Live calls")} value={<a href={to("/calls", { q: a.id })}>{count(a.live)}</a>} />
    </div>
  );
}

/** Payment cannot pay twice: the form keeps its key through double clicks, lost answers and failovers. */
function Payment({ account, kind, title }: { account: Account; kind: "topups" | "adjustments"; title: string }) {
  const { id, currency } = account;
  return (
    <Action
      title={title}
      subject={id}
      primary={kind === "topups"}
      needs={`POST /accounts/{id}/${kind}`}
      run={(values, key) => change("POST", `${pathOf(account)}/${kind}`, { key, body: { ...values, currency } })}
    >
      <Input
        name="amount"
        title={`${t("Amount")} (${currency})`}
        pattern="-?\d+(\.\d{1,6})?"
        help={`${t("Balance")}: ${money(account.balance, currency)}`}
        required
      />
      <Input name="reference" title={t("Reference")} help={t("Of the bank or the invoice. An account takes each one once.")} />
      <Input name="memo" title={t("Memo")} required={kind === "adjustments"} />
    </Action>
  );
}

export function Ledger({ of: a }: { of: Account }) {
  const path = `${pathOf(a)}/ledger`;
  const sign = (row: Transfer) => (row.credit === `${a.type}:${a.id}` ? "+" : "−");
  return (
    <Card title={t("Ledger")} actions={<Task title={t("Export CSV")} run={() => exportList(path, {}, `${a.id}-ledger.csv`)} />}>
      <Table
        list={usePages<Transfer>(path, {}, 50)}
        columns={[
          [t("Time"), (row) => clock(row.at)],
          [t("Kind"), (row) => label(row.kind)],
          [
            t("Memo"),
            (row) => (row.cdr ? <a href={to("/cdrs", { open: row.cdr })}>{t("Call record {0}", row.cdr)}</a> : row.memo),
            "wrap",
          ],
          [t("By"), (row) => row.actor],
          [t("Amount"), (row) => sign(row) + aligned(row.amount, row.currency), "number"],
        ]}
      />
    </Card>
  );
}

export function Purchases({ of }: { of: Account }) {
  const path = `${pathOf(of)}/packages`;
  const buy = (
    <Action title={t("Buy")} needs="POST /accounts/{id}/packages" run={(body, key) => change("POST", path, { body, key })}>
      <Input name="package" title={t("Package")} suggest="/packages" required />
    </Action>
  );
  return (
    <Card title={t("Packages")} actions={buy}>
      <Table
        list={useList<Purchase>(path)}
        columns={[
          [t("Package"), (p) => p.package],
          [t("Since"), (p) => clock(p.bought_at)],
          [t("Until"), (p) => clock(p.valid_till)],
          [t("Time left"), (p) => duration(p.left), "number"],
        ]}
      />
    </Card>
  );
}

export const phones: Extras<Phone> = {
  columns: () => [
    [t("Account"), (p) => <Ref path="/accounts" id={p.account} />],
    [
      t("State"),
      (p) => (p.contacts?.length ? <Badge tone="good">{t("Registered")}</Badge> : <Badge tone="plain">{t("Offline")}</Badge>),
    ],
    [t("Device"), (p) => p.contacts?.[0]?.user_agent],
    [t("Live calls"), (p) => p.live_in + p.live_out, "number"],
  ],
  summary: (p) => (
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
  ),
  tabs: (p) => [{ name: "cdrs", title: t("Calls"), content: <Records search={{ part: p.number }} /> }],
};
