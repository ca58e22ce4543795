// The screens that only the people of a customer, carrier or reseller have. They share all others with the staff.
import { change, identity } from "../lib/api";
import { useGet } from "../lib/data";
import { child, go, to } from "../lib/route";
import { ownReseller } from "../lib/session";
import { t } from "../lib/text";
import type { Account, RateTable } from "../lib/types";
import { Form, Input, type Values } from "../ui/form";
import { Page } from "../ui/layout";
import { Balance, CustomersOf, Ledger } from "./accounts";
import { OnlinePaymentList, PayOnline, Purchases, Statements } from "./later";
import { PaymentList } from "./payments";
import { Prices, rateTables } from "./rates";

/** useOwnAccount returns the account that the user is confined to, if any. */
export function useOwnAccount() {
  const id = identity.value?.account;
  return useGet<Account>(!!id && child("/accounts", id)).data;
}

/** ResellerOverview has a reseller's own money, and its customers. */
export function ResellerOverview() {
  const own = useOwnAccount();
  return (
    <Page title={t("Overview")}>
      {own && <Balance of={own} />}
      {own && <CustomersOf reseller={own.id} title={t("Your customers")} />}
    </Page>
  );
}

export function OwnLedger() {
  const account = useOwnAccount();
  return (
    <Page
      title={account?.name ?? t("Account")}
      actions={account && <PayOnline account={account.id} currency={account.currency} />}
    >
      {account && <Balance of={account} />}
      {account && <OnlinePaymentList search={{ account: account.id }} />}
      {account && <Ledger of={account} />}
      {account?.type === "customer" && <Purchases of={account} />}
    </Page>
  );
}

export function OwnPayments() {
  const account = useOwnAccount();
  return (
    <Page title={t("Payments")} actions={account && <PayOnline account={account.id} currency={account.currency} />}>
      {account && <PaymentList search={{ account: account.id }} empty={t("No payments yet.")} />}
      {account && <OnlinePaymentList search={{ account: account.id }} />}
    </Page>
  );
}

export function OwnStatements() {
  const account = useOwnAccount();
  return <Page title={t("Statements")}>{account && <Statements account={account.id} since={account.created} />}</Page>;
}

export function OwnPrices() {
  const id = useOwnAccount()?.rate_table;
  const table = useGet<RateTable>(!!id && child("/rate-tables", id)).data;
  return (
    <Page title={t("Prices")} actions={table && rateTables.actions?.(table)}>
      {table && <Prices of={table} />}
    </Page>
  );
}

/** NewMailing schedules statements or reminders for a reseller's customers, through the reseller's own mail channel. */
export function NewMailing() {
  const own = ownReseller();
  async function create({ report }: Values, key: string) {
    const id = `${own}.${report}`;
    const body = { report, every: report === "statement" ? "month" : "day", reseller: own, channel: own };
    await change("PUT", child("/report-schedules", id), { key, etag: null, body });
    go(to("/report-schedules", { open: id }));
  }
  const reports: [string, string][] = [
    ["statement", t("A statement every month")],
    ["low-balance", t("A daily reminder while the balance is low")],
  ];
  return (
    <Form submit={t("Create")} run={create}>
      <p>
        {t(
          "This mail goes to each of your customers that has an email address. Before it can be sent, your provider must create a mail channel named {0}.",
          own,
        )}
      </p>
      <Input name="report" title={t("Report")} options={reports} />
    </Form>
  );
}
