// Reports and statements. The API says which there are and sends each as tables, so none has code of its own here.
import { useState } from "preact/hooks";
import { download, transferTimeout } from "../lib/api";
import { get, pace, useList, useLoad } from "../lib/data";
import { command, curl } from "../lib/export";
import { child, go, here, type Query, to, useRoute, withQuery } from "../lib/route";
import { serverText } from "../lib/server-text";
import { hasCustomers, isStaff } from "../lib/session";
import { dateTime, label, t } from "../lib/text";
import type { Report, ReportKind, ReportTable } from "../lib/types";
import { zone } from "../lib/zone";
import { Bar } from "../ui/chart";
import { Failure, Task } from "../ui/feedback";
import { FieldError } from "../ui/field-errors";
import { Fitted } from "../ui/fitted";
import { Form, Input, type Values, valuesOf } from "../ui/form";
import { Badge, Card, Facts, Page } from "../ui/layout";
import { Table } from "../ui/table";
import { Trend } from "./reports-trend";
import { BillingZone } from "./time-zone";

const periods = ["24h", "today", "yesterday", "this-week", "last-week", "this-month", "last-month"];
const maxShown = 1000;
const collections: Values = {
  account: "/accounts",
  reseller: "/accounts",
  mapping_gateway: "/gateways/mapping",
  gateway: "/gateways/routing",
  batch: "/card-batches",
};

/** term translates a text of a report, where "Card" is a calling card and not a payment method. */
const term = (text: string) => (text === "Card" ? t("Calling card") : t(text));

const caption = (name: string) =>
  !name ? t("Other period") : name === "168h" ? t("Last seven days") : name === "card" ? term("Card") : label(name);

const choices = (names: string[]) => [...new Set(names)].map((name): [string, string] => [name, caption(name)]);

/** defaultGrouping returns the grouping that the API uses if the query has none. See check in package report. */
function defaultGrouping([first]: string[], query: Values) {
  if (query.card || (query.account && (isStaff() || first !== "customer"))) return "destination";
  return query.batch && first === "customer" ? "card" : first;
}

/** billed is true for a report about the bills of one account. It must agree with the invoices, so it keeps the account's zone. */
const billed = (kind: string, { account }: Values) =>
  ["statement", "bill", "settlement"].includes(kind) && (!!account || !isStaff());

function saveAs(format: string, kind: string, query: Query, name: string) {
  return download(withQuery(`${child("/reports", kind)}/file`, { ...query, format }), `${name}.${format}`);
}

export function Reports() {
  const { tab, zone: _, ...chosen } = useRoute().query;
  const kinds = useList<ReportKind>("/reports", {}, pace.once).data?.items ?? [];
  const kind = kinds.find((k) => k.name === tab) ?? kinds.at(0);
  if (!kind) return <Page title={t("Reports")} />;
  const query = billed(kind.name, chosen) ? chosen : { ...chosen, zone: zone.value };
  const path = withQuery(child("/reports", kind.name), query);
  return (
    <Page title={t("Reports")} command={command(`report ${kind.name}`, [], query)} curl={curl(path)}>
      <div class="tabs">
        {kinds.map((k) => (
          <a
            href={to("/reports", { tab: k.name, period: query.period, from: query.from, to: query.to })}
            aria-current={k === kind}
          >
            {t(k.title)}
          </a>
        ))}
      </div>
      <div class="stack" key={path}>
        <Question kind={kind} query={query} />
        {kind.name === "statement" && isStaff() && !query.account ? (
          <p class="empty">{t("Choose an account.")}</p>
        ) : (
          <Answer kind={kind} query={query} />
        )}
      </div>
    </Page>
  );
}

type Props = { kind: ReportKind; query: Values };

function Question({ kind, query }: Props) {
  const selections = kind.selections?.filter((name) => isStaff() || (hasCustomers() && name === "account")) ?? [];
  const selected = selections.find((name) => query[name]) ?? selections[0];
  const [only, setOnly] = useState(selected);
  const period = query.period ?? (query.from ? "" : kind.period);
  function run({ only = selected, name, ...values }: Values) {
    if (query.from && values.period) values.from = values.to = ""; // the user has gone back to a named period
    if (values.to && !values.from) throw new FieldError("from", t("Enter the start of the period too."));
    go(to("/reports", { tab: kind.name, ...values, period: !values.from && values.period, [only]: name }));
  }
  return (
    <Form inline submit={t("Show")} run={run} onInput={(form) => setOnly(valuesOf(form).only ?? selected)}>
      <Input name="period" title={t("Period")} value={period} options={choices([...periods, period])} />
      <Input name="from" title={t("From")} type="datetime-local" value={query.from} />
      <Input name="to" title={t("Until")} type="datetime-local" value={query.to} />
      {kind.by && (
        <Input
          name="by"
          title={t("Rows by")}
          value={query.by}
          options={[["", t("Default: {0}", caption(defaultGrouping(kind.by, query)))], ...choices(kind.by)]}
        />
      )}
      {selections.length > 1 && <Input name="only" title={t("Only one")} value={selected} options={choices(selections)} />}
      {selected && (
        <Input
          name="name"
          title={selections.length > 1 ? t("Name") : t("Account")}
          value={query[selected]}
          suggest={collections[only]}
          apiNames={selections.join(" ")}
        />
      )}
    </Form>
  );
}

/** These reports set the lengths of their tables themselves. */
const withOwnLimit = ["morning", "statement", "top", "worst"];

