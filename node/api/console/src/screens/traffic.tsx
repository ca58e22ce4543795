// Charts and tables of traffic, for the whole cluster or for one account or gateway.
import { useEffect, useState } from "preact/hooks";
import { pace, type Paged, status, useList } from "../lib/data";
import { may } from "../lib/session";
import { count, delay, duration, label, percent, t } from "../lib/text";
import type { Traffic } from "../lib/types";
import { Bar, Chart } from "../ui/chart";
import { Failure } from "../ui/feedback";
import { Card } from "../ui/layout";
import { Periods, usePeriod, zoom } from "../ui/period";
import { type Column, Table } from "../ui/table";

export { Periods, usePeriod };

export type Subject = { by?: "account" | "carrier" | "mapping_gateway" | "routing_gateway"; name?: string };

/**
 * useTotals returns the totals of the chosen period. While there are none, it polls faster to show the first call,
 * unless the cluster's status says that no call has ended.
 */
export function useTotals(subject: Subject & { top?: number }): Paged<Traffic> {
  const { minutes, to, every } = usePeriod();
  const [waiting, setWaiting] = useState(false);
  const totals = useList<Traffic>(may("GET /traffic") && "/traffic", { ...subject, minutes, to }, waiting ? pace.live : every);
  const empty = every === pace.normal && !!totals.data && !totals.data.items.some((row) => row.attempts);
  useEffect(() => {
    let cdrs = status.value?.cdrs;
    setWaiting(empty && !may("GET /status"));
    if (empty) return status.subscribe((cluster) => setWaiting(cluster?.cdrs !== (cdrs ??= cluster?.cdrs)));
  }, [empty]);
  return totals.stale ? {} : totals;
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

const lossText = (loss: number) => `${count(loss)} %`;

export function Charts(subject: Subject) {
  const { minutes, step, to, every } = usePeriod();
  const { data, error } = useList<Traffic>("/traffic", { ...subject, minutes: minutes + (to ? 0 : step), step, to }, every);
  if (error) return <Failure error={error} />;
  if (!data) return <Table columns={[]} />;
  const rows = to ? data.items : data.items.slice(0, -1); // the current step is not over and would look like a slump
  if (!rows.some((row) => row.attempts))
    return (
      <Card>
        <p class="empty">
          {data.partial
            ? t("The node is still calculating the statistics for this period.")
            : data.items.some((row) => row.attempts)
              ? t("The first calls have just ended. The charts will appear within {0} min.", step)
              : t("No calls in this period.")}
        </p>
      </Card>
    );

  const axis = { times: rows.map((row) => Date.parse(row.from)), zoom };
  const series = (name: string, value: (row: Traffic) => number | undefined) => ({ name, values: rows.map(value) });
  const moneySeries = (name: string, side: "revenue" | "cost", currency: string) =>
    rows.some((row) => row[side]) ? [series(name, (row) => sumOf(row[side], currency) / step)] : [];
  // Between currencies there is no margin without an exchange rate. Nor is there one with an unknown cost.
  const hasMargin =
    currenciesOf(...rows).length === 1 &&
    !rows.some((row) => row.unknown_cost_calls) &&
    rows.some((row) => row.revenue && row.cost);
  const marginSeries = (currency: string) =>
    hasMargin ? [series(t("Margin"), (row) => (sumOf(row.revenue, currency) - sumOf(row.cost, currency)) / step)] : [];
  return (
    <>
      <div class="columns narrow">
        <Chart
          title={t("Calls per minute")}
          {...axis}
          format={count}
          series={[series(t("Attempts"), (row) => row.attempts / step), series(t("Answered"), (row) => row.answered / step)]}
        />
        <Chart
          title={t("Concurrent calls")}
          {...axis}
          format={count}
          series={[series(t("Average, from the talk time of ended calls"), (row) => row.talk / (60 * step))]}
        />
        {currenciesOf(...rows).map((currency) => (
          <Chart
            title={t("{0} per minute", currency)}
            {...axis}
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
        <Chart title="ASR" {...axis} format={percent} series={[series("", (row) => (row.attempts ? row.asr : undefined))]} />
        <Chart title="ACD" {...axis} format={duration} series={[series("", (row) => row.acd || undefined)]} />
        <Chart title="PDD" {...axis} format={delay} series={[series("", (row) => row.pdd || undefined)]} />
      </div>
      {rows.some((row) => row.loss !== undefined) && (
        <div class="columns narrow">
          <Chart title={t("Packet loss")} {...axis} format={lossText} series={[series("", (row) => row.loss)]} />
          <Chart title={t("Jitter")} {...axis} format={delay} series={[series("", (row) => row.jitter)]} />
          <Chart title={t("Round-trip delay")} {...axis} format={delay} series={[series("", (row) => row.round_trip)]} />
        </div>
      )}
    </>
  );
}

const phrases: Record<string, string> = {
  0: "No response",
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

export function Causes({ of }: { of: Paged<Traffic> }) {
  const causes = Object.entries(of.data?.items[0]?.failures ?? {})
    .map(([cause, attempts]) => ({ code: cause.split(" ")[0], reason: cause.split(" ")[1], attempts }))
    .sort((a, b) => b.attempts - a.attempts);
  return (
    <Card title={t("Why calls failed")}>
      <Table
        list={{ error: of.error }}
        rows={of.data && causes}
        empty={t("No call has failed.")}
        columns={[
          [
            t("Result"),
            ({ code, reason }) => (
              <>
                {label(reason)}{" "}
                <small>
                  {Number(code) || ""} {t(phrases[code] ?? "")}
                </small>
              </>
            ),
          ],
          [
            t("Attempts"),
            ({ attempts }) => (
              <>
                {count(attempts)} <Bar share={attempts / causes[0].attempts} />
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
    useList<Traffic>("/traffic", { ...subject, minutes }).data?.items.map((row) => ({ ...row, name: t("{0} min", minutes) }));
  const periods = [useLast(5), useLast(15), useLast(60)];
  const recent = periods.every((rows) => rows !== undefined) ? periods.flat() : undefined;
  const relayed = !!recent?.some((row) => row.loss !== undefined);
  return (
    <>
      <Card>
        <Table<Traffic>
          rows={recent}
          empty={t("No calls in this period.")}
          columns={[
            [t("Period"), (row) => row.name],
            ...qualityColumns(),
            relayed && [t("Packet loss"), (row) => row.loss !== undefined && lossText(row.loss), "number"],
            relayed && [t("Jitter"), (row) => row.loss !== undefined && delay(row.jitter), "number"],
            relayed && [t("Round-trip delay"), (row) => !!row.round_trip && delay(row.round_trip), "number"],
          ]}
        />
      </Card>
      <Periods />
      <Charts {...subject} />
      <Causes of={useTotals(subject)} />
    </>
  );
}
