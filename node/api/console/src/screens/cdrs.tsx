import { useState } from "preact/hooks";
import { type List } from "../lib/api";
import { getPages, pace, useGet, useLoad } from "../lib/data";
import { command, curl } from "../lib/export";
import { exportStream } from "../lib/export-stream";
import { child, go, here, type Query, to, useRoute, withQuery } from "../lib/route";
import { serverText } from "../lib/server-text";
import { hasCustomers, isStaff, may, seesNumbers } from "../lib/session";
import { preference, useStore } from "../lib/store";
import {
  aligned,
  clock,
  codecs,
  count,
  dateTime,
  delay,
  duration,
  label,
  money,
  plus,
  protocolName,
  storedText,
  t,
} from "../lib/text";
import type { Attempt, CallRate, CDR } from "../lib/types";
import { zone } from "../lib/zone";
import { Failure, Task } from "../ui/feedback";
import { Action, Form, Input, type Values, valuesOf } from "../ui/form";
import { Badge, Card, Dialog, Drawer, Facts, Page } from "../ui/layout";
import { type Column, Table } from "../ui/table";
import { BlockParties } from "./blacklist-actions";
import { AudioBadges, AudioCard, AudioFilters, audioSummary, audioText, BadAudioMark, lowestMOS } from "./cdr-audio";
import { ChargeExplanation } from "./cdr-explanation";
import { JournalExport } from "./cdr-journal";
import { Ref } from "./entities";
import { Ladder, Player, SimulateLink, TrialLink } from "./later";
import { Remedy } from "./remedy";

const chosenColumns = preference("cdr-columns", [
  "ended",
  "caller",
  "callee",
  "result",
  "account",
  "routing_gateway",
  "duration",
  "fee",
  "cost",
]);
const savedViews = preference<[name: string, link: string][]>("cdr-views", []);

function Result({ of }: { of: CDR }) {
  if (of.answered) return <Badge tone={of.reason === "normal" ? "good" : "warn"}>{label(of.reason)}</Badge>;
  return (
    <Badge tone={["busy", "canceled", "no-answer"].includes(of.reason) ? "plain" : "bad"}>
      {of.sip_status} {label(of.reason)}
    </Badge>
  );
}

const EmergencyMark = ({ of }: { of: CDR }) => (of.emergency ? <Badge tone="warn">{t("Emergency call")}</Badge> : null);

const reasons = `bad-number blocked busy canceled commit-timeout cps credit do-not-originate expired failed forbidden
  identity internal invalid-caller late-answer limit locked malformed media-timeout no-answer no-money
  no-rate no-route normal offline operator over-limit overload reaped rejected restored timeout transferred
  unacknowledged unknown-source voided wrong-address`.split(/\s+/);

const modes = (): [string, string][] => [
  ["mapping", t("Mapping gateway")],
  ["phone", t("Phone")],
  ["bound", t("Bound number")],
  ["card", t("Calling card")],
  ["external", t("Another switch")],
  ["illegal", t("Illegal call")],
  ["none", t("Not billed")],
];

/** A field is a column of the table, and the titles and plain values of its cells in a CSV file. */
type Field = {
  column: Column<CDR>;
  csv: [title: string, value: (r: CDR) => unknown][];
  /** total adds up the column, if its values can be added. */
  total?: (rows: CDR[]) => string;
};

type NamedField = Field & { name: string };

const text = (title: string, value: (r: CDR) => string | number | undefined): Field => ({
  column: [title, value],
  csv: [[title, value]],
});

const time = (title: string, value: (r: CDR) => string | undefined): Field => ({
  column: [title, (r) => clock(value(r))],
  csv: [[`${title} (${zone.value})`, (r) => dateTime(value(r))]],
});

const seconds = (title: string, value: (r: CDR) => number | undefined, format = duration): Field => ({
  column: [title, (r) => !!value(r) && format(value(r)), "number"],
  csv: [[`${title} (s)`, (r) => value(r) ?? 0]],
});

