// Booking, finding and undoing payments.
import { useState } from "preact/hooks";
import { change } from "../lib/api";
import { usePages } from "../lib/data";
import { command, curl, exportTable } from "../lib/export";
import { child, here, type Query, to, useRoute } from "../lib/route";
import { isStaff, may, ownReseller } from "../lib/session";
import { cents, clock, money, plus, t } from "../lib/text";
import { searched } from "../lib/typed";
import type { Account, PaymentRecord } from "../lib/types";
import { Task, toast } from "../ui/feedback";
import { Action, Input, type InputProps, type Values, valuesOf } from "../ui/form";
import { Badge, Card, type Content, Filter, Page } from "../ui/layout";
import { type Column, Table } from "../ui/table";
import { Ref } from "./entities";
import { useSettled } from "./entity-list";

/** standing names an account's balance. A carrier's balance is what we owe it, or if negative, what we have prepaid. */
export function standing({ type, balance }: Pick<Account, "type" | "balance">): [title: string, amount: string] {
  if (type !== "carrier" || !isStaff()) return [t("Balance"), balance];
  return balance.startsWith("-") ? [t("Prepaid left"), balance.slice(1)] : [t("We owe"), balance];
}

type AmountProps = InputProps & { signed?: boolean; preview?: (amount: string) => Content };

/** Amount is a field for money. The preview gets the amount as the API takes it. */
export function Amount({ signed, preview, ...input }: AmountProps) {
  const [amount, setAmount] = useState("");
  function onInput({ target }: Event) {
    setAmount(valuesOf((target as HTMLInputElement).form!)[input.name] ?? "");
  }
  const valid = /^-?\d{1,12}(\.\d{1,6})?$/.test(amount) && (signed || !amount.startsWith("-"));
  return (
    <div onInput={onInput}>
      <Input {...input} type="amount" min={signed ? undefined : 0} />
      <div role="status">{valid && preview?.(amount)}</div>
    </div>
  );
}

const methods = (): [string, string][] => [
  ["bank", t("Bank transfer")],
  ["card", t("Card")],
  ["cash", t("Cash")],
  ["other", t("Other")],
];

export const Method = () => <Input name="method" title={t("Payment method")} options={methods()} />;

/** Payment cannot pay twice: the form keeps its key through double clicks, lost answers and failovers. */
export function Payment({ account, kind }: { account: Account; kind: "topups" | "adjustments" }) {
  const { id, type, currency } = account;
  const carrier = type === "carrier";
  const adjusting = kind === "adjustments";
  const describe = (balance: string) => {
    const [title, amount] = standing({ type, balance });
    return `${title} ${money(amount, currency)}`;
  };
  const preview = (amount: string) => (
    <p class="notice plain">
      {t("Afterwards:")} <b>{describe(plus(account.balance, carrier && !adjusting ? `-${amount}` : amount))}</b>
    </p>
  );
  const effect = carrier ? t("A positive amount increases what we owe.") : t("A negative amount reduces the balance.");
  return (
    <Action
      title={adjusting ? t("Adjustment") : carrier ? t("Pay this carrier") : t("Payment")}
      subject={id}
      primary={!adjusting}
      needs={`POST /accounts/{id}/${kind}`}
      run={(values, key) => change("POST", `${child("/accounts", id)}/${kind}`, { key, body: { ...values, currency } })}
    >
      <Amount
        name="amount"
        title={`${t("Amount")} (${currency})`}
        currency={currency}
        help={`${describe(account.balance)}. ${carrier && !adjusting ? t("The payment reduces what we owe.") : effect}`}
        signed={adjusting || !carrier}
        preview={preview}
        required
      />
      {!adjusting && <Method />}
      <Input
        name="reference"
        title={t("Reference")}
        help={t("The number of the bank transfer or invoice. Each reference can be used only once per account.")}
      />
      <Input name="memo" title={t("Memo")} required={adjusting} />
    </Action>
  );
}

