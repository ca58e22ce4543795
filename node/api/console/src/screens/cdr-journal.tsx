// Exports of CDRs that add up to a statement or an invoice.
import { identity } from "../lib/api";
import { useGet } from "../lib/data";
import { exportStream } from "../lib/export-stream";
import { child, type Query } from "../lib/route";
import { hasCustomers, isStaff } from "../lib/session";
import { label, t } from "../lib/text";
import type { Account } from "../lib/types";
import { Action, Input } from "../ui/form";
import { type Choice } from "../ui/picker";

/** saveJournal saves a journal as CSV. It fails after saving the file if the file lacks CDRs. */
export async function saveJournal(query: Query, name: string) {
  if (await exportStream("/cdrs/export", { ...query, format: "csv" }, `cdrs-${name}.csv`)) {
    throw new Error(t("Some CDRs of this period are lost, so the result is incomplete."));
  }
}

/** PeriodInput asks for a period in the formats of a statement. It also accepts a period's name as the console shows it. */
export function PeriodInput({ period }: { period?: string }) {
  const names = ["today", "yesterday", "this-week", "last-week", "this-month", "last-month"];
  const choices = names.map((name): Choice => [name, label(name)]);
  return (
    <Input name="period" title={t("Period")} value={period} choices={choices} placeholder="last-month, 2026-11, 2026-11-21" />
  );
}

/** JournalExport exports the CDRs of a period. The customer's view is the default, because the file is often passed on. */
export function JournalExport({ account }: { account?: string }) {
  const own = identity.value?.account;
  const isCarrier = useGet<Account>(!!own && child("/accounts", own)).data?.type === "carrier";
  return (
    <Action
      title={t("Export a period")}
      needs="GET /cdrs/export"
      run={({ full, ...values }) =>
        saveJournal(
          { ...values, view: full || isCarrier ? "full" : "customer" },
          `${values.account ?? "all"}-${values.period ?? "all"}`,
        )
      }
    >
      <p>{t("The file adds up to the statement of the same period. A later correction of a call appears in its own period.")}</p>
      {hasCustomers() && <Input name="account" title={t("Account")} value={account} suggest="/accounts" />}
      <PeriodInput period="last-month" />
      <Input name="zone" title={t("Time zone of the file")} placeholder={t("The account's time zone")} />
      <Input name="answered" title={t("Answered")} type="checkbox" />
      {isStaff() && <Input name="full" title={t("Include carriers and costs (not for customers)")} type="checkbox" />}
    </Action>
  );
}
