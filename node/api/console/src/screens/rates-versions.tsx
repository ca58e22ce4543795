// The versions of a rate table, and their undo.
import { download, submit } from "../lib/api";
import { useList } from "../lib/data";
import { child, withQuery } from "../lib/route";
import { count, dateTime, label, t } from "../lib/text";
import type { PlannedRequest, RateTable, RateVersion } from "../lib/types";
import { Task } from "../ui/feedback";
import { Action } from "../ui/form";
import { Badge, Card } from "../ui/layout";
import { Table } from "../ui/table";
import { PricesPreview, RoutesPreview } from "./previews";

// Versions are shown by their dates. Their numbers are log indexes, which mean nothing to a user.
const startOf = (v: RateVersion) => dateTime(v.from ?? v.imported);

export function RateVersions({ of: table }: { of: RateTable }) {
  const path = child("/rate-tables", table.id);
  const list = useList<RateVersion>(`${path}/versions`);
  const tones = { "in-force": "good", "to-come": "warn", before: "plain", unfinished: "bad" } as const;

  function undo({ version, state, imported, changes }: RateVersion) {
    const previous = list.data?.items.find((v) => v.version === table.previous);
    const scheduled = state === "to-come";
    // Naming the version keeps an import by a colleague from changing what the dialog confirms.
    const request: PlannedRequest = {
      method: "POST",
      path: `${path}/rollback`,
      body: { version: scheduled ? version : table.previous },
    };
    return (
      (scheduled || (state === "in-force" && table.previous)) && (
        <Action
          title={t("Undo")}
          subject={t("Version of {0}", dateTime(imported))}
          needs="POST /rate-tables/{id}/rollback"
          run={(_, key) => submit(request, key)}
        >
          <p>
            {scheduled
              ? t("This scheduled version will be cancelled and never take effect.")
              : t("The version that was imported on {0} will immediately become active again.", dateTime(previous?.imported))}
          </p>
          {!!changes && (
            <p class="notice warn">
              {t("This also undoes the changes that were made by hand in this version. Prefixes affected: {0}", count(changes))}
            </p>
          )}
          <PricesPreview table={table.id} plan={() => [request]} auto />
          {!scheduled && <RoutesPreview plan={() => [request]} when="open" />}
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
