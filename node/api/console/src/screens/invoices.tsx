// Finding, issuing, correcting and paying invoices.
import { change, download, identity } from "../lib/api";
import { useGet, usePages } from "../lib/data";
import { command, curl } from "../lib/export";
import { child, here, type Query, refine, to, useRoute, withQuery } from "../lib/route";
import { serverText } from "../lib/server-text";
import { hasCustomers, may, ownReseller } from "../lib/session";
import { count, dateTime, money, t } from "../lib/text";
import { readList } from "../lib/typed";
import type { Account, Invoice, InvoiceLine, InvoiceNumbers, InvoiceSettlement } from "../lib/types";
import { Failure, Gaps, Task } from "../ui/feedback";
import { Action, Form, Input, usePrerequisite, type Values } from "../ui/form";
import { Badge, Card, type Content, Drawer, Facts, Filter, Page, type Tone } from "../ui/layout";
import { Loading, Table } from "../ui/table";
import { saveJournal } from "./cdr-journal";
import { Ref } from "./entities";
import { useSettled } from "./entity-list";
import { PayOnline } from "./online-payments";
import { Amount, Method } from "./payments";

const pathOf = (number: string) => child("/invoices", number);
const received = (d: Invoice) => d.account === identity.value?.account;

export function State({ of: d }: { of: Invoice }) {
  const states: Record<Invoice["state"], [Tone, string]> = {
    draft: ["plain", t("Draft")],
    open: ["warn", t("Not paid")],
    "part-paid": ["warn", t("Partly paid")],
    overdue: ["bad", t("Overdue: {0} d", d.days_overdue ?? 0)],
    paid: ["good", t("Paid")],
    cancelled: ["plain", t("Cancelled")],
    issued: ["plain", t("Credit note")],
  };
  return (
    <>
      <Badge tone={states[d.state][0]}>{states[d.state][1]}</Badge>{" "}
      {d.mail_error && <Badge tone="bad">{t("Not delivered")}</Badge>}
    </>
  );
}

const PDF = ({ of: d }: { of: Invoice }) => (
  <Task title="PDF" run={() => download(`${pathOf(d.number)}/pdf`, `${d.number}.pdf`)} />
);

function InvoiceList({ search, actions, empty }: { search: Query; actions?: Content; empty: Content }) {
  const save = () => download(withQuery("/invoices/export", search), "invoices.csv");
  const onScreen = useRoute().path === "/invoices";
  return (
    <Card title={t("Newest first")} actions={[actions, <Task title={t("Export for accounting")} run={save} />]}>
      <Table
        list={usePages<Invoice>("/invoices", search, 50)}
        link={(d) => (onScreen ? here({ open: d.number }) : to("/invoices", { account: d.account, open: d.number }))}
        empty={empty}
        columns={[
          [t("Invoice number"), (d) => d.number],
          hasCustomers() && !search.account && [t("Account"), (d) => <Ref path="/accounts" id={d.account} />],
          [t("Date"), (d) => d.date],
          [t("Due date"), (d) => d.due],
          [t("State"), (d) => <State of={d} />],
          [t("Total"), (d) => money(d.total, d.currency), "number"],
          [t("Open amount"), (d) => +d.open > 0 && <b>{money(d.open, d.currency)}</b>, "number"],
          ["", (d) => <PDF of={d} />, "number"],
        ]}
      />
    </Card>
  );
}

function Lines({ of: d }: { of: Invoice }) {
  const items: Record<InvoiceLine["item"], string> = {
    calls: t("Calls"),
    corrections: t("Corrections of calls"),
    rent: t("Recurring fees"),
    "number-setup": t("Set-up of numbers"),
    "number-rent": t("Rent of numbers"),
    package: t("Packages"),
    minimum: t("Minimum spend"),
    bonus: t("Bonus credit"),
    expiry: t("Expired credit"),
    commission: t("Commission"),
    credit: t("Credit note"),
    other: t("Other charges"),
  };
  return (
    <>
      <Table
        rows={d.lines ?? []}
        columns={[
          [t("Description"), (l) => [items[l.item], l.label && `: ${l.label}`], "wrap"],
          [t("Quantity"), (l) => count(l.count), "number"],
          [t("Minutes"), (l) => !!l.billed && (l.billed / 60).toFixed(2), "number"],
          [t("Tax rate"), (l) => !l.untaxed && `${+l.tax_rate} %`, "number"],
          [t("Net amount"), (l) => money(l.net), "number"],
        ]}
      />
      <Facts
        of={[
          [t("Billed period"), `${d.first_day} – ${d.last_day}`],
          [t("Net amount"), money(d.net, d.currency)],
          [t("Tax"), d.reverse_charge ? t("Reverse charge") : money(d.tax, d.currency)],
          [t("Total"), <b>{money(d.total, d.currency)}</b>],
        ]}
      />
    </>
  );
}

