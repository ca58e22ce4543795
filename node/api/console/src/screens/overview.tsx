import { type List } from "../lib/api";
import { get, pace, status, useList, useLoad } from "../lib/data";
import { command, curl } from "../lib/export";
import { to } from "../lib/route";
import { serverText } from "../lib/server-text";
import { isStaff, may } from "../lib/session";
import { useStore } from "../lib/store";
import { count, delay, duration, label, percent, t } from "../lib/text";
import type { SettingFinding, Member, Status, Traffic } from "../lib/types";
import { Badge, Card, Page, Tile } from "../ui/layout";
import { Loading, Table } from "../ui/table";
import { AlarmList } from "./alarms";
import { Tolerance } from "./cluster";
import { Checklist } from "./later";
import { Causes, Charts, currenciesOf, Periods, qualityColumns, type Subject, sumOf, usePeriod, useTotals } from "./traffic";

export function Overview({ title = t("Overview") }) {
  const cluster = useStore(status);
  const { minutes } = usePeriod();
  const totals = useTotals({});
  return (
    <Page
      title={title}
      actions={may("GET /traffic") && <Periods />}
      command={command("calls stats", [], { last: `${minutes}m` })}
      curl={curl(`/traffic?minutes=${minutes}`)}
    >
      {cluster && <Checklist cluster={cluster} />}
      {cluster && (
        <Tolerance of={cluster}>
          <Nodes down={cluster.down ?? []} />
        </Tolerance>
      )}
      {cluster && cluster.alarms.length > 0 && <AlarmList title={t("Needs attention")} alarms={cluster.alarms} />}
      <Findings />
      {may("GET /traffic") && (
        <>
          {totals.data ? <Figures cluster={cluster} total={totals.data.items[0]} /> : !totals.error && <Loading />}
          <Charts />
          <div class="columns">
            {isStaff() && <Busiest title={t("Busiest routing gateways")} by="routing_gateway" path="/gateways/routing" />}
            {isStaff() && <Busiest title={t("Busiest customers")} by="account" path="/accounts" />}
            <Causes of={totals} />
          </div>
        </>
      )}
    </Page>
  );
}

function Nodes({ down }: { down: string[] }) {
  const members = useList<Member>(may("GET /members") && "/members", {}, pace.normal / 2).data?.items ?? [];

  return members.map(({ node, role, calls, draining }) =>
    down.includes(node) ? (
      <Badge tone="bad">
        {node} · {t("Down")}
      </Badge>
    ) : (
      <Badge tone={draining ? "warn" : "good"}>
        {node} · {role === "leader" && `${t("Leader")} · `}
        {draining && `${calls ? t("Draining") : t("Drained")} · `}
        {t("{0} calls", count(calls))}
      </Badge>
    ),
  );
}

/** Findings lists what all objects lack. The node reads all settings for this, so it is asked once. */
function Findings() {
  const findings = useList<SettingFinding>(may("GET /findings") && "/findings", {}, pace.once).data?.items;
  if (!findings?.length) return null;
  const table = (rows: SettingFinding[]) => (
    <Table
      rows={rows}
      link={(f) => (f.link ? `#${f.link}` : to(f.path, { open: f.id }))}
      columns={[
        [t("Name"), (f) => f.id || t("Cluster")],
        [t("Kind"), (f) => label(f.entity)],
        [t("Problem"), (f) => `${serverText(f.problem)} ${serverText(f.fix)}`, "wrap"],
      ]}
    />
  );
  const blocking = findings.filter((f) => f.blocks);
  const warnings = findings.filter((f) => !f.blocks);
  return (
    <>
      {blocking.length > 0 && <Card title={t("Settings to check")}>{table(blocking)}</Card>}
      {warnings.length > 0 && (
        <details>
          <summary>{t("Settings that may not work as intended ({0})", warnings.length)}</summary>
          <Card>{table(warnings)}</Card>
        </details>
      )}
    </>
  );
}

/** usePrevious returns the totals of the equally long period before the chosen period. */
function usePrevious() {
  const { minutes, to, every } = usePeriod();
  const end = () => new Date((to ? Date.parse(to) : Date.now()) - minutes * 60_000).toISOString();
  const { data, stale } = useLoad(
    `previous ${minutes} ${to}`,
    () => get<List<Traffic>>("/traffic", { minutes, to: end() }),
    6 * every,
  );
  return stale ? undefined : data?.items[0];
}

function Figures({ cluster, total }: { cluster?: Status; total?: Traffic }) {
  const previous = usePrevious();
  return (
    <div class="tiles">
      {cluster && <Tile title={t("Live calls")} value={<a href={to("/calls")}>{count(cluster.calls)}</a>} note={t("now")} />}
      <Tile
        title={t("Calls per second")}
        value={count(total?.cps)}
        before={previous && count(previous.cps)}
        note={total?.attempts ? t("{0} attempts", count(total.attempts)) : t("counted when a call ends")}
      />
      <Tile
        title="ASR"
        before={previous && percent(previous.asr)}
        value={total ? percent(total.asr) : "–"}
        note={t("{0} answered", count(total?.answered))}
      />
      <Tile
        title="ACD"
        before={previous && duration(previous.acd)}
        value={total?.acd ? duration(total.acd) : "–"}
        note={t("average call duration")}
      />
      <Tile
        title="PDD"
        before={previous && delay(previous.pdd)}
        value={total?.pdd ? delay(total.pdd) : "–"}
        note={t("post-dial delay")}
      />
      {total &&
        currenciesOf(total).map((currency, _, all) => {
          const [revenue, cost] = [sumOf(total.revenue, currency), sumOf(total.cost, currency)];
          // Between currencies there is no margin without an exchange rate.
          const note = all.length === 1 ? t("margin {0}", percent(100 * (1 - cost / revenue))) : `${t("Cost")} ${count(cost)}`;
          return (
            <Tile
              title={`${revenue ? t("Charged") : t("Cost")} · ${currency}`}
              value={count(revenue || cost)}
              before={previous && count(sumOf(revenue ? previous.revenue : previous.cost, currency))}
              note={revenue > 0 && isStaff() && (total.unknown_cost_calls ? t("The cost of some calls is unknown") : note)}
            />
          );
        })}
    </div>
  );
}

function Busiest({ title, by, path }: Subject & { title: string; path: string }) {
  const list = useTotals({ by, top: 8 });
  const rows = list.data?.items.toSorted((a, b) => b.attempts - a.attempts);
  return (
    <Card title={title}>
      <Table
        list={list}
        rows={rows}
        empty={t("No calls in this period.")}
        link={(row) =>
          row.name?.startsWith("phone:")
            ? to("/phones", { open: row.name.slice("phone:".length) })
            : to(path, { open: row.name, tab: "traffic" })
        }
        columns={[[t("Name"), (row) => row.name], ...qualityColumns()]}
      />
    </Card>
  );
}
