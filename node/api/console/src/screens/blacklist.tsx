// The fraud desk: where illegal calls come from, what is blocked and why, and how many attempts each entry has stopped.
import { useState } from "preact/hooks";
import { transferTimeout } from "../lib/api";
import { get, type Loaded, pace, type Paged, useLoad, usePages } from "../lib/data";
import { command, curl } from "../lib/export";
import { here, to, useRoute } from "../lib/route";
import { may } from "../lib/session";
import { clock, contains, count, duration, t } from "../lib/text";
import { searched } from "../lib/typed";
import type { BlacklistEntry, Report } from "../lib/types";
import { zone } from "../lib/zone";
import { Bar } from "../ui/chart";
import { Badge, Card, Filter, Page, Tile } from "../ui/layout";
import { Table } from "../ui/table";
import { BlockAddress, BlockDialog, directions, networkOf, Release, useEntriesOf } from "./blacklist-actions";
import { BlacklistRules } from "./blacklist-rules";
import { Ref } from "./entities";

/** Source is a row of the report "illegal", by the keys of its columns. */
type Source = Record<string, string>;
type Ranking = { report: Report; sources: Source[]; total?: Source };

const maxSources = 500;
const firstSources = 10;

async function rank(period: string, signal: AbortSignal): Promise<Ranking> {
  const report = await get<Report>("/reports/illegal", { period, zone: zone.value, limit: maxSources }, transferTimeout, signal);
  const [{ columns, rows, totals }] = report.tables;
  const named = (row: string[]) => Object.fromEntries(columns.map(({ key }, i) => [key, row[i]]));
  return { report, sources: rows.map(named), total: totals && named(totals[0]) };
}

export function Blacklist() {
  const { open, list, period = "24h" } = useRoute().query;
  const mayRank = may("GET /reports") && may("GET /cdrs");
  const ranking = useLoad(
    mayRank && `illegal ${period}`,
    (signal) => rank(period, signal),
    period === "168h" ? 6 * pace.normal : pace.normal,
  );
  const entries = usePages<BlacklistEntry>("/blacklist", { list }, 200, pace.live);
  const actions = (
    <>
      {may("GET /params") && (
        <a class="button" href={here({ open: "rules" })}>
          {t("Rules and dry run")}
        </a>
      )}
      <BlockDialog title={t("Block")} />
    </>
  );
  return (
    <Page title={t("Blacklist")} actions={actions} command={command("blacklist list")} curl={curl("/blacklist")}>
      <div class="row">
        <Filter hint={t("Number or address")} />
        {mayRank && <Segments name="period" chosen={period} titles={{ "1h": t("1 h"), "24h": t("24 h"), "168h": t("7 d") }} />}
      </div>
      {ranking.data && !ranking.stale && <Figures {...ranking.data} />}
      {mayRank && <Sources {...(ranking.stale ? {} : ranking)} />}
      <Entries list={entries} />
      {open && <BlacklistRules />}
    </Page>
  );
}

const Segments = ({ name, chosen = "", titles }: { name: string; chosen?: string; titles: Record<string, string> }) => (
  <div class="segments">
    {Object.entries(titles).map(([value, title]) => (
      <a href={here({ [name]: value })} aria-current={value === chosen}>
        {title}
      </a>
    ))}
  </div>
);

function Figures({ sources, total }: Ranking) {
  const tally = (rows: Source[]) => count(rows.length) + (sources.length === maxSources ? "+" : "");
  return (
    <div class="tiles">
      <Tile title={t("Illegal calls")} value={count(Number(total?.calls ?? 0))} note={t("All were rejected")} />
      <Tile title={t("Stopped by the blacklist")} value={count(Number(total?.blacklist ?? 0))} />
      <Tile
        title={t("Sources to review")}
        value={tally(sources.filter((s) => s.source && !s.account && !s.blocked_by))}
        note={t("Unknown and not blocked")}
      />
      <Tile title={t("Blocked sources")} value={tally(sources.filter((s) => s.blocked_by))} />
    </div>
  );
}

function SourceState({ of: s }: { of: Source }) {
  if (s.blocked_by)
    return <Badge tone="good">{s.blocked_by === s.source ? t("Blocked") : t("Blocked by {0}", s.blocked_by)}</Badge>;
  if (s.account)
    return (
      <>
        {t("Account")} <Ref path="/accounts" id={s.account} />
      </>
    );
  return <Badge tone="warn">{t("Unknown source")}</Badge>;
}

function SourceActions({ of: s }: { of: Source }) {
  const memo = t("Illegal calls: {0}, since {1}", s.calls, `${s.first_call} ${zone.value}`);
  return (
    <div class="row buttons">
      {s.blocked_by ? (
        <Release number={s.blocked_by} list="address" />
      ) : (
        <>
          <BlockAddress source={s.source} memo={memo} />
          <BlockDialog title={t("Block network")} source={networkOf(s.source)} memo={memo} />
        </>
      )}
    </div>
  );
}