function BookPayment({ of: d }: { of: Invoice }) {
  const pay = ({ overpay: _, ...values }: Values, key: string) =>
    change("POST", `${child("/accounts", d.account)}/topups`, {
      key,
      body: { ...values, currency: d.currency, invoice: d.number },
    });
  const confirmExcess = (amount: string) =>
    Number(amount) > Number(d.open) && (
      <Input
        name="overpay"
        type="checkbox"
        title={t("Book {0}, although only {1} is open", money(amount, d.currency), money(d.open, d.currency))}
        help={t("The rest stays in the account, and settles other invoices.")}
        required
      />
    );
  return (
    <Action title={t("Book a payment")} subject={d.number} needs="POST /accounts/{id}/topups" primary run={pay}>
      <Amount
        name="amount"
        title={`${t("Amount")} (${d.currency})`}
        currency={d.currency}
        value={d.open}
        preview={confirmExcess}
        required
      />
      <Method />
      <Input name="reference" title={t("Reference")} />
    </Action>
  );
}

function Credit({ of: d }: { of: Invoice }) {
  const rates = (d.taxes ?? [])
    .filter((x) => !x.untaxed)
    .sort((a, b) => +b.net - +a.net)
    .map((x): [string, string] => [x.tax_rate, `${+x.tax_rate} % · ${money(x.net, d.currency)}`]);
  async function issue({ reason, amount, tax_rate, rebill }: Values, key: string) {
    const body = { reason, ...(amount ? { amount, tax_rate } : {}), rebill: !!rebill };
    await change("POST", `${pathOf(d.number)}/credit-notes`, { key, body });
  }
  return (
    <Action title={t("Issue a credit note")} subject={d.number} needs="POST /invoices/{number}/credit-notes" danger run={issue}>
      <Input name="reason" title={t("Reason")} help={t("The reason is printed on the credit note.")} required />
      <Amount
        name="amount"
        title={`${t("Net amount")} (${d.currency})`}
        currency={d.currency}
        help={t("Leave empty to credit the whole invoice.")}
      />
      {rates.length > 1 && <Input name="tax_rate" title={t("Tax rate")} options={rates} />}
      <Input
        name="rebill"
        type="checkbox"
        title={t("Bill the charges again")}
        help={t(
          "Cancel the invoice without giving money back, for example to correct the address. Its charges go on the next invoice.",
        )}
      />
    </Action>
  );
}

function Settlements({ of: d }: { of: Invoice }) {
  const by = (s: InvoiceSettlement) =>
    ({
      payment: s.payment ? t("Payment {0}", s.payment) : t("Payments"),
      balance: t("Balance"),
      "credit-note": s.credit_note ? <a href={here({ open: s.credit_note })}>{s.credit_note}</a> : t("Credit note"),
      netting: t("Netting"),
    })[s.by];
  return (
    <Card title={t("Settlements")}>
      <Table
        rows={d.settlements ?? []}
        empty={t("No payments yet.")}
        columns={[
          [t("Time"), (s) => dateTime(s.at)],
          [t("Settled by"), by],
          [t("Amount"), (s) => money(s.amount, d.currency), "number"],
        ]}
      />
    </Card>
  );
}

function Details({ number }: { number: string }) {
  const { data: d, error } = useGet<Invoice>(pathOf(number));
  if (!d) return <Drawer title={number}>{error ? <Failure error={error} /> : <Loading />}</Drawer>;
  const mail = (_: Values, key: string) => change("POST", `${pathOf(number)}/mails`, { key });
  return (
    <Drawer title={number}>
      <div class="row">
        <PDF of={d} />
        {d.kind === "invoice" && may("GET /cdrs/export") && (
          <Task title={t("Download the calls")} run={() => saveJournal({ invoice: number, account: d.account }, number)} />
        )}
        {received(d) && +d.open > 0 && <PayOnline account={d.account} currency={d.currency} invoice={d.number} />}
        {!received(d) && +d.open > 0 && <BookPayment of={d} />}
        {!received(d) && d.kind === "invoice" && d.state !== "cancelled" && <Credit of={d} />}
        {!received(d) && (
          <Action title={t("Send by mail")} subject={number} needs="POST /invoices/{number}/mails" run={mail}>
            <p>{t("The PDF is sent to the email addresses of the customer's account.")}</p>
          </Action>
        )}
      </div>
      {d.mail_error && <p class="notice warn">{serverText(d.mail_error)}</p>}
      <Card>
        <Facts
          of={[
            [t("State"), <State of={d} />],
            [t("Customer"), d.buyer.name],
            [t("Date"), d.date],
            [t("Due date"), d.due],
            [t("Open amount"), +d.open > 0 && money(d.open, d.currency)],
            [t("For invoice"), d.corrects && <a href={here({ open: d.corrects })}>{d.corrects}</a>],
            [
              t("Already credited"),
              d.credited && (
                <a href={to("/invoices", { account: d.account, state: "credit-note" })}>{money(d.credited, d.currency)}</a>
              ),
            ],
            [t("Reason"), d.reason],
            [t("How to pay"), +d.open > 0 && d.payment_details],
            [t("Last sent"), d.mail_waits ? t("Waiting to be sent") : d.mailed && dateTime(d.mailed)],
            [t("Reminders"), d.reminders],
          ]}
        />
      </Card>
      <Card>
        <Lines of={d} />
      </Card>
      {d.kind === "invoice" && <Settlements of={d} />}
    </Drawer>
  );
}

