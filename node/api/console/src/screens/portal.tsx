// The screens that only the people of a customer, carrier or agent have. They share all others with the staff.
import { identity } from "../lib/api";
import { useGet, usePages } from "../lib/data";
import { child, to } from "../lib/route";
import { t } from "../lib/text";
import type { Account, RateTable } from "../lib/types";
import { Card, Page } from "../ui/layout";
import { Table } from "../ui/table";
import { accounts, Balance, Ledger, Purchases } from "./accounts";
import { Prices, rateTables } from "./rates";
import { Statements } from "./reports";

/** useOwnAccount returns the account that the user is confined to, if any. */
export function useOwnAccount() {
  const id = identity.value?.account;
  return useGet<Account>(!!id && child("/accounts", id)).data;
}

/** AgentOverview has an agent's own money, and its customers. */
export function AgentOverview() {
  const own = useOwnAccount();
  const list = usePages<Account>("/accounts");
  return (
    <Page title={t("Overview")}>
      {own && <Balance of={own} />}
      <Card title={t("Your customers")}>
        <Table
          list={list}
          rows={own && list.data?.items.filter((a) => a.id !== own.id)}
          link={(a) => to("/accounts", { open: a.id })}
          columns={[["ID", (a) => a.id], ...accounts.columns!()]}
        />
      </Card>
    </Page>
  );
}

export function OwnLedger() {
  const account = useOwnAccount();
  return (
    <Page title={account?.name ?? t("Account")}>
      {account && <Balance of={account} />}
      {account && <Ledger of={account} />}
      {account?.type === "client" && <Purchases of={account} />}
    </Page>
  );
}

export function OwnStatements() {
  const account = useOwnAccount();
  return <Page title={t("Statements")}>{account && <Statements account={account.id} />}</Page>;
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