const amount = (title: string, value: (r: CDR) => [amount?: string, currency?: string]): Field => ({
  column: [title, (r) => (r.answered || r.unsold) && value(r)[0] && aligned(...value(r)), "number"],
  csv: [
    [title, (r) => value(r)[0]],
    [`${title} (${t("Currency")})`, (r) => value(r)[1]],
  ],
  total: (rows) =>
    [...Map.groupBy(rows.map(value), ([, currency]) => currency)]
      .filter(([currency]) => currency)
      .map(([currency, amounts]) =>
        money(
          amounts.reduce((sum, [next = "0"]) => plus(sum, next), "0"),
          currency,
        ),
      )
      .join(" + "),
});

const allFields = (): Record<string, Field | false> => ({
  ended: time(t("Ended"), (r) => r.ended),
  started: time(t("Started"), (r) => r.started),
  seq: text(t("CDR number"), (r) => r.seq),
  caller: text(t("Caller"), (r) => r.caller ?? r.raw_caller),
  callee: text(t("Callee"), (r) => r.callee ?? r.raw_callee),
  direction: text(t("Direction"), (r) => (r.did ? t("Incoming") : t("Outgoing"))),
  area: text(t("Area"), (r) => r.area_name ?? r.rate?.area),
  result: {
    column: [
      t("Result"),
      (r) => (
        <>
          <Result of={r} /> <BadAudioMark of={r} /> <EmergencyMark of={r} />
          {r.did && !isStaff() && <Badge tone="plain">{t("Incoming")}</Badge>}
          {!!r.amends && <Badge tone="plain">{t("Corrected")}</Badge>}
        </>
      ),
    ],
    csv: [
      [t("Result"), (r) => label(r.reason)],
      [t("SIP status"), (r) => r.sip_status],
    ],
  },
  calls: text(t("Attempts"), (r) => r.aggregate ?? 1),
  account: hasCustomers() && text(t("Account"), (r) => r.account),
  carrier: isStaff() && text(t("Carrier"), (r) => r.carrier),
  mapping_gateway: text(t("Mapping gateway"), (r) => r.mapping_gateway),
  routing_gateway: isStaff() && text(t("Routing gateway"), (r) => r.routing_gateway),
  source: text(t("Source"), (r) => r.source),
  mode: text(t("Billing mode"), (r) => new Map(modes()).get(r.mode)),
  method: text(t("Billing method"), (r) => r.method && label(r.method)),
  codec: text(t("Codec"), codecs),
  audio: isStaff() && { column: [t("Audio"), (r) => <AudioBadges of={r} />], csv: [[t("Audio"), audioSummary]] },
  mos: isStaff() && { column: ["MOS", (r) => lowestMOS(r)?.toFixed(2), "number"], csv: [["MOS", lowestMOS]] },
  identity: text(t("Caller identity"), (r) => r.identity && [label(r.identity.result), r.identity.attestation].join(" ").trim()),
  recorded: isStaff() && text(t("Recording"), (r) => (r.recorded ? t("Recorded") : undefined)),
  emergency: isStaff() && text(t("Emergency call"), (r) => (r.emergency ? t("Yes") : undefined)),
  pdd: seconds("PDD", (r) => r.pdd, delay),
  duration: {
    ...seconds(t("Duration"), (r) => r.duration),
    total: (rows) => duration(rows.reduce((sum, r) => sum + (r.duration ?? 0), 0)),
  },
  unrelayed: seconds(t("Time without voice"), (r) => r.unrelayed),
  unsold: isStaff() && seconds(t("Unsold time"), (r) => r.unsold),
  fee: amount(t("Charged"), (r) => (r.currency ? [r.fee, r.currency] : [r.cost, r.cost_currency])),
  // A reseller sees no reseller above itself, so the last share of a call is its own.
  cost:
    hasCustomers() &&
    amount(t("Cost"), (r) =>
      isStaff() ? [r.cost_unknown ? undefined : r.cost, r.cost_currency] : [r.resellers?.at(-1)?.fee, r.currency],
    ),
  resold: isStaff() && amount(t("Paid by the reseller"), (r) => [r.resellers?.at(-1)?.fee, r.resellers && r.currency]),
});

