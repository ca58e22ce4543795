import { useState } from "preact/hooks";
import { pace, useGet, usePages } from "../lib/data";
import { command, curl, exportList } from "../lib/export";
import { child, go, here, type Query, to, useRoute, withQuery } from "../lib/route";
import { hasCustomers, isStaff } from "../lib/session";
import { preference, useStore } from "../lib/store";
import { aligned, clock, count, dateTime, delay, duration, instant, label, money, percent, t } from "../lib/text";
import type { Attempt, CallRate, CDR, Media } from "../lib/types";
import { Failure, Task } from "../ui/feedback";
import { Action, Form, Input, type Values, valuesOf } from "../ui/form";
import { Badge, Card, Dialog, Drawer, Facts, Page } from "../ui/layout";
import { type Column, Table } from "../ui/table";
import { Ref } from "./entities";
import { Ladder } from "./ladder";
import { SimulateLink } from "./simulator";

const chosenColumns = preference("cdr-columns", [
  "ended",
  "caller",
  "callee",
  "result",
  "account",
  "egress",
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

const allColumns = (): Record<string, Column<CDR> | false> => ({
  ended: [t("Ended"), (r) => clock(r.ended)],
  caller: [t("Caller"), (r) => r.caller ?? r.raw_caller],
  callee: [t("Callee"), (r) => r.callee ?? r.raw_callee],
  area: [t("Area"), (r) => r.rate?.area],
  result: [t("Result"), (r) => <Result of={r} />],
  account: hasCustomers() && [t("Account"), (r) => r.account],
  ingress: [t("Mapping gateway"), (r) => r.ingress],
  egress: isStaff() && [t("Routing gateway"), (r) => r.egress],
  source: [t("Source"), (r) => r.source],
  codec: [t("Codec"), (r) => r.codec],
  pdd: ["PDD", (r) => r.pdd && delay(r.pdd), "number"],
  duration: [t("Duration"), (r) => r.answered && duration(r.duration), "number"],
  fee: [
    t("Charged"),
    (r) => r.answered && (r.currency ? aligned(r.fee, r.currency) : aligned(r.cost, r.cost_currency)),
    "number",
  ],
  cost: isStaff() && [t("Cost"), (r) => r.answered && aligned(r.cost, r.cost_currency), "number"],
});

export function CDRs() {
  const { open, part, account, gateway, reason, from, to: until, answered } = useRoute().query;
  const search = { part, account, gateway, reason, from, to: until, answered };
  const [searches, setSearches] = useState(0); // the same search again finds newer records
  const link = to("/cdrs", search);

  function run(values: Values) {
    go(to("/cdrs", { ...values, from: instant(values.from), to: instant(values.to) }));
    setSearches(searches + 1);
  }

  const actions = (
    <>
      <ColumnChooser />
      <Task title={t("Export CSV")} run={() => exportList("/cdrs", search, "cdrs.csv")} />
    </>
  );
  return (
    <Page
      title={t("Call records")}
      actions={actions}
      command={command("cdr search", [], search)}
      curl={curl(withQuery("/cdrs", search))}
    >
      <Form key={link} inline submit={t("Search")} run={run}>
        <Input name="part" title={t("Number or Call-ID")} value={part} />
        {hasCustomers() && <Input name="account" title={t("Account")} value={account} suggest="/accounts" />}
        {isStaff() && <Input name="gateway" title={t("Gateway")} value={gateway} suggest="/gateways/routing" />}
        <Input name="reason" title={t("Result")} value={reason} placeholder="no-money" />
        <Input name="from" title={t("From")} type="datetime-local" value={dateTime(from)} />
        <Input name="to" title={t("Until")} type="datetime-local" value={dateTime(until)} />
        <Input name="answered" title={t("Answered")} type="checkbox" value={answered} />
      </Form>
      <Views current={link} />
      <Records key={link + searches} search={search} link={(r) => here({ open: r.seq })} />
      {open && <CallRecord key={open} seq={open} />}
    </Page>
  );
}

/** Records lists the CDRs of a search. It does not refresh by itself: rows must not move under the reader. */
export function Records({
  search,
  link = (r) => to("/cdrs", { ...search, open: r.seq }),
}: {
  search: Query;
  link?: (r: CDR) => string;
}) {
  const columns = allColumns();
  return (
    <Card>
      <Table
        list={usePages<CDR>("/cdrs", search, 100, pace.once)}
        columns={useStore(chosenColumns).map((name) => columns[name] ?? false)}
        link={link}
        empty={t("No records match.")}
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
            {Object.entries(allColumns()).map(
              ([name, column]) =>
                column && (
                  <Input type="checkbox" name={name} title={column[0]} value={String(chosenColumns.value.includes(name))} />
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
  t("{0} a minute, {1}/{2}, prefix {3}", money(rate.price, currency), rate.first, rate.next, rate.prefix);

export const audioText = (m: Media) =>
  m.packets > 0 &&
  t("{0} packets, {1} lost, jitter {2}", count(m.packets), percent((100 * m.lost) / (m.packets + m.lost)), delay(m.jitter));

function CallRecord({ seq }: { seq: string }) {
  const { data: r, error } = useGet<CDR>(child("/cdrs", seq), {}, pace.once);
  return (
    <Drawer title={t("Call record {0}", seq)} actions={r && <SimulateLink call={r} />}>
      <Failure error={error} />
      {r?.detail && <p class={`notice ${r.answered ? "warn" : "bad"}`}>{r.detail}</p>}
      {r && (
        <Card>
          <Facts
            of={[
              [t("Result"), <Result of={r} />],
              [t("Started"), dateTime(r.started)],
              [
                t("Duration"),
                r.answered && (r.billed ? t("{0}, billed {1}", duration(r.duration), duration(r.billed)) : duration(r.duration)),
              ],
              [t("Ended by"), r.ended_by && label(r.ended_by)],
              [t("Area"), r.rate?.area],
              ["PDD", r.pdd && delay(r.pdd)],
              [t("Codec"), r.codec],
              [t("Node"), r.owners?.map((owner) => owner.node).join(" → ") || r.node],
              [t("Corrects"), r.amends && <a href={here({ open: r.amends })}>{r.amends}</a>],
            ]}
          />
        </Card>
      )}
      {r && <Legs of={r} />}
      {r?.attempts && <Attempts of={r.attempts} />}
      <Ladder id={seq} />
    </Drawer>
  );
}

function Legs({ of: r }: { of: CDR }) {
  return (
    <div class="columns">
      {r.source && (
        <Card title={t("Customer's side")}>
          <Facts
            of={[
              [t("Caller"), r.raw_caller],
              [t("Callee"), r.raw_callee],
              [t("Account"), r.account && <Ref path="/accounts" id={r.account} />],
              [t("Mapping gateway"), r.ingress && <Ref path="/gateways/mapping" id={r.ingress} />],
              [t("Charged"), money(r.fee, r.currency)],
              [t("Rate"), r.rate && rateText(r.rate, r.currency)],
              [t("Address"), r.source],
              ["Call-ID", r.sip_call_id_a],
              [t("Audio"), audioText(r.media_a)],
            ]}
          />
        </Card>
      )}
      {r.egress && (
        <Card title={t("Carrier's side")}>
          <Facts
            of={[
              [t("Caller"), r.sent_caller],
              [t("Callee"), r.sent_callee],
              [t("Account"), r.vendor && <Ref path="/accounts" id={r.vendor} />],
              [t("Routing gateway"), <Ref path="/gateways/routing" id={r.egress} />],
              [t("Cost"), money(r.cost, r.cost_currency)],
              [t("Rate"), r.cost_rate && rateText(r.cost_rate, r.cost_currency)],
              [t("Address"), r.egress_addr],
              ["Call-ID", r.sip_call_id_b],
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
          [t("Result"), (a) => a.skipped ?? a.status ?? t("No answer")],
          [t("Started"), (a) => `+${delay(a.start)}`, "number"],
          ["PDD", (a) => a.pdd && delay(a.pdd), "number"],
        ]}
      />
    </Card>
  );
}