const kinds = (): Record<PaymentRecord["type"], string> => ({
  topup: t("Top-up"),
  debit: t("Paid out"),
  opening: t("Opening balance"),
  adjustment: t("Adjustment"),
  zeroing: t("Balance set to zero"),
  reversal: t("Reversal"),
});

const signed = (p: Pick<PaymentRecord, "amount" | "currency">) =>
  (p.amount.startsWith("-") ? "−" : "+") + cents(p.amount.replace("-", ""), p.currency);

function Undo({ of: p }: { of: PaymentRecord }) {
  if (p.reversed === p.amount) return <Badge tone="plain">{t("Undone")}</Badge>;
  if (p.undoes || !p.undo_amount || p.account === ownReseller()) return null;
  async function undo(body: Values, key: string) {
    const booked = await change<PaymentRecord>("POST", `/payments/${p.number}/undo`, { key, body });
    toast(t("{0} was booked on the account {1}.", signed(booked), p.account));
  }
  return (
    <Action title={t("Undo")} subject={t("Payment {0}", p.number)} needs="POST /payments/{number}/undo" danger run={undo}>
      <p>
        {t(
          "This books {0} on the account {1}. Both entries stay in the ledger.",
          signed({ ...p, amount: p.undo_amount }),
          p.account,
        )}
      </p>
      {p.reversed && (
        <p>{t("The provider has already returned {0} of {1}.", cents(p.reversed, p.currency), cents(p.amount, p.currency))}</p>
      )}
      <Input name="memo" title={t("Reason")} />
    </Action>
  );
}

/** PaymentList shows the payments that match a search, newest first. */
export function PaymentList({ search, empty }: { search: Query; empty: Content }) {
  const offered: (Column<PaymentRecord> | false)[] = [
    [t("Number"), (p) => p.number],
    !search.account && [t("Account"), (p) => <Ref path="/accounts" id={p.account} />],
    [t("Time"), (p) => clock(p.at), undefined, "at"],
    [t("Kind"), (p) => (p.undoes ? t("Reversal of payment {0}", p.undoes) : kinds()[p.type])],
    [t("Payment method"), (p) => new Map(methods()).get(p.method!) ?? p.method],
    [t("Reference"), (p) => p.reference],
    [t("Memo"), (p) => p.memo],
    isStaff() && [t("By"), (p) => p.actor],
    [
      t("Amount"),
      (p) => (
        <>
          <b title={money(p.amount)}>{signed(p)}</b>{" "}
          <span class="undo">
            <Undo key={p.number} of={p} />
          </span>
        </>
      ),
      "number",
      "amount",
    ],
  ];
  const columns = offered.filter((column) => column !== false);
  const save = () => exportTable(columns, { path: "/payments", query: search }, "payment");
  return (
    <Card title={search.account ? t("Payments") : t("Newest first")} actions={<Task title={t("Export list")} run={save} />}>
      <Table list={usePages<PaymentRecord>("/payments", search, 50)} columns={columns} empty={empty} />
    </Card>
  );
}

export function Payments() {
  const { q, type = "" } = useRoute().query;
  const { topup, debit, adjustment, reversal } = kinds();
  return (
    <Page
      title={t("Payments")}
      command={command("account payment list", [], { type: type || undefined })}
      curl={curl("/payments")}
    >
      <div class="row">
        <Filter hint={t("Account, reference, memo or amount")} />
        <div class="segments">
          {Object.entries({ "": t("All"), topup, debit, adjustment, reversal }).map(([name, title]) => (
            <a href={here({ type: name })} aria-current={name === type}>
              {title}
            </a>
          ))}
        </div>
      </div>
      <PaymentList
        search={{ q: searched(useSettled(q)), type }}
        empty={
          q || type
            ? t("Nothing matches these filters.")
            : [
                t("No payments yet. Open a customer or a carrier to book one."),
                may("GET /accounts") && (
                  <a class="button" href={to("/accounts")}>
                    {t("Book a payment")}
                  </a>
                ),
              ]
        }
      />
    </Page>
  );
}
