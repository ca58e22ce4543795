// The prices and versions of a rate table.
import { change, download } from "../lib/api";
import { useGet, useList, usePages } from "../lib/data";
import { child, useRoute, withQuery } from "../lib/route";
import { may, ownReseller } from "../lib/session";
import { aligned, clock, count, dateTime, label, t } from "../lib/text";
import type { Rate, RateTable, RateVersion } from "../lib/types";
import { Task } from "../ui/feedback";
import { Action } from "../ui/form";
import { Badge, Card, Filter } from "../ui/layout";
import { Table } from "../ui/table";
import type { Extras } from "./entities";
import { ImportWizard, Offer, OriginGroups, SetPrice } from "./later";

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
      may("GET /rate-tables/{id}/versions") && { name: "versions", title: t("Versions"), content: <Versions of={table} /> },
  ],
};

export function Prices({ of: table }: { of: RateTable }) {
  const path = `${pathOf(table)}/rates`;
  const prefix = useRoute().query.number?.replace(/\D/g, "");
  const list = usePages<Rate>(path, { prefix });
  const match = useGet<Rate>(!!prefix && child(path, prefix)).data;
  const shorter = match && match.prefix !== prefix ? [match] : [];
  return (
    <>
      <div class="row">
        <Filter name="number" hint={t("Number or prefix")} />
        {!isBought(table) && <SetPrice path={path} title={t("Add price")} />}
      </div>
      <Card>
        <Table
          list={list}
          rows={list.data && [...shorter, ...list.data.items]}
          empty={t("No prices.")}
          columns={[
            [t("Prefix"), (r) => r.prefix],
            [t("Area"), (r) => r.area],
            [t("Rate class"), (r) => [r.class, r.kind && `(${label(r.kind)})`].join(" ").trim()],
            [
              t("When"),
              (r) =>
                [r.period, r.from && `${t("From")} ${clock(r.from)}`, r.until && `${t("Until")} ${clock(r.until)}`]
                  .join(" ")
                  .trim(),
            ],
            [t("Increments"), (r) => [r.sections, r.first ? `${r.first}/${r.next}` : ""].join(" ").trim(), "number"],
            [t("Connect fee"), (r) => r.connect_fee && aligned(r.connect_fee), "number"],
            [t("Price per minute"), (r) => <b>{aligned(r.price, table.currency)}</b>, "number"],
            !isBought(table) && ["", (r) => <SetPrice path={path} title={t("Edit")} rate={r} />, "number"],
          ]}
        />
      </Card>
    </>
  );
}

// Versions are shown by their dates. Their numbers are log indexes, which mean nothing to a user.
const startOf = (v: RateVersion) => dateTime(v.from ?? v.imported);

function Versions({ of: table }: { of: RateTable }) {
  const path = pathOf(table);
  const list = useList<RateVersion>(`${path}/versions`);
  const tones = { "in-force": "good", "to-come": "warn", before: "plain", unfinished: "bad" } as const;

  function undo({ version, state, imported }: RateVersion) {
    const previous = list.data?.items.find((v) => v.version === table.previous);
    const scheduled = state === "to-come";
    return (
      (scheduled || (state === "in-force" && table.previous)) && (
        <Action
          title={t("Undo")}
          subject={t("Version of {0}", dateTime(imported))}
          needs="POST /rate-tables/{id}/rollback"
          run={(_, key) => change("POST", `${path}/rollback`, { key, body: scheduled ? { version } : {} })}
        >
          <p>
            {scheduled
              ? t("This scheduled version will be cancelled and never take effect.")
              : t("The version that was imported on {0} will immediately become active again.", dateTime(previous?.imported))}
          </p>
        </Action>
      )
    );
  }

  const save = ({ version }: RateVersion) => download(withQuery(`${path}/export`, { version }), `${table.id}-${version}.csv`);
  return (
    <Card>
      <ol class="timeline" aria-label={t("Time line")}>
        {list.data?.items
          .filter((v) => v.state !== "unfinished")
          .toSorted((a, b) => startOf(a).localeCompare(startOf(b)))
          .map((v) => (
            <li class={tones[v.state]}>
              <b>{label(v.state)}</b>
              <small>{startOf(v).slice(0, 16)}</small>
            </li>
          ))}
      </ol>
      <Table
        list={list}
        rows={list.data?.items.toReversed()}
        columns={[
          [t("Version"), (v) => dateTime(v.imported)],
          [t("State"), (v) => <Badge tone={tones[v.state]}>{label(v.state)}</Badge>],
          [t("In force from"), startOf],
          [t("Memo"), (v) => v.memo, "wrap"],
          [t("Prices"), (v) => count(v.rows), "number"],
          [
            "",
            (v) => (
              <>
                {undo(v)} <Task title="CSV" run={() => save(v)} />
              </>
            ),
            "number",
          ],
        ]}
      />
    </Card>
  );
}
