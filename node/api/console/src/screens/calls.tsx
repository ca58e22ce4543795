// Live calls. The node filters and sorts them; the page holds only the rows around those in view.
import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import { change, Refusal } from "../lib/api";
import { pace, status, useGet } from "../lib/data";
import { command, curl } from "../lib/export";
import { child, here, to, useRoute, withQuery } from "../lib/route";
import { isStaff } from "../lib/session";
import { useStore } from "../lib/store";
import { aligned, clock, codecs, count, duration, label, money, protocolName, t } from "../lib/text";
import type { Call, CallWindow } from "../lib/types";
import { Failure } from "../ui/feedback";
import { Action } from "../ui/form";
import { Badge, Card, Drawer, Facts, Filter, Page } from "../ui/layout";
import { type Column, Rows } from "../ui/table";
import { audioText } from "./cdr-audio";
import { Orders, Originate, Outcome } from "./call-control";
import { Ref } from "./entities";
import { Ladder } from "./ladder";
import { Listen } from "./recording";
import { SimulateLink } from "./simulator";

const rowHeight = 34; // as in table.css
const margin = 10; // rows above and below the view, so that scrolling finds them there

/** paceFor keeps the node's work for one list constant: each reading looks at all live calls. */
const paceFor = (calls = 0) => pace.live * Math.max(Math.ceil(calls / 8_000), 1);

const State = ({ of }: { of: Call }) =>
  of.silent ? (
    <Badge tone="bad">{t("No audio")}</Badge>
  ) : (
    <Badge tone={of.state === "answered" ? "good" : "warn"}>{label(of.state)}</Badge>
  );

/** All rows have the same height, so a name gets two lines. */
const name = (text?: string) => (
  <div class="name" title={text}>
    {text}
  </div>
);

const columns = (): (Column<Call> | false)[] => [
  [t("Caller"), (c) => c.caller],
  [t("Callee"), (c) => c.callee],
  [t("Area"), (c) => name(c.area)],
  [t("State"), (c) => <State of={c} />],
  [t("Account"), (c) => name(c.account)],
  isStaff() && [t("Routing gateway"), (c) => name(c.routing_gateway)],
  [t("Duration"), (c) => duration(c.duration), "number"],
  [t("Charged"), (c) => aligned(c.cost, c.currency), "number"],
];

export function Calls() {
  const { q, open } = useRoute().query;
  const [offset, setOffset] = useState(0);
  const view = useRef<HTMLDivElement>(null);
  const limit = Math.ceil(innerHeight / rowHeight) + 2 * margin;
  const { data, error } = useGet<CallWindow>("/calls/search", { q, offset, limit }, paceFor(useStore(status)?.calls));
  // A keystroke in the filter must not draw the old rows again before it asks for the new ones.
  const rows = useMemo(() => data && <Rows rows={data.items} columns={columns()} link={(c) => here({ open: c.id })} />, [data]);
  const onScroll = () => setOffset(Math.max(Math.floor(view.current!.scrollTop / rowHeight / margin) - 1, 0) * margin);
  useEffect(() => void view.current!.scrollTo(0, 0), [q]);
  return (
    <Page
      title={t("Live calls")}
      actions={<Originate />}
      command={command("calls list")}
      curl={curl(withQuery("/calls/search", { q }))}
    >
      <div class="row">
        <Filter hint={t("Number, account, gateway or node")} />
        <span id="total">{data && t("{0} calls", count(data.total))}</span>
      </div>
      <Failure error={error} />
      <div class="card window" tabIndex={0} ref={view} onScroll={onScroll}>
        {data && (
          <div style={{ paddingTop: `${data.offset * rowHeight}px`, height: `${(data.total + 1) * rowHeight}px` }}>{rows}</div>
        )}
        {data?.total === 0 && <p class="empty">{t("No live calls.")}</p>}
      </div>
      {open && <LiveCall key={open} id={open} />}
    </Page>
  );
}

function LiveCall({ id }: { id: string }) {
  const path = child("/calls", id);
  const { data: call, error } = useGet<Call>(path, {}, pace.live);
  const ended = error instanceof Refusal && error.problem.status === 404;
  const actions = call && (
    <>
      <SimulateLink call={call} />
      {call.state === "answered" && <Listen id={id} />}
      {call.state === "answered" && <Orders call={call} />}
      <Action title={t("Hang up")} needs="DELETE /calls/{id}" danger run={() => change("DELETE", path)}>
        <p>{t("Both parties will be disconnected. The talk time so far is charged.")}</p>
      </Action>
    </>
  );
  return (
    <Drawer title={call ? `${call.caller} → ${call.callee}` : t("Call")} actions={actions}>
      {ended ? (
        <p class="notice plain">
          {t("This call has ended.")} <a href={to("/cdrs", { part: id })}>{t("Find its CDR")}</a>
        </p>
      ) : (
        <Failure error={error} />
      )}
      {ended && <Outcome id={id} />}
      {call && (
        <Card>
          <Facts
            of={[
              [t("State"), <State of={call} />],
              [t("Started"), clock(call.started)],
              [t("Recording"), call.recorded && t("Recorded")],
              [t("Duration"), duration(call.duration)],
              [t("Area"), `${call.prefix ?? ""} ${call.area ?? ""}`],
              [t("Price per minute"), money(call.price, call.currency)],
              [t("Charged"), money(call.cost, call.currency)],
              [t("Reserved"), money(call.reserved, call.currency)],
              [t("Carrier's price per minute"), call.carrier_price && money(call.carrier_price, call.carrier_currency)],
              [
                t("Cost"),
                call.cost_unknown ? t("Unknown") : call.carrier_cost && money(call.carrier_cost, call.carrier_currency),
              ],
              [t("Account"), <Ref path="/accounts" id={call.account} />],
              [t("Mapping gateway"), call.mapping_gateway && <Ref path="/gateways/mapping" id={call.mapping_gateway} />],
              [t("Routing gateway"), call.routing_gateway && <Ref path="/gateways/routing" id={call.routing_gateway} />],
              [t("Connected with"), call.peer && <a href={here({ open: call.peer })}>{call.peer}</a>],
              [t("Being called"), call.pending && <a href={here({ open: call.pending })}>{call.pending}</a>],
              [t("Sound"), call.playing],
              [t("Source"), call.source],
              [t("Protocol"), [call.protocol_a, call.protocol_b].filter(Boolean).map(protocolName).join(" → ")],
              [t("Node"), call.owners?.map((owner) => owner.node).join(" → ") || call.node],
              [t("Codec"), codecs(call)],
              [t("Audio from the caller"), call.media_a && audioText(call.media_a)],
              [t("Audio from the callee"), call.media_b && audioText(call.media_b)],
              ["Call-ID", call.sip_call_id],
            ]}
          />
        </Card>
      )}
      <Ladder key={call?.state} id={id} />
    </Drawer>
  );
}
