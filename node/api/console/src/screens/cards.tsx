// The cards of a batch, with the forms that generate, activate and redeem them.
import { change, save } from "../lib/api";
import { useGet, usePages } from "../lib/data";
import { child, to } from "../lib/route";
import { may } from "../lib/session";
import { clock, count, label, money, t } from "../lib/text";
import type { Card as CallingCard, CardBatch, Done, NewCards } from "../lib/types";
import { toast } from "../ui/feedback";
import { Action, Input, type Values } from "../ui/form";
import { Card, Facts } from "../ui/layout";
import { Table } from "../ui/table";
import { Ref } from "./entities";

function Actions({ batch }: { batch: CardBatch }) {
  const path = child("/card-batches", batch.id);

  async function generate(values: Values, key: string) {
    const { items } = await change<NewCards>("POST", `${path}/cards`, { body: { count: Number(values.count) }, key });
    const lines = ["card,serial,pin", ...items.map((c) => `${c.id},${c.serial},${c.pin}`), ""];
    save(new Blob([lines.join("\n")], { type: "text/csv" }), `${items[0].id}.csv`);
  }

  async function setStatus(status: string, { first, last }: Values, key: string) {
    const done = await change<Done>("POST", `${path}/status`, {
      body: { status, first: Number(first), last: Number(last) },
      key,
    });
    toast(
      done.count
        ? t("Cards changed: {0}", count(done.count))
        : t("These cards have this status already, or are expired or redeemed."),
    );
  }

  const statuses = [
    ["active", t("Activate cards"), t("Callers can use these cards at once.")],
    ["inactive", t("Lock cards"), t("These cards cannot be used until you activate them again.")],
    ["expired", t("Expire cards"), t("The remaining balance of these cards is booked as your revenue. This cannot be undone.")],
  ];
  return (
    <div class="row">
      <Action title={t("Generate cards")} subject={batch.id} needs="POST /card-batches/{id}/cards" run={generate} primary>
        <p>{t("The PINs are downloaded as a CSV file. Keep the file safe: they cannot be shown again.")}</p>
        <p>{t("New cards are inactive. Activate them when you sell them.")}</p>
        <Input name="count" title={t("Number of cards")} type="number" min={1} max={10000 - batch.cards} required />
      </Action>
      {batch.cards > 0 &&
        statuses.map(([status, title, effect]) => (
          <Action
            title={title}
            subject={batch.id}
            needs="POST /card-batches/{id}/status"
            danger={status === "expired"}
            run={(values, key) => setStatus(status, values, key)}
          >
            <p>{effect}</p>
            <Input name="first" title={t("First serial number")} type="number" min={1} value="1" required />
            <Input name="last" title={t("Last serial number")} type="number" min={1} value={String(batch.cards)} required />
          </Action>
        ))}
      <Action
        title={t("Top up an account")}
        needs="POST /accounts/{id}/card-payments"
        run={({ account, pin }, key) => change("POST", `${child("/accounts", account)}/card-payments`, { body: { pin }, key })}
      >
        <p>{t("The balance of the card moves to the account. This cannot be undone.")}</p>
        <Input name="account" title={t("Account")} suggest="/accounts" required />
        <Input name="pin" title={t("Card PIN")} required />
      </Action>
    </div>
  );
}

export function BatchCards({ batch }: { batch: CardBatch }) {
  const path = child("/card-batches", batch.id);
  const income = useGet<CardBatch>(path).data?.income;
  const list = usePages<CallingCard>(`${path}/cards`);
  const amount = (value?: string) => value && money(value, batch.currency);
  return (
    <Card>
      <Actions batch={batch} />
      <Facts
        of={[
          [t("Number of cards"), count(batch.cards)],
          [t("Balance"), amount(income?.balance)],
          [t("Spent on calls"), amount(income?.spent)],
          [t("Moved to accounts"), amount(income?.redeemed)],
          [t("Expired balance"), amount(income?.lapsed)],
        ]}
      />
      {may("GET /reports/{id}") && (
        <p>
          <a href={to("/reports", { tab: "profit", batch: batch.id, period: "this-month" })}>{t("Profit by card")}</a>
        </p>
      )}
      <Table
        list={list}
        columns={[
          [t("Calling card"), (c) => c.id],
          [t("Status"), (c) => label(c.status)],
          [t("Balance"), (c) => amount(c.balance), "number"],
          [t("Spent on calls"), (c) => amount(c.spent), "number"],
          [t("First use"), (c) => c.first_used && clock(c.first_used)],
          [t("Account"), (c) => <Ref path="/accounts" id={c.account} />],
        ]}
      />
    </Card>
  );
}
