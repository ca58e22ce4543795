// The two screens that only the people of a customer or carrier have. They share all others with the staff.
import { identity } from "../lib/api";
import { useGet } from "../lib/data";
import { child } from "../lib/route";
import { t } from "../lib/text";
import type { Account, RateTable } from "../lib/types";
import { Page } from "../ui/layout";
import { Balance, Ledger, Purchases } from "./accounts";
import { Prices, rateTables } from "./rates";

/** useOwnAccount returns the account that the user is confined to, if any. */
export function useOwnAccount() {
  const id = identity.value?.account;
  return useGet<Account>(!!id && child("/accounts", id)).data;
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

export function OwnPrices() {
  const id = useOwnAccount()?.rate_table;
  const table = useGet<RateTable>(!!id && child("/rate-tables", id)).data;
  return (
    <Page title={t("Prices")} actions={table && rateTables.actions?.(table)}>
      {table && <Prices of={table} />}
    </Page>
  );
}
