// The prices and versions of a rate table.
import { download } from "../lib/api";
import { useGet, useList, usePages } from "../lib/data";
import { child, useRoute } from "../lib/route";
import { may, ownReseller } from "../lib/session";
import { aligned, clock, count, dateTime, label, t } from "../lib/text";
import type { Rate, RateTable, RateVersion } from "../lib/types";
import { Task } from "../ui/feedback";
import { Badge, Card, Filter } from "../ui/layout";
import { Table } from "../ui/table";
import type { Extras } from "./entities";
import { ImportWizard, Offer, OriginGroups, RateVersions, RemovePrice, SetPrice } from "./later";

const pathOf = (table: RateTable) => child("/rate-tables", table.id);

/** isBought is true for the table that holds a reseller's buying prices. Only the reseller's provider may change it. */
const isBought = (table: RateTable) =>
  !!ownReseller() && table.reseller !== ownReseller() && !table.id.startsWith(`${ownReseller()}.`);

export const mayImport = (table: RateTable) => !isBought(table) && may("POST /rate-tables/{id}/imports");

export const rateTables: Extras<RateTable> = {
  columns: () => [
    [t("Currency"), (table) => table.currency, undefined, "currency"],
    [t("Calendar"), (table) => table.calendar],
    [t("Imported prices"), (table) => count(table.rows), "number", "rows"],
  ],
  readOnly: isBought,
  actions: (table) => <Task title={t("Export CSV")} run={() => download(`${pathOf(table)}/export`, `${table.id}.csv`)} />,
  tabs: (table) => [
    { name: "prices", title: t("Prices"), content: <Prices of={table} /> },
    !!table.groups && { name: "groups", title: t("Origin groups"), content: <OriginGroups groups={table.groups} /> },
    mayImport(table) && {
      name: "import",
      title: t("Import"),
      content: <ImportWizard path={pathOf(table)} />,
    },
    may("POST /rate-tables/{id}/rate-decks") && {
      name: "offer",
      title: t("For a customer"),
      content: <Offer path={pathOf(table)} />,
    },
    !isBought(table) &&
      may("GET /rate-tables/{id}/versions") && { name: "versions", title: t("Versions"), content: <RateVersions of={table} /> },
  ],
};

export function Prices({ of: table }: { of: RateTable }) {
  const path = `${pathOf(table)}/rates`;
  const prefix = useRoute().query.number?.replace(/\D/g, "");
  const seesFuture = !isBought(table) && may("GET /rate-tables/{id}/versions");
  const list = usePages<Rate>(path, { prefix, scheduled: seesFuture });
  const versions = useList<RateVersion>(seesFuture && `${pathOf(table)}/versions`).data?.items ?? [];
  const decks = versions.flatMap((v) => (v.state === "to-come" && v.from) || []).sort();
  const editing = { table: table.id, currency: table.currency, decks };
  const match = useGet<Rate>(!!prefix && child(path, prefix)).data;
  const shorter = match && match.prefix !== prefix ? [match] : [];
  const rows = [...shorter, ...(list.data?.items ?? [])];
  return (
    <>
      <div class="row">
        <Filter name="number" hint={t("Number or prefix")} />
        {!isBought(table) && <SetPrice {...editing} title={t("Add price")} />}
      </div>
      {decks.length > 0 && (
        <p class="notice plain">
          {t(
            "A rate deck is scheduled for {0}. It replaces all prices, also those that you set by hand. The list shows when each price begins and ends.",
            decks.map((from) => dateTime(from)).join(", "),
          )}
        </p>
      )}
      <Card>
        <Table
          list={list}
          rows={list.data && rows}
          empty={t("No prices.")}
          columns={[
            [t("Prefix"), (r) => r.prefix],
            [t("Area"), (r) => r.area, "wrap"],
            rows.some((r) => r.class || r.kind) && [
              t("Rate class"),
              (r) => [r.class, r.kind && `(${label(r.kind)})`].join(" ").trim(),
            ],
            [t("When"), whenOf],
            [t("Increments"), (r) => [r.sections, r.first ? `${r.first}/${r.next}` : ""].join(" ").trim(), "number"],
            rows.some((r) => r.connect_fee) && [t("Connect fee"), (r) => r.connect_fee && aligned(r.connect_fee), "number"],
            [t("Price per minute"), (r) => <b>{aligned(r.price, table.currency)}</b>, "number"],
            !isBought(table) && [
              "",
              (r) => (
                <>
                  <SetPrice {...editing} title={t("Edit")} rate={r} /> <RemovePrice {...editing} rate={r} />
                </>
              ),
              "number",
            ],
          ]}
        />
      </Card>
    </>
  );
}

/** whenOf lists the hours and the dates in which a rate applies. */
function whenOf(r: Rate) {
  const lines = [
    !!r.from && Date.parse(r.from) > Date.now() && <Badge tone="warn">{label("to-come")}</Badge>,
    r.period,
    r.from && `${t("From")} ${clock(r.from)}`,
    r.until && `${t("Until")} ${clock(r.until)}`,
  ].filter(Boolean);
  return lines.length > 0 && lines.map((line) => <div>{line}</div>);
}