/**
 * visibleFields returns the chosen fields. A list of illegal calls has its own, because they have no account or money.
 * A search by audio always shows the verdicts.
 */
function visibleFields(search: Query, chosen: string[]): NamedField[] {
  const names = search.mode === "illegal" ? ["ended", "source", "caller", "callee", "result", "calls"] : chosen;
  const fields = allFields();
  const byAudio = search.audio || search.audio_fault || search.max_mos ? ["audio", "mos"] : [];
  return [...new Set([...names.slice(0, 3), ...byAudio, ...names])].flatMap((name) =>
    fields[name] ? { ...fields[name], name } : [],
  );
}

export function CDRs() {
  const {
    open,
    part,
    account,
    gateway,
    reason,
    from,
    to: until,
    answered,
    mode,
    source,
    min_duration,
    max_duration,
    audio,
    audio_fault,
    max_mos,
  } = useRoute().query;
  const search = {
    part,
    account,
    gateway,
    reason,
    from,
    to: until,
    answered,
    mode,
    source,
    min_duration,
    max_duration,
    audio,
    audio_fault,
    max_mos,
  };
  const flags = Object.fromEntries(Object.entries(search).map(([name, value]) => [name.replace("_", "-"), value]));
  const [searches, setSearches] = useState(0); // the same search again finds newer records
  const link = to("/cdrs", search);
  const [allFilters, setAllFilters] = useState(false);
  const unfolded = allFilters || Object.entries(search).some(([name, value]) => value && name !== "part");

  function run(values: Values) {
    go(to("/cdrs", values));
    setSearches(searches + 1);
  }

  const [exportProblem, setExportProblem] = useState<Error>();
  async function exportAs(format: string) {
    setExportProblem(undefined);
    const cells = visibleFields(search, chosenColumns.value).flatMap((field) => field.csv);
    const lost = await exportStream(
      "/cdrs/export",
      search,
      `cdrs.${format}`,
      format === "csv" ? cells : undefined,
      current(),
    ).catch(setExportProblem);
    if (lost) setExportProblem(new Error(t("Some CDRs of this period are lost, so the result is incomplete.")));
  }

  const actions = (
    <>
      {mode !== "illegal" && <ColumnChooser />}
      {mode === "illegal" && may("GET /blacklist") && (
        <a class="button" href={to("/blacklist")}>
          {t("Rank and block sources")}
        </a>
      )}
      <Task title={t("Export CSV")} run={() => exportAs("csv")} />
      {hasCustomers() && <Task title={t("Export JSON lines")} run={() => exportAs("ndjson")} />}
      <JournalExport account={account} />
    </>
  );
  return (
    <Page title={t("CDRs")} actions={actions} command={command("cdr search", [], flags)} curl={curl(withQuery("/cdrs", search))}>
      <Form
        key={link}
        inline
        submit={t("Search")}
        run={run}
        footer={
          !unfolded && (
            <button type="button" class="unfold" onClick={() => setAllFilters(true)}>
              {t("More filters")}
            </button>
          )
        }
      >
        {seesNumbers() && <Input name="part" title={t("Number or Call-ID")} value={part} />}
        <div class={`more-filters ${unfolded ? "" : "folded"}`}>
          {hasCustomers() && <Input name="account" title={t("Account")} value={account} suggest="/accounts" />}
          {isStaff() && <Input name="gateway" title={t("Gateway")} value={gateway} suggest="/gateways/routing" />}
          <Input
            name="reason"
            title={t("Result")}
            value={reason}
            options={[["", t("All")], ...reasons.map((name): [string, string] => [name, label(name)])]}
          />
          <Input name="from" title={t("From")} type="datetime-local" value={from} />
          <Input name="to" title={t("Until")} type="datetime-local" value={until} />
          {hasCustomers() && <Input name="mode" title={t("Billing mode")} value={mode} options={[["", t("All")], ...modes()]} />}
          {hasCustomers() && <Input name="source" title={t("Source address")} value={source} placeholder="203.0.113.0/24" />}
          <Input name="min_duration" title={t("Minimum duration")} type="number" unit="s" value={min_duration} />
          <Input name="max_duration" title={t("Maximum duration")} type="number" unit="s" value={max_duration} />
          {isStaff() && <AudioFilters audio={audio} audio_fault={audio_fault} max_mos={max_mos} />}
          <Input name="answered" title={t("Answered")} type="checkbox" value={answered} />
        </div>
      </Form>
      <Failure error={exportProblem} />
      <Views current={link} />
      <Records key={link + searches} search={search} link={(r) => here({ open: r.seq })} />
      {open && <CallRecord key={open} seq={open} />}
    </Page>
  );
}

