// Importing a price list: the file, its columns, a preview, and the time. The node reads the file; the preview is its dry run.
import { useEffect, useState } from "preact/hooks";
import { ask, change, newKey } from "../lib/api";
import type { Loaded } from "../lib/data";
import { go, here, type Query, withQuery } from "../lib/route";
import { count, dateTime, instant, label, money, percent, t } from "../lib/text";
import type { Import, PriceMove } from "../lib/types";
import { Failure, toast } from "../ui/feedback";
import { Form, Input, type Values } from "../ui/form";
import { Card, Facts, Tile } from "../ui/layout";
import { Table } from "../ui/table";
import { FileDrop, Notation } from "./files";

export function ImportWizard({ path }: { path: string }) {
  const [{ file, query, attempt }, setState] = useState<{ file?: File; query: Query; attempt: number }>({
    query: {},
    attempt: 0,
  });
  const update = (next: { file?: File; query?: Query }) => setState({ file, query, attempt: attempt + 1, ...next });
  const modes: [string, string][] = [
    ["replace", t("All prices: codes that it lacks are closed")],
    ["update", t("Changes only")],
    ["close", t("Codes to close")],
  ];
  return (
    <>
      <Card title={`1 · ${t("File")}`}>
        <FileDrop
          file={file}
          hint={t("Drop a price list here (CSV or XLSX, as the carrier sent it), or click to choose one.")}
          onChange={(file) => update({ file })}
        />
        <div onChange={(e) => update({ query: { ...query, mode: (e.target as HTMLSelectElement).value } })}>
          <Input name="mode" title={t("The file has")} options={modes} />
        </div>
        {file && <Layout onChange={(layout) => update({ query: { ...query, layout } })} />}
      </Card>
      {file && <Review key={attempt} path={`${path}/imports`} file={file} query={query} />}
    </>
  );
}

/** Layout is for files whose columns, dates or decimal sign the node cannot tell by itself. */
function Layout({ onChange }: { onChange: (layout: string) => void }) {
  const run = ({ sheet, dates, decimal, ...columns }: Values) => onChange(JSON.stringify({ sheet, dates, decimal, columns }));
  return (
    <details>
      <summary>{t("Say how to read it")}</summary>
      <Form submit={t("Read again")} run={run}>
        <div class="fields">
          {["code", "name", "price", "connect_fee", "increments", "from"].map((name) => (
            <Input name={name} title={label(name)} placeholder={t("Title or number of the column")} />
          ))}
          <Notation />
        </div>
      </Form>
    </details>
  );
}

function Review({ path, file, query }: { path: string; file: File; query: Query }) {
  // A deck can take a minute to read, so the dry run is made once and not with each refresh.
  const [{ data: preview, error }, setResult] = useState<Loaded<Import>>({});
  useEffect(() => {
    const dryRun = ask<Import>("POST", withQuery(path, { ...query, dry_run: true, accept: true }), { body: file, key: newKey() });
    dryRun.then(
      (data) => setResult({ data }),
      (error) => setResult({ error }),
    );
  }, []);
  if (!preview) return error ? <Failure error={error} /> : <p class="empty">{t("Loading…")}</p>;

  async function run({ from, accept }: Values, key: string) {
    const done = await change<Import>("POST", withQuery(path, { ...query, from: instant(from), accept, memo: file.name }), {
      body: file,
      key,
    });
    toast(done.version ? t("Imported as version {0}.", done.version) : t("The table has these prices already."));
    go(here({ tab: "versions" }));
  }

  return (
    <>
      <Card title={`2 · ${t("Columns")}`}>
        <Facts of={preview.reading.columns.map((column) => [label(column.field), column.title])} />
        {preview.reading.ignored && <p class="notice">{t("Not read: {0}", preview.reading.ignored.join(", "))}</p>}
      </Card>
      <Card title={`3 · ${t("What would change")}`}>
        <Changes of={preview} />
      </Card>
      <Card title={`4 · ${t("When")}`}>
        <Form submit={t("Import {0} codes", count(preview.codes))} run={run}>
          <Input name="from" title={t("In force from")} type="datetime-local" help={t("Your local time. Empty: at once.")} />
          {preview.removed > 0 && (
            <Input
              name="accept"
              type="checkbox"
              title={t("Yes, {0} codes lose their price", count(preview.removed))}
              help={preview.lost.join(", ")}
              required
            />
          )}
        </Form>
      </Card>
    </>
  );
}

function Changes({ of }: { of: Import }) {
  const prefixes = (list: { prefix: string }[]) => list.map((item) => item.prefix).join(", ");
  const relative = (m: PriceMove) => Number(m.old) > 0 && percent(100 * (Number(m.new) / Number(m.old) - 1));
  return (
    <>
      <div class="tiles">
        {(["added", "raised", "lowered", "removed", "unchanged"] as const).map((kind) => (
          <Tile title={label(kind)} value={count(of[kind])} />
        ))}
      </div>
      {of.tenfold.length > 0 && (
        <p class="notice warn">{t("Ten times the old price, or a tenth. Is a decimal sign lost? {0}", prefixes(of.tenfold))}</p>
      )}
      {of.superseded && <p class="notice warn">{t("Prices to come that the file takes back: {0}", of.superseded.join(", "))}</p>}
      {of.until && (
        <p class="notice warn">{t("On {0} a price list that was imported earlier replaces all of this.", dateTime(of.until))}</p>
      )}
      {of.called.length > 0 && (
        <p class="notice warn">{t("Called in the last seven days, and about to lose their price: {0}", prefixes(of.called))}</p>
      )}
      {of.moves.length > 0 && (
        <Table
          rows={of.moves}
          columns={[
            [t("Prefix"), (m) => m.prefix],
            [t("Area"), (m) => m.area],
            [t("Before"), (m) => money(m.old), "number"],
            [t("After"), (m) => money(m.new), "number"],
            [t("Change"), relative, "number"],
          ]}
        />
      )}
    </>
  );
}
