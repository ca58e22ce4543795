// The chart above the tables of a report. It shows the same calls over time.
import { transferTimeout } from "../lib/api";
import { get, pace, useList, useLoad } from "../lib/data";
import { child, go, here } from "../lib/route";
import { count, t } from "../lib/text";
import type { Report, ReportKind } from "../lib/types";
import { startOf, timeOf, zone } from "../lib/zone";
import { Chart } from "../ui/chart";
import type { Values } from "../ui/form";

const profit = ["profit", "revenue", "cost", "profit"];
const traffic = ["traffic", "attempts", "answered"];

/** trends names, for each kind of report, the report that provides its chart and the columns that are drawn. */
const trends: Record<string, string[]> = {
  morning: profit,
  profit,
  top: profit,
  bill: ["bill", "net"],
  settlement: ["settlement", "net"],
  traffic,
  causes: traffic,
  distribution: traffic,
  worst: traffic,
  fraud: ["fraud", "attempts", "stopped"],
};

const hour = 3_600_000;

/** gridOf chooses the steps for a period. Its function floor returns the start of the step that contains a time. */
function gridOf(span: number) {
  if (span <= 12 * hour)
    return { by: "5m", title: t("Per 5 minutes"), step: hour / 12, floor: (time: number) => time - (time % (hour / 12)) };
  if (span <= 7 * 24 * hour)
    return { by: "hour", title: t("Per hour"), step: hour, floor: (time: number) => startOf(time, hour) };
  return { by: "day", title: t("Per day"), step: 24 * hour, floor: (time: number) => startOf(time, 24 * hour) };
}

const zoom = (from: number, to: number) =>
  go(here({ period: "", from: new Date(from).toISOString(), to: new Date(to).toISOString() }));

export function Trend({ kind, report, query }: { kind: string; report: Report; query: Values }) {
  const [source, ...keys] = trends[kind] ?? [];
  const [from, to] = [Date.parse(report.from), Math.min(Date.parse(report.to), Date.now())];
  const { by, title, step, floor } = gridOf(to - from);
  const offered = useList<ReportKind>("/reports", {}, pace.once).data?.items.some((k) => k.name === source && k.by?.includes(by));

  const asked = { ...query, period: "", sort: "", limit: "", from: report.from, to: report.to, by, zone: zone.value };
  const load = () => get<Report>(child("/reports", source), asked, transferTimeout);
  const table = useLoad(!!offered && `trend ${report.from}`, load, pace.once).data?.tables[0];

  // A partial first step would look like a slump. The last step is shown, because users look for their latest calls.
  const times: number[] = [];
  for (let time = floor(from); time < to; time = floor(time + 1.5 * step)) if (time >= from) times.push(time);
  if (!table || times.length < 2) return null;

  const rows = table.rows as string[][];
  const column = (key: string) => table.columns.findIndex((c) => c.key === key);

  const currencyOf = (row: string[]) => row[column("currency")] ?? "";
  const charts = [...new Set(rows.map(currencyOf))].map((currency) => {
    const byTime = new Map(rows.filter((row) => currencyOf(row) === currency).map((row) => [floor(timeOf(row[0])), row]));
    const series = keys
      .map(column)
      .filter((i) => i >= 0)
      .map((i) => ({ name: t(table.columns[i].title), values: times.map((time) => Number(byTime.get(time)?.[i] ?? 0)) }));
    return <Chart title={currency ? `${title} · ${currency}` : title} times={times} series={series} format={count} zoom={zoom} />;
  });
  return charts.length ? <div class="columns">{charts}</div> : null;
}
