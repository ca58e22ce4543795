// Paying through a payment provider, and the list of such payments.
import { change } from "../lib/api";
import { useList, usePages } from "../lib/data";
import { command, curl } from "../lib/export";
import { child, here, type Query, useRoute } from "../lib/route";
import { serverText } from "../lib/server-text";
import { isStaff } from "../lib/session";
import { cents, clock, t } from "../lib/text";
import type { OnlinePayment, PaymentOption, PaymentProvider } from "../lib/types";
import { Action, Input, type Values } from "../ui/form";
import { Badge, Card, Page } from "../ui/layout";
import { type Column, Table } from "../ui/table";
import { Amount } from "./payments";

type PayProps = { account: string; currency: string; invoice?: string };

/** PayOnline sends the user to a provider's payment page. It shows nothing if the account has no provider. */
export function PayOnline({ account, currency, invoice }: PayProps) {
  const path = child("/accounts", account);
  const options = useList<PaymentOption>(`${path}/payment-options`).data?.items ?? [];
  if (!options.length || isStaff()) return null;

  async function run(values: Values, key: string) {
    const payment = await change<OnlinePayment>("POST", `${path}/checkouts`, { key, body: { ...values, invoice } });
    location.assign(payment.url!);
  }

  const limits = (o: PaymentOption) =>
    invoice
      ? []
      : [o.minimum && t("at least {0}", cents(o.minimum, currency)), o.maximum && t("at most {0}", cents(o.maximum, currency))];
  return (
    <Action
      title={invoice ? t("Pay online") : t("Top up")}
      subject={invoice ?? account}
      primary
      needs="POST /accounts/{id}/checkouts"
      run={run}
    >
      {!invoice && <Amount name="amount" title={`${t("Amount")} (${currency})`} currency={currency} required />}
      <Input
        name="provider"
        title={t("Payment method")}
        options={options.map((o) => [o.provider, [o.name, ...limits(o)].filter(Boolean).join(", ")])}
      />
      <p>
        {t("You pay on the page of the payment provider. Your account is credited as soon as the provider confirms the payment.")}
      </p>
    </Action>
  );
}

const statuses = (): Record<OnlinePayment["status"], string> => ({
  pending: t("Pending"),
  failed: t("Not paid"),
  credited: t("Credited"),
  unmatched: t("Unmatched"),
  dismissed: t("Dismissed"),
});

const tones = { pending: "plain", failed: "plain", credited: "good", unmatched: "bad", dismissed: "plain" } as const;

function Status({ of: p }: { of: OnlinePayment }) {
  if (p.undone) return <Badge tone="plain">{t("Undone")}</Badge>;
  if (p.status !== "credited" || !p.returned) return <Badge tone={tones[p.status]}>{statuses()[p.status]}</Badge>;
  return <Badge tone="warn">{p.returned === p.amount ? t("Refunded") : t("Partly refunded")}</Badge>;
}

function Decide({ of: p }: { of: OnlinePayment }) {
  const decide = (verb: string) => ({
    subject: t("Payment {0}", p.number),
    needs: `POST /online-payments/{number}/${verb}`,
    run: (body: Values, key: string) =>
      change("POST", `/online-payments/${p.number}/${verb}`, { key, body: body.account ? body : undefined }),
  });
  return (
    <>
      <Action title={t("Assign to an account")} {...decide("assign")}>
        {Number(p.amount) > 0 && (
          <p>{t("The provider has received {0}. Choose the customer that gets this amount.", cents(p.amount, p.currency))}</p>
        )}
        {p.returned && (
          <p>
            {t(
              "The provider has returned {0}. If you have booked this payment by hand with its reference, only that amount is taken from the account.",
              cents(p.returned, p.currency),
            )}
          </p>
        )}
        <Input name="account" title={t("Account")} value={p.account} suggest="/accounts" required />
      </Action>{" "}
      <Action title={t("Dismiss")} danger {...decide("dismiss")}>
        <p>{t("No account gets the money. Use this if you have refunded the payment or booked it by hand.")}</p>
      </Action>
    </>
  );
}

/** OnlinePaymentList shows the online payments that match a search. Without a search by status, an empty list is hidden. */
export function OnlinePaymentList({ search }: { search: Query }) {
  const list = usePages<OnlinePayment>("/online-payments", search, 20);
  const offered: (Column<OnlinePayment> | false)[] = [
    [t("Number"), (p) => p.number],
    [t("Time"), (p) => clock(p.at)],
    !search.account && [t("Account"), (p) => p.account],
    [t("Reference"), (p) => [p.provider, p.invoice, p.reference].filter(Boolean).join(", "), "wrap"],
    [
      t("Amount"),
      (p) => [
        cents(p.amount, p.currency),
        p.returned && (
          <p>
            {t("Refunded")} {cents(p.returned, p.currency)}
          </p>
        ),
      ],
      "number",
    ],
    [t("Status"), (p) => <Status of={p} />],
    ["", (p) => p.status === "unmatched" && [<p>{serverText(p.problem)}</p>, <Decide key={p.number} of={p} />], "wrap"],
  ];
  if (search.account && !list.data?.items.length) return null;
  return (
    <Card title={t("Online payments")}>
      <Table list={list} columns={offered.filter((column) => column !== false)} empty={t("Nothing matches these filters.")} />
    </Card>
  );
}

/** WebhookAddress tells the operator where a provider must send its notices. */
export function WebhookAddress({ of }: { of: PaymentProvider }) {
  return <p class="notice plain">{t("The provider must send its notices to {0}", location.origin + of.webhook_path)}</p>;
}

export function OnlinePayments() {
  const { status = "" } = useRoute().query;
  return (
    <Page
      title={t("Online payments")}
      command={command("account online-payment list", [], { status: status || undefined })}
      curl={curl("/online-payments")}
    >
      <div class="segments">
        {Object.entries({ "": t("All"), ...statuses() }).map(([name, title]) => (
          <a href={here({ status: name })} aria-current={name === status}>
            {title}
          </a>
        ))}
      </div>
      <OnlinePaymentList search={{ status }} />
    </Page>
  );
}
