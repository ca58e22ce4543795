// The resources of the nodes' machines, and the data that the nodes store.
import { useState } from "preact/hooks";
import { ask, change, download, transferTimeout } from "../lib/api";
import { pace, useGet, useList } from "../lib/data";
import { serverText } from "../lib/server-text";
import { may } from "../lib/session";
import { count, dateTime, percent, t } from "../lib/text";
import type { Done, Erased, History, Host, Remainder, Status, StoredDay, Usage } from "../lib/types";
import { size } from "../lib/units";
import { Bar, Chart } from "../ui/chart";
import { toast } from "../ui/feedback";
import { Form, Input, type Values } from "../ui/form";
import { Badge, Card, Facts } from "../ui/layout";
import { Periods, usePeriod, zoom } from "../ui/period";
import { usePreview } from "../ui/preview";
import { type Column, Table } from "../ui/table";

const latency = (seconds: number) => `${count(1000 * seconds)} ms`;

const share = (value: number) => (
  <>
    {percent(value)} <Bar share={value / 100} />
  </>
);

/** hostColumns puts the node's name before columns of numbers, which stay empty if the node does not answer. */
const hostColumns = (...columns: Column<Host>[]): Column<Host>[] => [
  [t("Node"), (h) => [<b>{h.node}</b>, " ", h.error && <Badge tone="bad">{t("No answer")}</Badge>]],
  ...columns.map(([title, cell]): Column<Host> => [title, (h) => !h.error && cell(h), "number"]),
];

export function Resources() {
  const { minutes, step, to, end, every } = usePeriod();
  const hosts = useList<Host>("/hosts", { minutes, step, to }, every);
  const length = step * 60_000;
  const steps = Math.ceil(minutes / step);
  const times = Array.from({ length: steps }, (_, i) => (Math.ceil(end / length) - steps + i) * length);
  const series = (value: (u: Usage) => number | undefined) =>
    (hosts.data?.items ?? []).map((h) => {
      const values = new Map(h.history?.map((u) => [Date.parse(u.from), value(u)]));
      return { name: h.node, values: times.map((time) => values.get(time)) };
    });
  return (
    <>
      <Card>
        <Table
          list={hosts}
          columns={hostColumns(
            ["CPU", (h) => share(h.now.cpu)],
            [t("Memory"), (h) => share(h.now.memory)],
            [t("Disk"), (h) => share(h.now.disk)],
            [t("Commit latency"), (h) => (h.now.commit_latency ? latency(h.now.commit_latency) : "–")],
            [t("Cores"), (h) => h.cores],
            [t("Total memory"), (h) => size(h.memory)],
            [t("Process memory"), (h) => size(h.process_memory)],
            [t("Free disk"), (h) => size(h.disk_free)],
          )}
        />
      </Card>
      <Relays hosts={hosts} />
      {may("GET /pprof/{kind}") && <Profiles />}
      <Periods />
      <div class="columns">
        <Chart title="CPU" times={times} zoom={zoom} format={percent} series={series((u) => u.cpu)} />
        <Chart title={t("Memory")} times={times} zoom={zoom} format={percent} series={series((u) => u.memory)} />
      </div>
      <div class="columns">
        <Chart title={t("Disk")} times={times} zoom={zoom} format={percent} series={series((u) => u.disk)} />
        <Chart title={t("Commit latency")} times={times} zoom={zoom} format={latency} series={series((u) => u.commit_latency)} />
      </div>
    </>
  );
}

/** Profiles downloads profiles of the node that serves the console. */
function Profiles() {
  const node = useGet<Status>("/status", {}, pace.live).data?.node;
  const [running, setRunning] = useState("");
  if (!node) return null;

  async function take(kind: string) {
    const file = `${node}-${kind}.pprof`;
    setRunning(kind);
    await download(`/pprof/${kind}`, file)
      .then(() => toast(t("Done: {0}", file)))
      .catch((error) => toast(error.message));
    setRunning("");
  }

  const kinds = { cpu: t("CPU profile"), heap: t("Heap profile"), goroutine: t("Goroutine profile") };
  return (
    <Card title={t("Profiles of node {0}", node)}>
      <p>
        {t(
          "A profile shows where this node spends its time or memory. It contains no data of calls or accounts. To profile another node, open the console at its address.",
        )}
      </p>
      <div class="row">
        {Object.entries(kinds).map(([kind, title]) => (
          <button type="button" disabled={!!running} onClick={() => take(kind)}>
            {title}
          </button>
        ))}
        <span role="status">{running === "cpu" && t("The CPU profile takes 10 seconds.")}</span>
      </div>
    </Card>
  );
}