const pageSize = 100;

/** maxLoaded is the number of CDRs that the browser loads to sort them or to add them up. Reports have no such limit. */
const maxLoaded = 10_000;

/** current returns a filter that leaves out the CDRs that a correction has replaced. The newest CDR must come first. */
function current() {
  const corrected = new Set<number>();
  return (r: CDR) => {
    const replaced = corrected.has(r.amends ?? r.seq);
    if (r.amends) corrected.add(r.amends);
    return !replaced;
  };
}

/** sorted orders CDRs by the plain values of a field. The order is written like "fee" or "-fee". */
function sorted(rows: CDR[], fields: NamedField[], order = ""): CDR[] {
  const field = fields.find(({ name }) => name === order.replace("-", ""));
  if (!field) return rows;
  const [[, value]] = field.csv;
  const key = (r: CDR) => (field.column[2] === "number" ? Number(value(r) ?? 0) : (value(r) ?? ""));
  const direction = order.startsWith("-") ? -1 : 1;
  return rows
    .map((row) => ({ row, key: key(row) }))
    .sort((a, b) => direction * (Number(a.key > b.key) - Number(a.key < b.key)))
    .map(({ row }) => row);
}

/** Records lists the CDRs of a search. It does not refresh by itself: rows must not move under the reader. */
export function Records({
  search,
  link = (r) => to("/cdrs", { ...search, open: r.seq }),
}: {
  search: Query;
  link?: (r: CDR) => string;
}) {
  const { sort } = useRoute().query;
  const fields = visibleFields(search, useStore(chosenColumns));
  const [shown, setShown] = useState(pageSize);
  const [addingUp, setAddingUp] = useState(false);
  const all = addingUp || fields.some(({ name }) => name === sort?.replace("-", ""));
  const wanted = Math.max(shown, all ? maxLoaded : 0);
  const { data, error, stale } = useLoad<List<CDR> & { finished?: boolean }>(
    withQuery("/cdrs", { ...search, wanted }),
    async (signal, show) => ({
      ...(await getPages<CDR>("/cdrs", search, wanted, signal, all ? undefined : show)),
      finished: true,
    }),
    pace.once,
  );
  const rows = data && !(all && stale) ? sorted(data.items.filter(current()), fields, sort) : undefined;
  const more = rows && (data?.next || rows.length > shown) ? () => setShown(shown + pageSize) : undefined;
  return (
    <Card>
      {!!rows?.length && data?.finished && (
        <div class="row totals">
          <span>{data.next ? t("The newest {0} CDRs", count(rows.length)) : t("{0} in total", count(rows.length))}</span>
          {fields.map(
            ({ column: [title], total }) =>
              total && (
                <span>
                  {title} <b>{total(rows) || "–"}</b>
                </span>
              ),
          )}
          {data.next && !all && <button onClick={() => setAddingUp(true)}>{t("Add up more CDRs")}</button>}
        </div>
      )}
      {rows && all && data?.next && (
        <p class="notice warn">
          {t("Older CDRs are not included in the order or the totals. Narrow the search, or use a report.")}
        </p>
      )}
      <Table
        list={{ data: rows && data, error, more }}
        rows={rows?.slice(0, shown)}
        sort={sort ?? "-ended"}
        columns={fields.map(({ name, column: [title, cell, style] }): Column<CDR> => [title, cell, style, name])}
        link={link}
        empty={t("No CDRs match.")}
      />
    </Card>
  );
}

