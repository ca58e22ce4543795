// Charts and tables of traffic, for the whole cluster or for one account or gateway.
import { useList } from "../lib/data";
import { here, useRoute } from "../lib/route";
import { count, delay, duration, percent, t } from "../lib/text";
import type { Traffic } from "../lib/types";
import { Bar, Chart } from "../ui/chart";
import { Card } from "../ui/layout";
import { type Column, Table } from "../ui/table";

export type Subject = { by?: "account" | "vendor" | "ingress" | "egress"; name?: string };

const periods = [
  { title: "15 min", minutes: 15, step: 1 },
  { title: "1 h", minutes: 60, step: 1 },
  { title: "6 h", minutes: 360, step: 5 },
  { title: "24 h", minutes: 1440, step: 15 },
];

/** usePeriod returns the period that the address names. The longer it is, the less often it is read. */
export function usePeriod() {
  const { query } = useRoute();
  const period = periods.find((p) => p.minutes === Number(query.minutes)) ?? periods[1];
  return { ...period, every: period.step * 10_000 };
}

export function Periods() {
  const { minutes } = usePeriod();
  return (
    <div class="segments">
      {periods.map((p) => (
        <a href={here({ minutes: p.minutes })} aria-current={p.minutes === minutes}>
          {t(p.title)}
        </a>
      ))}
    </div>
  );
}

/** useTotals returns the totals of the chosen period. */
export function useTotals(subject: Subject) {
  const { minutes, every } = usePeriod();
  return useList<Traffic>("/traffic", { ...subject, minutes }, every);
}

export const currenciesOf = (...rows: Traffic[]) => [
  ...new Set(rows.flatMap((row) => Object.keys({ ...row.revenue, ...row.cost }))),
];

/** sumOf is good for charts and summaries. Exact amounts stay text. */
export const sumOf = (amounts: Traffic["revenue"], currency: string) => Number(amounts?.[currency] ?? 0);

export const qualityColumns = (): Column<Traffic>[] => [
  [t("Attempts"), (row) => count(row.attempts), "number"],
  [
    "ASR",
    (row) => (
      <>
        {percent(row.asr)} <Bar share={row.asr / 100} />
      </>
    ),
    "number",
  ],
  ["ACD", (row) => duration(row.acd), "number"],
  ["PDD", (row) => delay(row.pdd), "number"],
];

export function Charts(subject: Subject) {
  const { minutes, step, every } = usePeriod();
  // The last step is not over yet, and would look like a slump.
  const rows = useList<Traffic>("/traffic", { ...subject, minutes: minutes + step, step }, every).data?.items.slice(0, -1) ?? [];
  if (!rows.some((row) => row.attempts))
    return (
      <Card>
        <p class="empty">{t("Charts begin a minute after the first call has ended.")}</p>
      </Card>
    );

  const times = rows.map((row) => row.from);
  const series = (name: string, value: (row: Traffic) => number | undefined) => ({ name, values: rows.map(value) });
  const moneySeries = (name: string, side: "revenue" | "cost", currency: string) =>
    rows.some((row) => row[side]) ? [series(name, (row) => sumOf(row[side], currency) / step)] : [];
  // Between currencies there is no margin without an exchange rate.
  const hasMargin = currenciesOf(...rows).length === 1 && rows.some((row) => row.revenue && row.cost);
  const marginSeries = (currency: string) =>
    hasMargin ? [series(t("Margin"), (row) => (sumOf(row.revenue, currency) - sumOf(row.cost, currency)) / step)] : [];
  return (
    <>
      <div class="columns">
        <Chart
          title={t("Calls a minute")}
          times={times}
          format={count}
          series={[series(t("Attempts"), (row) => row.attempts / step), series(t("Answered"), (row) => row.answered / step)]}
        />
        {currenciesOf(...rows).map((currency) => (
          <Chart
            title={t("{0} a minute", currency)}
            times={times}
            format={count}
            series={[
              ...moneySeries(t("Charged"), "revenue", currency),
              ...moneySeries(t("Cost"), "cost", currency),
              ...marginSeries(currency),
            ]}
          />
        ))}
      </div>
      <div class="columns narrow">
        <Chart title="ASR" times={times} format={percent} series={[series("", (row) => (row.attempts ? row.asr : undefined))]} />
        <Chart title="ACD" times={times} format={duration} series={[series("", (row) => row.acd || undefined)]} />
        <Chart title="PDD" times={times} format={delay} series={[series("", (row) => row.pdd || undefined)]} />
      </div>
    </>
  );
}

const phrases: Record<string, string> = {
  0: "No answer",
  402: "Payment Required",
  403: "Forbidden",
  404: "Not Found",
  408: "Request Timeout",
  480: "Temporarily Unavailable",
  484: "Address Incomplete",
  486: "Busy Here",
  487: "Request Terminated",
  488: "Not Acceptable Here",
  500: "Server Internal Error",
  503: "Service Unavailable",
  603: "Decline",
};

export function Causes({ of }: { of?: Traffic }) {
  const causes = Object.entries(of?.failures ?? {}).sort((a, b) => b[1] - a[1]);
  return (
    <Card title={t("Why calls failed")}>
      <Table
        rows={causes}
        empty={t("No call has failed.")}
        columns={[
          [t("SIP status"), ([code]) => `${Number(code) || ""} ${t(phrases[code] ?? "")}`],
          [
            t("Attempts"),
            ([, n]) => (
              <>
                {count(n)} <Bar share={n / causes[0][1]} />
              </>
            ),
            "number",
          ],
        ]}
      />
    </Card>
  );
}

/** Quality is the tab "Traffic" of an account or gateway. */
export function Quality(subject: Subject) {
  const useLast = (minutes: number) =>
    useList<Traffic>("/traffic", { ...subject, minutes }).data?.items.map((row) => ({ ...row, name: t("{0} min", minutes) })) ??
    [];
  const recent = [...useLast(5), ...useLast(15), ...useLast(60)];
  return (
    <>
      <Card>
        <Table<Traffic>
          rows={recent}
          empty={t("No calls in this period.")}
          columns={[[t("Period"), (row) => row.name], ...qualityColumns()]}
        />
      </Card>
      <Periods />
      <Charts {...subject} />
      <Causes of={useTotals(subject).data?.items[0]} />
    </>
  );
}
