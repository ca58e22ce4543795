import { change } from "../lib/api";
import { usePages } from "../lib/data";
import { command, curl } from "../lib/export";
import { child, here, to, useRoute, withQuery } from "../lib/route";
import { may } from "../lib/session";
import { clock, contains, count, duration, label, t } from "../lib/text";
import type { BlacklistEntry } from "../lib/types";
import { Action, Input, type Values } from "../ui/form";
import { Badge, Card, Filter, Page } from "../ui/layout";
import { Table } from "../ui/table";
import { BlacklistRules } from "./blacklist-rules";

const evidence = (e: BlacklistEntry) =>
  e.manual
    ? `${t("By hand")}${e.memo ? `: ${e.memo}` : ""}`
    : t("{0} attempts between {1} and {2} (limit: {3})", count(e.count), clock(e.first), clock(e.last_call), count(e.limit));

const direction = (e: BlacklistEntry) =>
  e.direction === "both" ? t("From and to this number") : e.direction === "to" ? t("To this number") : t("From this number");

const timeLeft = (e: BlacklistEntry) =>
  e.until ? duration(Math.max(Date.parse(e.until) - Date.now(), 0) / 1000) : t("Until it is removed");

export function Blacklist() {
  const { q = "", open } = useRoute().query;
  const list = usePages<BlacklistEntry>("/blacklist", {}, 500);
  const lift = (e: BlacklistEntry) =>
    change("DELETE", withQuery(child("/blacklist", e.number), { list: e.list, scope: e.scope }));
  const actions = (
    <>
      {may("GET /params") && (
        <a class="button" href={here({ open: "rules" })}>
          {t("Rules and dry run")}
        </a>
      )}
      <Add />
    </>
  );
  return (
    <Page title={t("Blacklist")} actions={actions} command={command("blacklist list")} curl={curl("/blacklist")}>
      <Filter />
      <Card>
        <Table
          list={list}
          rows={list.data?.items.filter((e) => contains(q, e.number, e.list, e.account, e.memo))}
          empty={t("No entries.")}
          columns={[
            [t("Number or address"), (e) => <a href={to("/cdrs", { part: e.number })}>{e.number}</a>],
            [t("List"), (e) => <Badge tone={e.manual ? "plain" : "warn"}>{label(e.list)}</Badge>],
            [t("Calls"), direction],
            [t("Applies to"), (e) => e.scope ?? e.account ?? t("All")],
            [t("Evidence"), evidence, "wrap"],
            [t("Since"), (e) => clock(e.since)],
            [t("Time left"), timeLeft, "number"],
            [t("Refused"), (e) => count(e.hits), "number"],
            [
              "",
              (e) => (
                <Action title={t("Lift")} subject={e.number} needs="DELETE /blacklist/{number}" run={() => lift(e)}>
                  <p>{t("This entry no longer blocks calls. A blacklist rule can block the number or address again.")}</p>
                </Action>
              ),
              "number",
            ],
          ]}
        />
      </Card>
      {open && <BlacklistRules />}
    </Page>
  );
}

function Add() {
  const add = ({ number, seconds, ...rest }: Values, key: string) =>
    change("PUT", child("/blacklist", number), {
      key,
      body: { ...rest, ...(seconds ? { for: Number(seconds) } : { forever: true }) },
    });
  return (
    <Action title={t("Block")} primary needs="PUT /blacklist/{number}" run={add}>
      <Input name="number" title={t("Number or address")} required />
      <Input
        name="direction"
        title={t("Calls")}
        options={[
          ["", t("From and to this number")],
          ["from", t("From this number")],
          ["to", t("To this number")],
        ]}
      />
      <Input
        name="seconds"
        title={t("Duration")}
        unit="s"
        usualUnit="h"
        pattern="[0-9]*[.]?[0-9]+"
        placeholder={t("Until it is removed")}
      />
      <Input name="account" title={t("Account")} placeholder={t("All")} suggest="/accounts" />
      <Input name="memo" title={t("Memo")} />
    </Action>
  );
}