function ColumnChooser() {
  const [open, setOpen] = useState(false);
  return (
    <>
      <button onClick={() => setOpen(true)}>{t("Columns")}</button>
      {open && (
        <Dialog title={t("Columns")} onClose={() => setOpen(false)}>
          <form class="fields" onInput={(e) => chosenColumns.set(Object.keys(valuesOf(e.currentTarget)))}>
            {Object.entries(allFields()).map(
              ([name, field]) =>
                field && (
                  <Input type="checkbox" name={name} title={field.column[0]} value={String(chosenColumns.value.includes(name))} />
                ),
            )}
          </form>
        </Dialog>
      )}
    </>
  );
}

function Views({ current }: { current: string }) {
  const views = useStore(savedViews);
  const others = views.filter(([, link]) => link !== current);
  const common = ["no-money", "no-route", "blocked", "failed"].map((reason) => [label(reason), to("/cdrs", { reason })]);
  if (isStaff())
    common.push([t("Bad audio"), to("/cdrs", { audio: "bad" })], [t("Illegal calls"), to("/cdrs", { mode: "illegal" })]);
  return (
    <div class="row">
      <div class="segments">
        {[[t("All"), to("/cdrs")], ...common, ...views].map(([name, link]) => (
          <a href={link} aria-current={link === current}>
            {name}
          </a>
        ))}
      </div>
      {others.length < views.length ? (
        <button onClick={() => savedViews.set(others)}>{t("Forget view")}</button>
      ) : (
        <Action title={t("Save view")} needs="GET /cdrs" run={({ name }) => savedViews.set([...views, [name, current]])}>
          <Input name="name" title={t("Name")} required />
        </Action>
      )}
    </div>
  );
}

export const rateText = (rate: CallRate, currency?: string) =>
  [
    t("{0} per minute, increments {1}/{2}, prefix {3}", money(rate.price, currency), rate.first, rate.next, rate.prefix),
    rate.class && `${t("Rate class")} ${rate.class}`,
    rate.sections && `${t("Sections")} ${rate.sections}`,
  ]
    .filter(Boolean)
    .join(" · ");

export const identityText = ({ result, attestation, signer }: NonNullable<CDR["identity"]>) =>
  [label(result), attestation && t("attestation {0}", attestation), signer && t("signer {0}", signer)].filter(Boolean).join(", ");

/** signedText describes the signature that the switch has added to a call. */
export const signedText = ({ key, attestation }: NonNullable<CDR["signed"]>) =>
  [key ?? t("Signing service"), attestation ? t("attestation {0}", attestation) : "div"].join(", ");

/** failureText explains the last attempt of a call that no carrier completed. */
const failureText = ({ gateway, address, status, error }: Attempt) =>
  error
    ? t("The call to the routing gateway {0} at {1} failed: {2}.", gateway, address ?? "", serverText(error))
    : !status
      ? t("The call timed out at the routing gateway {0}.", gateway)
      : t("The call failed at the routing gateway {0} with the SIP status {1}.", gateway, status);

/** skippedOf returns the gateways that were left out. A rejected call has them only in its detail: "…: telco (no carrier rate)". */
const skippedOf = ({ skipped, detail = "" }: CDR) =>
  skipped ?? [...detail.matchAll(/[:,] ([\w.-]+) \(([^)]+)\)/g)].map(([, gateway, reason]) => ({ gateway, reason }));