function Sources({ data, error }: Loaded<Ranking>) {
  const q = searched(useRoute().query.q);
  const [shown, setShown] = useState(firstSources);
  const items = data?.sources.filter((s) => contains(q, s.source, s.account, s.blocked_by, s.last_caller, s.last_callee)) ?? [];
  const more = items.length > shown ? () => setShown(5 * shown) : undefined;
  const callsOf = (source?: string) => to("/cdrs", { mode: "illegal", source, from: data?.report.from });
  return (
    <Card title={t("Illegal calls by source")} actions={<a href={callsOf()}>{t("Show these calls")}</a>}>
      <Table
        list={{ data: data && { items: items.slice(0, shown), partial: data.report.partial }, error, more }}
        empty={q ? t("Nothing matches these filters.") : t("No illegal calls were recorded in this period.")}
        columns={[
          [t("Source"), (s) => (s.source ? <a href={callsOf(s.source)}>{s.source}</a> : t("Other addresses"))],
          [
            t("Calls"),
            (s) => [count(Number(s.calls)), <Bar share={Number(s.calls) / Number(data!.sources[0].calls)} />],
            "number",
          ],
          [t("Blocked"), (s) => count(Number(s.blacklist)), "number"],
          [t("State"), (s) => s.source && <SourceState of={s} />],
          [t("Last call"), (s) => clock(s.last_call)],
          [t("Numbers"), (s) => `${s.last_caller || "?"} → ${s.last_callee || "?"}`],
          ["", (s) => s.source && <SourceActions of={s} />, "number"],
        ]}
      />
    </Card>
  );
}

function evidence(e: BlacklistEntry) {
  const figures = [count(e.count), clock(e.first), clock(e.last_call), count(e.limit)];
  const counted = {
    malicious: t("{0} attempts between {1} and {2} (limit: {3})", ...figures),
    "no-answer": t("{0} unanswered calls between {1} and {2} (limit: {3})", ...figures),
    concurrent: t("{0} concurrent calls (limit: {3})", ...figures),
    address: e.scope ? t("{0} wrong passwords", ...figures) : t("Wrong passwords for {0} users", ...figures),
  };
  return [
    e.manual && `${t("By hand")}${e.memo ? `: ${e.memo}` : ""}`,
    e.count && counted[e.list],
    e.sample && t("Other party: {0}", e.sample),
  ]
    .filter(Boolean)
    .join(" · ");
}

function reach(e: BlacklistEntry) {
  if (e.direction) return [directions()[e.direction], e.account, e.scope].filter(Boolean).join(" · ");
  return e.scope ? t("Logins of {0}", e.scope) : e.manual ? t("All requests") : t("New logins");
}

const timeLeft = (e: BlacklistEntry) =>
  e.until ? duration(Math.max(Date.parse(e.until) - Date.now(), 0) / 1000) : t("No expiry");

/** callsOfEntry links to the CDRs of an entry. An IPv6 address stands for its /64. */
const callsOfEntry = ({ list, number }: BlacklistEntry) =>
  to("/cdrs", list === "address" ? { source: number.replace(/::$/, "::/64") } : { part: number });

function Entries({ list }: { list: Paged<BlacklistEntry> }) {
  const { list: chosen, q: typed } = useRoute().query;
  const q = searched(typed);
  // The server also finds the entries that are not loaded yet, and the network that contains an address.
  const exact = useEntriesOf(q) ?? [];
  // A number that is blocked by hand is stored on the list for its direction, although it has reached no limit.
  const belongs = (e: BlacklistEntry) => !chosen || chosen === "address" || !e.manual || !!e.count;
  const matching = list.data?.items.filter((e) => belongs(e) && contains(q, e.number, e.account, e.scope, e.memo));
  const rows = matching
    ?.concat(exact.filter((e) => !matching.some((other) => other.number === e.number)))
    .sort((a, b) => Date.parse(b.since) - Date.parse(a.since));
  const titles = {
    "": t("All"),
    address: t("Addresses"),
    malicious: t("Malicious"),
    concurrent: t("Concurrent"),
    "no-answer": t("No answer"),
  };
  return (
    <Card title={t("Blacklist entries")} actions={<Segments name="list" chosen={chosen} titles={titles} />}>
      <Table
        list={list}
        rows={rows}
        empty={q || chosen ? t("Nothing matches these filters.") : t("No entries.")}
        columns={[
          [t("Number or address"), (e) => (may("GET /cdrs") ? <a href={callsOfEntry(e)}>{e.number}</a> : e.number)],
          [t("Applies to"), reach],
          [t("Evidence"), evidence, "wrap"],
          [t("Since"), (e) => clock(e.since)],
          [t("Time left"), timeLeft],
          [t("Blocked attempts"), (e) => <b>{count(e.hits)}</b>, "number"],
          [t("Last attempt"), (e) => clock(e.last_hit) || "–"],
          [
            "",
            (e) => (
              <div class="row buttons">
                <Release {...e} />
              </div>
            ),
            "number",
          ],
        ]}
      />
    </Card>
  );
}