/** Relays shows whether each node relays RTP in the kernel, and why not. */
function Relays({ hosts }: { hosts: ReturnType<typeof useList<Host>> }) {
  return (
    <Card title={t("RTP relay")}>
      <Table
        list={hosts}
        rows={hosts.data?.items.filter((h) => h.rtp_relay)}
        columns={[
          [t("Node"), (h) => h.node],
          [t("Mode"), (h) => (h.rtp_relay?.mode === "kernel" ? t("In the kernel") : t("In user space"))],
          [t("Reason"), (h) => serverText(h.rtp_relay?.reason) || "–"],
        ]}
      />
    </Card>
  );
}

export function StoredData() {
  const history = useGet<History>("/cdrs/history").data;
  return (
    <>
      <Card>
        <Table
          list={useList<Host>("/hosts")}
          columns={hostColumns(
            [t("CDRs and ledger"), (h) => size(h.stored.cdrs)],
            [t("Statistics"), (h) => size(h.stored.statistics)],
            [t("Audit trail"), (h) => size(h.stored.audit)],
            [t("Log and snapshots"), (h) => size(h.stored.state)],
            [t("Other"), (h) => size(h.stored.other)],
            [t("Free disk"), (h) => size(h.disk_free)],
          )}
        />
      </Card>
      {history && <SealedHistory of={history} />}
      {history && <RecordingCopies of={history} />}
      {may("POST /cdrs/purge") && <Purge />}
      {may("POST /cdrs/erase") && <Erase />}
      {history && <Erasures of={history} />}
      <Card title={t("CDRs by day (UTC)")}>
        <Table
          list={useList<StoredDay>("/cdrs/days")}
          columns={[
            [t("Day"), (d) => d.day],
            [t("CDRs written"), (d) => count(d.cdrs), "number"],
            [t("Ledger entries"), (d) => count(d.transfers), "number"],
            [t("Size"), (d) => size(d.bytes), "number"],
          ]}
        />
      </Card>
    </>
  );
}

function SealedHistory({ of: h }: { of: History }) {
  const names: Record<string, string> = { cdrs: t("CDRs"), transfers: t("Ledger entries"), audit: t("Audit trail") };
  return (
    <Card title={t("History on node {0}", h.node)}>
      <Facts
        of={[
          [t("Disk budget"), `${size(h.bytes)} / ${size(h.budget)}`],
          [t("Growth per day"), size(h.bytes_per_day)],
          [t("Days until the budget is full"), h.days_left < 0 ? t("No limit at the current growth") : count(h.days_left)],
          [t("Purges and erasures in progress"), count(h.orders)],
          [t("Location of the files"), h.bucket || h.directory],
        ]}
      />
      <Table
        rows={h.tables}
        columns={[
          [t("Name"), (r) => names[r.name]],
          [t("Sealed rows"), (r) => count(r.sealed), "number"],
          [t("Recent rows"), (r) => count(r.unsealed), "number"],
          [t("Missing or lost rows"), (r) => count(r.missing + r.lost), "number"],
          [t("Files in the bucket"), (r) => `${count(r.in_bucket)} / ${count(r.files)}`, "number"],
          [t("Size"), (r) => size(r.bytes), "number"],
        ]}
      />
    </Card>
  );
}

function RecordingCopies({ of: { recordings } }: { of: History }) {
  if (!recordings) return null;
  return (
    <Card title={t("Copies of recordings")}>
      <Table
        rows={recordings}
        columns={[
          [t("Node"), (r) => r.node],
          [t("Files without a second copy"), (r) => count(r.single), "number"],
          [t("Files that the backup may lack"), (r) => count(r.unsaved), "number"],
          [t("Problem"), (r) => serverText(r.problem)],
        ]}
      />
    </Card>
  );
}