function CallRecord({ seq }: { seq: string }) {
  const { data: r, error } = useGet<CDR>(child("/cdrs", seq), {}, pace.once);
  const tried = r?.attempts?.findLast((attempt) => !attempt.skipped);
  return (
    <Drawer
      title={t("CDR {0}", seq)}
      actions={
        r && (
          <>
            <SimulateLink call={r} />
            <TrialLink call={r} />
          </>
        )
      }
    >
      <Failure error={error} />
      {r?.detail && <p class={`notice ${r.answered ? "warn" : "bad"}`}>{serverText(r.detail)}</p>}
      {r?.reason === "failed" && !r.detail && tried && <p class="notice bad">{failureText(tried)}</p>}
      {r && !r.answered && <Remedy reason={r.reason} of={r} skipped={skippedOf(r)} />}
      {r && (
        <Card>
          <Facts
            of={[
              [t("Result"), [<Result of={r} />, " ", <EmergencyMark of={r} />]],
              [t("Started"), dateTime(r.started)],
              [
                t("Duration"),
                r.answered && (r.billed ? t("{0}, billed {1}", duration(r.duration), duration(r.billed)) : duration(r.duration)),
              ],
              [t("Ended by"), r.ended_by && label(r.ended_by)],
              [t("Area"), r.area_name ?? r.rate?.area],
              ["PDD", r.pdd && delay(r.pdd)],
              [t("Codec"), codecs(r)],
              [t("Stored values"), storedText(r.stored)],
              [t("Node"), r.owners?.map((owner) => owner.node).join(" → ") || r.node],
              [t("Corrects"), r.amends && <a href={here({ open: r.amends })}>{r.amends}</a>],
            ]}
          />
        </Card>
      )}
      {r?.audio_a && <AudioCard of={r} />}
      {r?.recorded && <Player seq={seq} />}
      {r && <Legs of={r} />}
      {r?.explanation && <ChargeExplanation of={r.explanation} call={r} />}
      {r && <BlockParties of={r} />}
      {r?.attempts && <Attempts of={r.attempts} />}
      <Ladder id={seq} />
    </Drawer>
  );
}

function Legs({ of: r }: { of: CDR }) {
  return (
    <div class="columns">
      {(r.source || r.account) && (
        <Card title={t("Customer's side")}>
          <Facts
            of={[
              [t("Direction"), r.did && t("Incoming")],
              [t("Caller"), r.raw_caller ?? r.caller],
              [t("Callee"), r.raw_callee ?? r.callee],
              [t("Account"), r.account && <Ref path="/accounts" id={r.account} />],
              [t("Mapping gateway"), r.mapping_gateway && <Ref path="/gateways/mapping" id={r.mapping_gateway} />],
              [t("Charged"), money(r.fee, r.currency)],
              [t("Rate"), r.rate && rateText(r.rate, r.currency)],
              [t("Protocol"), protocolName(r.protocol_a)],
              [t("Address"), r.source],
              ["Call-ID", r.sip_call_id_a],
              [t("Caller identity"), r.identity && identityText(r.identity)],
              ["origid", r.identity?.origid],
              [t("Signer's certificate"), r.identity?.x5u],
              [t("Blacklist categories"), r.categories?.join(", ")],
              [t("Audio"), audioText(r.media_a)],
            ]}
          />
        </Card>
      )}
      {r.routing_gateway && (
        <Card title={t("Carrier's side")}>
          <Facts
            of={[
              [t("Caller"), r.sent_caller],
              [t("Callee"), r.sent_callee],
              [t("DID"), r.did && <Ref path="/dids" id={r.did} />],
              [t("Account"), r.carrier && <Ref path="/accounts" id={r.carrier} />],
              [t("Routing gateway"), <Ref path="/gateways/routing" id={r.routing_gateway} />],
              [t("Cost"), r.cost_unknown ? t("Unknown") : money(r.cost, r.cost_currency)],
              [t("Rate"), r.cost_rate && rateText(r.cost_rate, r.cost_currency)],
              [t("Protocol"), r.protocol_b && protocolName(r.protocol_b)],
              [t("Address"), r.destination_addr],
              ["Call-ID", r.sip_call_id_b],
              [t("Signed with"), r.signed && signedText(r.signed)],
              ["origid", r.signed?.origid],
              [t("Audio"), audioText(r.media_b)],
            ]}
          />
        </Card>
      )}
    </div>
  );
}

function Attempts({ of }: { of: Attempt[] }) {
  return (
    <Card title={t("Attempts")}>
      <Table
        rows={of}
        columns={[
          [t("Routing gateway"), (a) => a.gateway],
          [t("Address"), (a) => a.address],
          [t("Result"), (a) => serverText(a.skipped ?? a.error) || (a.status ?? t("No answer"))],
          [t("Started"), (a) => `+${delay(a.start)}`, "number"],
          ["PDD", (a) => a.pdd && delay(a.pdd), "number"],
        ]}
      />
    </Card>
  );
}