function Answer({ kind, query }: Props) {
  const asked = query.limit || withOwnLimit.includes(kind.name) ? query : { ...query, limit: maxShown + 1 };
  const { data: report, error } = useLoad(
    kind.name,
    (signal) => get<Report>(child("/reports", kind.name), asked, transferTimeout, signal),
    pace.once,
  );
  if (error) return <Failure error={error} />;
  if (!report) return <Table columns={[]} />;
  const files = ["pdf", "xlsx", "csv"].map((format) => (
    <Task title={format.toUpperCase()} run={() => saveAs(format, kind.name, query, report.name)} />
  ));
  return (
    <>
      {!query.zone && <BillingZone name={report.facts[1]?.value} />}
      <Card title={t(kind.help)} actions={files}>
        <Facts of={report.facts.map((fact) => [term(fact.label), fact.value])} />
        {report.notes?.map((note) =>
          report.partial ? <p class="notice warn">{serverText(note)}</p> : <small>{serverText(note)}</small>,
        )}
      </Card>
      <Trend kind={kind.name} report={report} query={query} />
      {report.tables.map((table) => (
        <Card title={report.tables.length > 1 ? t(table.title) : undefined}>
          <Numbers of={table} kind={kind} query={query} />
        </Card>
      ))}
    </>
  );
}

/** A row of one of these leads to the same report with that selection, by destination, carrier or card. */
const details: Values = { customer: "account", carrier: "account", destination: "destination", batch: "batch", card: "card" };

/** The columns that rows are compared by at a glance. */
const withBar = ["profit", "gross", "share", "asr", "stopped", "bad"];

/** alarmText translates an alarm of the morning report, which has the form "GROUP: SUBJECT TEXT". */
const alarmText = (cell: string) =>
  cell.replace(/^(\w+)(.*?: \S* )(.*)/, (_, kind, subject, text) => label(kind) + subject + serverText(text));

function Numbers({ of, kind, query }: Props & { of: ReportTable }) {
  const rows = of.rows as string[][];
  const totals = (of.totals ?? []) as string[][];
  if (!rows.length && !totals.length) return <p class="empty">{t("Nothing in this period.")}</p>;
  const detail =
    isStaff() &&
    (kind.by || of.key === "destinations") &&
    !kind.selections?.some((name) => query[name]) &&
    details[of.columns[0].key];
  const style = (i: number) => (of.columns[i].numeric ? "number" : of.key === "alarms" && !i ? "wrap" : "");
  const grouped = (text: string, i: number) => (of.columns[i].numeric ? text.replace(/(?<!\.\d*)\B(?=(\d{3})+\b)/g, ",") : text);
  const most = of.columns.map(
    (c, i) => withBar.includes(c.key) && rows.reduce((n, row) => Math.max(n, Number(row[i])), c.title.endsWith("%") ? 100 : 0),
  );

  function cell(text: string, i: number) {
    if (of.key === "alarms" && i === 0) return alarmText(text);
    if (of.key === "alarms" && i === 1) return label(text);
    if (of.columns[i].key === "cause") return text.replace(/[a-z-]+$/, (reason) => label(reason));
    if (/^\d+ and more$/.test(text)) return t("{0} and more", parseInt(text));
    if (kind.name === "audio" && text && !i)
      return <a href={to("/cdrs", { account: text, audio_fault: of.columns[0].key })}>{text}</a>;
    if (detail && text && !i)
      return <a href={here({ [detail]: text, by: kind.by && detail === "destination" && "carrier", sort: "" })}>{text}</a>;
    const loss = of.columns[i].key === "profit" && Number(text) < 0;
    return (
      <>
        <span class={loss ? "loss" : ""}>{grouped(text, i) || "–"}</span> {!!most[i] && <Bar share={Number(text) / most[i]} />}
      </>
    );
  }

  return (
    <Fitted>
      <table class="report">
        <thead>
          <tr>
            {of.columns.map((c, i) => (
              <th class={style(i)}>
                {kind.by && c.numeric ? (
                  <a href={here({ sort: query.sort === `-${c.key}` ? c.key : `-${c.key}` })}>{t(c.title)}</a>
                ) : (
                  term(c.title)
                )}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.slice(0, maxShown).map((row) => (
            <tr>
              {row.map((text, i) => (
                <td class={style(i)} data-title={term(of.columns[i].title)}>
                  {cell(text, i)}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
        <tfoot>
          {totals.map((row) => (
            <tr>
              {row.map((text, i) => (
                <td class={style(i)} data-title={i ? term(of.columns[i].title) : ""}>
                  {t(grouped(text, i))} {!!most[i] && <Bar share={0} />}
                </td>
              ))}
            </tr>
          ))}
        </tfoot>
      </table>
      {rows.length > maxShown && (
        <p class="empty">{t("Only the first {0} rows are shown. Download the report to get all rows.", maxShown)}</p>
      )}
    </Fitted>
  );
}

/** Statements lists the last months of an account, for its own people and for the staff. */
export function Statements({ account, since }: { account: string; since?: string }) {
  const [year, month] = dateTime(Date.now()).split("-").map(Number);
  const months = Array.from({ length: 13 }, (_, i) => new Date(Date.UTC(year, month - 1 - i)).toISOString().slice(0, 7)).filter(
    (month, i) => !i || month >= dateTime(since).slice(0, 7),
  );
  const file = (period: string, format: string) => (
    <Task
      title={format.toUpperCase()}
      run={() => saveAs(format, "statement", { account, period }, `statement-${account}-${period}`)}
    />
  );
  return (
    <Card>
      <Table
        rows={months}
        link={(period) => to("/reports", { tab: "statement", account, period })}
        columns={[
          [t("Month"), (period) => period],
          ["", (period) => period === months[0] && <Badge tone="plain">{t("Provisional")}</Badge>],
          ["", (period) => [file(period, "pdf"), " ", file(period, "xlsx")], "number"],
        ]}
      />
    </Card>
  );
}