function Draft({ account }: { account: string }) {
  const { data, error } = useGet<Invoice>(`${child("/accounts", account)}/next-invoice`);
  usePrerequisite(!error && !!data && !data.gaps?.some((gap) => gap.blocks));
  if (error) return <Failure error={error} />;
  if (!data) return <Loading />;
  const party = ({ name, address, tax_id }: Invoice["seller"]) =>
    [name, address, tax_id].filter(Boolean).join(" · ") || <Badge tone="bad">{t("Missing")}</Badge>;
  return (
    <>
      <Facts
        of={[
          [t("Seller"), party(data.seller)],
          [t("Customer"), party(data.buyer)],
        ]}
      />
      <Gaps of={data.gaps} />
      <Lines of={data} />
    </>
  );
}

/** InvoicesOf lists the invoices that a customer has received, and can issue the next one. */
export function InvoicesOf({ account: { id } }: { account: Account }) {
  const issue = (_: Values, key: string) => change("POST", `${child("/accounts", id)}/invoices`, { key, body: {} });
  const action = id !== ownReseller() && (
    <Action title={t("Issue an invoice now")} subject={id} needs="POST /accounts/{id}/invoices" run={issue}>
      <p>{t("The invoice covers all charges that are on no invoice yet. It cannot be changed afterwards.")}</p>
      <Draft account={id} />
    </Action>
  );
  return <InvoiceList search={{ account: id }} actions={action} empty={t("No invoices yet.")} />;
}

/** Hold asks for the next invoice numbers after a restore. */
function Hold() {
  const numbers = useGet<InvoiceNumbers>(may("GET /invoice-numbers") && "/invoice-numbers").data;
  if (!numbers?.paused) return null;
  const resume = ({ next }: Values, key: string) => change("POST", "/invoice-numbers", { key, body: { next: readList(next) } });
  return (
    <div class="card tolerance warn">
      <strong>{t("The cluster was restored. No invoice is issued until you confirm the next numbers.")}</strong>
      <Action title={t("Resume invoicing")} needs="POST /invoice-numbers" run={resume}>
        <p>{t("Next numbers: {0}", numbers.next.join(", ") || "–")}</p>
        <Input
          name="next"
          title={t("Higher numbers")}
          help={t("If a lost document has used a number, enter the next unused number of its series, such as INV-2027-000018.")}
        />
      </Action>
    </div>
  );
}

export function Invoices() {
  const { q, state = "", account, from, to: until, open } = useRoute().query;
  const states = { "": t("All"), open: t("Not paid"), overdue: t("Overdue"), paid: t("Paid"), "credit-note": t("Credit notes") };
  const own = ownReseller();
  const start = may("GET /accounts") && (
    <a class="button" href={to("/customers")}>
      {t("Set a customer's billing period")}
    </a>
  );
  return (
    <Page
      title={t("Invoices")}
      command={command("invoice list", [], { state: state || undefined, account, from, to: until })}
      curl={curl("/invoices")}
    >
      <Hold />
      <div class="row">
        <Filter hint={t("Invoice number or customer")} />
        <div class="segments">
          {Object.entries(states).map(([name, title]) => (
            <a href={here({ state: name })} aria-current={name === state}>
              {title}
            </a>
          ))}
        </div>
        {hasCustomers() && account && (
          <a class="button" href={here({ account: "" })}>
            {t("All customers")}
          </a>
        )}
        {own && account !== own && (
          <a class="button" href={here({ account: own })}>
            {t("Invoices from your provider")}
          </a>
        )}
      </div>
      <Form key={`${from} ${until}`} inline submit={t("Show")} run={({ from, to }) => refine({ from, to })}>
        <Input name="from" title={t("First date")} type="date" value={from} />
        <Input name="to" title={t("Last date")} type="date" value={until} />
      </Form>
      <InvoiceList
        search={{ q: useSettled(q), state, account, from, to: until }}
        empty={q || state || account || from || until ? t("Nothing matches these filters.") : [t("No invoices yet."), start]}
      />
      {open && <Details key={open} number={open} />}
    </Page>
  );
}