const Remains = ({ rows }: { rows: Remainder[] }) => (
  <Table
    rows={rows}
    columns={[
      [t("Where data remains"), (r) => serverText(r.place)],
      [t("Remaining data"), (r) => serverText(r.data)],
      [t("Time of removal"), (r) => (r.until ? dateTime(r.until) : serverText(r.ends))],
    ]}
  />
);

const Erasures = ({ of: { erasures = [] } }: { of: History }) => (
  <>
    {erasures.map((e) => (
      <Card title={t("Erasure of {0} at {1}", e.account, dateTime(e.at))}>
        <p>{e.complete ? t("All nodes and sinks have confirmed the erasure.") : t("The erasure is not complete yet.")}</p>
        <Remains rows={e.remains} />
      </Card>
    ))}
  </>
);

/** Erase first shows what it has found. The same button then erases it. */
function Erase() {
  const preview = usePreview<Erased>();
  const found = preview.shown;

  async function run({ account }: Values) {
    const send = () => ask<Erased>("POST", "/cdrs/erase", { body: { account, dry_run: !found }, timeout: transferTimeout });
    if (!found) return preview.show(send);
    await send();
    toast(t("The erasure has started."));
    preview.clear();
  }

  const summary = (e: Erased) =>
    t("Audit entries: {0}. Last call: {1}.", count(e.changes), e.last_call ? dateTime(e.last_call) : "–");
  return (
    <Card title={t("Erase a former customer's personal data")}>
      <p>
        {t(
          "Permanently removes the numbers, addresses, recordings, SIP traces and settings of a deleted account. Amounts and invoices stay.",
        )}
      </p>
      <Form
        inline
        submit={found ? t("Erase the data") : t("Find the data")}
        danger={!!found}
        run={run}
        onInput={preview.outdate}
        footer={<span role="status">{found && summary(found)}</span>}
      >
        <Input name="account" title={t("ID of the deleted account")} required />
      </Form>
      {found?.all_traces && (
        <p>{t("Until the upgrade is finished, this also deletes the older SIP traces of all other customers.")}</p>
      )}
      {found?.remains && <Remains rows={found.remains} />}
    </Card>
  );
}

/** Purge first counts the selected CDRs. The same button then erases them, unless the selection has changed. */
function Purge() {
  const preview = usePreview<number>();
  const found = preview.shown;
  const daysAgo = (days: number) => dateTime(Date.now() - days * 86_400_000 + 60_000).slice(0, 16);

  async function run({ from, to, source, unanswered }: Values, key: string) {
    const body = { from, to, source, unanswered: !!unanswered, dry_run: !found };
    if (!found)
      return preview.show(async () => (await ask<Done>("POST", "/cdrs/purge", { body, timeout: transferTimeout })).count ?? 0);
    await change("POST", "/cdrs/purge", { body, key });
    toast(t("The nodes are erasing the CDRs."));
    preview.clear();
  }

  return (
    <Card title={t("Purge the CDRs of a flood")}>
      <p>
        {t(
          "Permanently erases two kinds of CDR on all nodes: calls from unknown or blocked addresses, and calls with blocked numbers. CDRs of answered or charged calls are never erased.",
        )}
      </p>
      <Form
        inline
        submit={found ? t("Erase {0} CDRs", count(found)) : t("Count CDRs")}
        danger={!!found}
        run={run}
        onInput={preview.outdate}
        footer={<span role="status">{found === 0 && t("No CDRs match.")}</span>}
      >
        <Input name="from" title={t("From")} type="datetime-local" value={daysAgo(1)} required />
        <Input name="to" title={t("Until")} type="datetime-local" value={daysAgo(0)} required />
        <Input name="source" title={t("Source address")} placeholder="203.0.113.0/24" />
        <Input name="unanswered" title={t("Also erase all other unanswered calls")} type="checkbox" />
      </Form>
    </Card>
  );
}
