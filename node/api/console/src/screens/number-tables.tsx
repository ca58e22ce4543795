// Number tables with their versions, and what the switch knows of one number.
import { useState } from "preact/hooks";
import { change } from "../lib/api";
import { useGet, usePages } from "../lib/data";
import { command } from "../lib/export";
import { child, go, to, useRoute } from "../lib/route";
import { may } from "../lib/session";
import { clock, count, label, t } from "../lib/text";
import type { NumberFacts, NumberOwner, NumberTable } from "../lib/types";
import { size } from "../lib/units";
import { Failure, toast } from "../ui/feedback";
import { Action, Form, Input, type Values } from "../ui/form";
import { Card, Facts, Page } from "../ui/layout";
import { Table } from "../ui/table";
import { type Extras, Ref } from "./entities";
import { FileLayout, Skipped, withLayout } from "./files";

const pathOf = (table: NumberTable) => child("/number-tables", table.id);

const version = (v: NumberTable["active"]) => v && `${t("{0} rows", count(v.rows))} · ${size(v.bytes)} · ${clock(v.at)}`;

function Import({ table }: { table: NumberTable }) {
  const [file, setFile] = useState<File>();
  const [skipped, setSkipped] = useState<string[]>();
  const modes: [string, string][] = [
    ["replace", t("All numbers")],
    ["update", t("Changes only")],
  ];

  async function run(values: Values, key: string) {
    const done = await change<NumberTable>("POST", withLayout(`${pathOf(table)}/imports`, values), { body: file, key });
    setSkipped(done.skipped);
    toast(t("The table now has {0} rows.", count(done.active?.rows)));
  }

  return (
    <Card>
      <Form submit={t("Import the file")} run={run} disabled={!file}>
        <label class="drop">
          {file?.name ??
            t("Drop a file here. Each line is NUMBER, FIRST-LAST or PREFIX*, optionally followed by a comma and a value.")}
          <input type="file" onChange={(e) => setFile(e.currentTarget.files?.[0])} />
        </label>
        <Input name="mode" title={t("The file has")} options={modes} />
        <FileLayout />
      </Form>
      <Skipped parts={skipped} />
    </Card>
  );
}

export const numberTables: Extras<NumberTable> = {
  columns: () => [
    [t("Active version"), (table) => version(table.active)],
    [label("note"), (table) => table.note],
  ],
  summary: (table) =>
    (table.active || table.staged) && (
      <Card>
        <Facts
          of={[
            [t("Active version"), version(table.active)],
            [t("Previous version"), version(table.previous)],
            [t("Unfinished import"), version(table.staged)],
          ]}
        />
      </Card>
    ),
  actions: (table) =>
    table.previous && (
      <Action
        title={t("Roll back")}
        subject={table.id}
        needs="PUT /number-tables/{id}/active"
        run={() => change("PUT", `${pathOf(table)}/active`, { body: { version: table.previous?.version } })}
      >
        <p>{t("New calls use the previous version of this table.")}</p>
      </Action>
    ),
  tabs: (table) => [
    may("POST /number-tables/{id}/imports") && { name: "import", title: t("Import"), content: <Import table={table} /> },
  ],
};

function OneNumber({ number }: { number: string }) {
  const { data, error } = useGet<NumberFacts>(child("/numbers", number));
  if (!data) return <Failure error={error} />;
  const tables = Object.entries(data.tables as Values).map(([id, value]) => (value ? `${id}: ${value}` : id));
  return (
    <Facts
      of={[
        [label("country"), data.country],
        [t("Area"), data.area && <Ref path="/areas" id={data.area} />],
        [t("Type"), label(data.type)],
        [t("Phone"), data.phone && <Ref path="/phones" id={data.phone} />],
        [t("Account"), data.account && <Ref path="/accounts" id={data.account} />],
        [t("Number lists"), data.lists.join(", ")],
        [t("Number tables"), tables.join(", ")],
      ]}
    />
  );
}

function Owners({ range }: { range: string }) {
  return (
    <Table
      list={usePages<NumberOwner>("/numbers", { range })}
      columns={[
        [t("Number"), (o) => o.number],
        [t("Phone"), (o) => <Ref path="/phones" id={o.phone} />],
        [t("DID"), (o) => o.did],
        [t("Account"), (o) => <Ref path="/accounts" id={o.account} />],
      ]}
    />
  );
}

export function NumberSearch() {
  const { number = "" } = useRoute().query;
  const isRange = /^\d+-\d+$/.test(number);
  return (
    <Page title={t("Find a number")} command={command(isRange ? "number owners" : "number show", [number])}>
      <Card>
        <Form inline submit={t("Search")} run={(values) => go(to("/numbers", values))}>
          <Input name="number" title={t("Number, or FIRST-LAST")} value={number} required />
        </Form>
      </Card>
      {number && <Card title={number}>{isRange ? <Owners range={number} /> : <OneNumber number={number} />}</Card>}
    </Page>
  );
}
