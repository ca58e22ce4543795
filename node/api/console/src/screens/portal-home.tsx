// The first screen of a customer or carrier. It is laid out for a phone.
import { pace, useGet, useList, usePages } from "../lib/data";
import { child, to } from "../lib/route";
import { cents, clock, duration, label, money, t } from "../lib/text";
import type { Account, CDR, Instructions, Invoice, PaymentOption, Phone } from "../lib/types";
import { Failure } from "../ui/feedback";
import { Card, Facts, Page } from "../ui/layout";
import { Loading, Table } from "../ui/table";
import { State as AccountState } from "./accounts";
import { CarrierConnection, CustomerConnection, PhoneConnection } from "./connection";
import { State as InvoiceState } from "./invoices";
import { PayOnline } from "./online-payments";
import { standing } from "./payments";
import { useOwnAccount } from "./portal";

const shownRows = 5;

const useInstructions = (a: Account) => useGet<Instructions>(`${child("/accounts", a.id)}/instructions`, {}, pace.once);

export function PortalHome() {
  const account = useOwnAccount();
  return (
    <Page title={account?.name ?? t("Overview")}>
      {account ? (
        <div class="columns portal">
          <Money of={account} />
          {account.type === "customer" && [<HowToPay of={account} />, <OpenInvoices of={account} />]}
          <RecentCalls ofCustomer={account.type === "customer"} />
          <Connections of={account} limit={2} />
        </div>
      ) : (
        <Loading />
      )}
    </Page>
  );
}

function Money({ of: a }: { of: Account }) {
  const [title, amount] = standing(a);
  return (
    <Card title={title} actions={<AccountState of={a} />}>
      <strong class="balance">{cents(amount, a.currency)}</strong>
      {a.type === "customer" && (
        <Facts
          of={[
            [t("Available"), cents(a.available, a.currency)],
            [t("Spent today"), cents(a.spent, a.currency)],
            [t("Credit limit"), a.credit && cents(a.credit, a.currency)],
            [t("Arrears"), a.arrears && cents(a.arrears, a.currency)],
          ]}
        />
      )}
    </Card>
  );
}

function HowToPay({ of: a }: { of: Account }) {
  const { data, error } = useInstructions(a);
  const online = useList<PaymentOption>(`${child("/accounts", a.id)}/payment-options`, {}, pace.once).data?.items;
  return (
    <Card title={t("How to pay")} actions={<a href={to("/payments")}>{t("Earlier payments")}</a>}>
      <Failure error={error} />
      <PayOnline account={a.id} currency={a.currency} />
      {data?.payment_details && (
        <Facts
          of={[
            [t("Pay to"), data.seller],
            [t("Reference"), a.id],
            [t("Payment details"), data.payment_details.split(";").map((line) => <div>{line}</div>)],
          ]}
        />
      )}
      {data && !data.payment_details && online?.length === 0 && (
        <p>{t("Ask your provider how to pay, and mention your account {0}.", a.id)}</p>
      )}
    </Card>
  );
}

function OpenInvoices({ of: a }: { of: Account }) {
  return (
    <Card title={t("Open invoices")} actions={<a href={to("/invoices")}>{t("All invoices")}</a>}>
      <Table
        list={usePages<Invoice>("/invoices", { account: a.id, state: "open" }, shownRows)}
        link={(d) => to("/invoices", { open: d.number })}
        empty={t("You have no open invoices.")}
        columns={[
          [t("Invoice number"), (d) => d.number],
          [t("Due date"), (d) => (d.state === "overdue" ? <InvoiceState of={d} /> : d.due)],
          [t("Open amount"), (d) => <b>{money(d.open, d.currency)}</b>, "number"],
        ]}
      />
    </Card>
  );
}

function RecentCalls({ ofCustomer }: { ofCustomer: boolean }) {
  // This list is not polled, because the search can read the whole history for an account with few calls.
  const { data, error } = usePages<CDR>("/cdrs", {}, shownRows, pace.once);
  const parties = (r: CDR) => [r.caller ?? r.raw_caller, r.callee ?? r.raw_callee].filter(Boolean).join(" → ");
  const charge = (r: CDR) => (r.currency ? money(r.fee, r.currency) : money(r.cost, r.cost_currency));
  return (
    <Card title={t("Recent calls")} actions={<a href={to("/cdrs")}>{t("All calls")}</a>}>
      <Table
        list={{ data, error }}
        link={(r) => to("/cdrs", { open: r.seq })}
        empty={t("No calls yet.")}
        columns={[
          [
            t("Call"),
            (r) => [
              parties(r),
              <small>
                {[ofCustomer && (r.did ? t("Incoming") : t("Outgoing")), clock(r.started)].filter(Boolean).join(" · ")}
              </small>,
            ],
          ],
          [
            t("Charged"),
            (r) => (r.answered ? [charge(r), <small>{duration(r.billed || r.duration)}</small>] : label(r.reason)),
            "number",
          ],
        ]}
      />
    </Card>
  );
}

/** Connections shows the details of the account's first trunks and phones. */
function Connections({ of: a, limit }: { of: Account; limit: number }) {
  const { data, error } = useInstructions(a);
  const phones = useList<Phone>("/phones", { limit: limit + 1 }, pace.once).data?.items;
  if (!data || !phones) return <Failure error={error} />;
  const cards = [
    ...(a.type === "carrier" ? [<CarrierConnection />] : []),
    ...data.connections.map((trunk) => <CustomerConnection of={trunk} />),
    ...phones.map((phone) => <PhoneConnection of={phone} />),
  ];
  return (
    <>
      {cards.slice(0, limit)}
      {!cards.length && (
        <p class="notice warn">{t("Your account has no trunk or phone for making calls. Ask your provider to add one.")}</p>
      )}
      {cards.length > limit && (
        <a href={to(data.connections.length > limit ? "/connection" : "/phones")}>{t("More connections")}</a>
      )}
    </>
  );
}

export function OwnConnections() {
  const account = useOwnAccount();
  return <Page title={t("Connection details")}>{account ? <Connections of={account} limit={100} /> : <Loading />}</Page>;
}
