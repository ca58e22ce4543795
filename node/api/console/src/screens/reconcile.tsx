// Comparing a carrier's bill or a customer's list of calls with our records.
import { useState } from "preact/hooks";
import { ask, save } from "../lib/api";
import { child } from "../lib/route";
import { aligned, count, dateTime, label, money, t } from "../lib/text";
import type { CallSide, Reconciliation } from "../lib/types";
import { readQuantity } from "../lib/units";
import { Form, Input, type Values } from "../ui/form";
import { Card, Facts, Page, Tile } from "../ui/layout";
import { Outdated, usePreview } from "../ui/preview";
import { Table } from "../ui/table";
import { FileDrop, formats, Notation } from "./files";

const columns = ["caller", "callee", "start", "time", "duration", "cost", "call-id"];

const inSeconds = (text: string) => `${readQuantity(text, "s")}s`;

export function Reconcile() {
  const [file, setFile] = useState<File>();
  const result = usePreview<{ found: Reconciliation; name: string }>();

  async function run({ account, ...values }: Values) {
    const query = new URLSearchParams(
      Object.entries(values).map(([name, value]) => (columns.includes(name) ? ["column", `${name}=${value}`] : [name, value])),
    );
    await result.show(async () => {
      const found = await ask<Reconciliation>("POST", `${child("/accounts", account)}/reconciliations?${query}`, { body: file });
      return { found, name: `${account}-differences.${values.report}` };
    });
  }

  return (
    <Page title={t("Reconciliation")}>
      <Card>
        <Form submit={t("Compare")} run={run} disabled={!file} onInput={result.outdate}>
          <FileDrop
            file={file}
            hint={t("Drop the call list of a carrier or customer here (CSV or XLSX), or click to choose a file.")}
            onChange={setFile}
          />
          <div class="fields">
            <Input name="account" title={t("Carrier or customer")} suggest="/accounts" required />
            <Input name="zone" title={t("Time zone of the file")} placeholder="UTC" />
            <Input name="report" title={t("File format")} options={formats} />
          </div>
          <details>
            <summary>{t("Period, tolerances and columns")}</summary>
            <div class="fields">
              <Input
                name="from"
                title={t("From")}
                type="datetime-local"
                help={t("Leave empty to cover all calls in the file.")}
              />
              <Input name="to" title={t("Until")} type="datetime-local" />
              <Input
                name="prefix"
                title={t(
                  "The tech prefix of the calls between us and this account. Needed only if the numbers in the file lack this prefix",
                )}
              />
              <Input name="dialled" title={t("The customer's file has the numbers as they were dialled")} type="checkbox" />
              <Input name="time_tolerance" title={t("Clocks may differ by")} placeholder="5s" reader={inSeconds} />
              <Input name="duration_tolerance" title={t("Durations may differ by")} placeholder="1s" reader={inSeconds} />
              <Input name="cost_tolerance" title={t("Costs may differ by")} placeholder="0.0001" type="amount" />
              {columns.map((name) => (
                <Input name={name} title={label(name)} placeholder={t("Title or number of the column")} />
              ))}
              <Notation />
            </div>
          </details>
        </Form>
      </Card>
      <Outdated of={result} />
      {result.shown && <Findings {...result.shown} />}
    </Page>
  );
}

function Findings({ found, name }: { found: Reconciliation; name: string }) {
  const total = found.sums.at(-1)!;
  const differing = total.calls - found.sums[0].calls;
  const ours = found.customer ? t("Our charge") : t("Our cost");
  const side = (s?: CallSide) => s && `${s.duration.toFixed(1)} s · ${aligned(s.cost)}`;
  const report = () => new Blob([Uint8Array.from(atob(found.report ?? ""), (c) => c.charCodeAt(0))]);
  return (
    <>
      {found.partial && <p class="notice warn">{t("Some CDRs of this period are lost, so the result is incomplete.")}</p>}
      {found.unpriced && <p class="notice warn">{t("The file has no column for the cost, so prices are not compared.")}</p>}
      {!!found.unknown_cost_calls && (
        <p class="notice warn">
          {t("Calls whose prices are not compared, because our cost is unknown: {0}", found.unknown_cost_calls)}
        </p>
      )}
      <div class="tiles">
        <Tile title={t("Their cost")} value={money(total.their_cost, found.currency)} />
        <Tile title={ours} value={money(total.our_cost, found.currency)} />
        <Tile
          title={t("Disputed")}
          value={money(total.disputed, found.currency)}
          note={t("The sum of the overcharges on individual calls")}
        />
      </div>
      <Card title={`${dateTime(found.from)} – ${dateTime(found.to)}`}>
        <Table
          rows={found.sums}
          columns={[
            [t("Finding"), (s) => label(s.finding)],
            [t("Calls"), (s) => count(s.calls), "number"],
            [t("Their cost"), (s) => aligned(s.their_cost), "number"],
            [ours, (s) => aligned(s.our_cost), "number"],
            [t("Disputed"), (s) => aligned(s.disputed), "number"],
          ]}
        />
      </Card>
      {differing > 0 && (
        <Card
          title={t("Differences ({0} of {1} shown)", count(found.differences.length), count(differing))}
          actions={<button onClick={() => save(report(), name)}>{t("Download the dispute report")}</button>}
        >
          <Table
            rows={found.differences}
            columns={[
              [t("Finding"), (d) => label(d.finding)],
              [t("Time"), (d) => dateTime(d.at)],
              [t("Callee"), (d) => d.callee ?? d.call_id],
              [t("Their row"), (d) => d.theirs?.number, "number"],
              [t("Their cost"), (d) => side(d.theirs), "number"],
              ["CDR", (d) => d.ours?.number, "number"],
              [ours, (d) => side(d.ours), "number"],
              [t("Disputed"), (d) => aligned(d.disputed), "number"],
            ]}
          />
        </Card>
      )}
      <Card title={t("Columns")}>
        <Facts of={found.reading.columns.map((column) => [column.title, column.field ? label(column.field) : t("Not used")])} />
      </Card>
    </>
  );
}
