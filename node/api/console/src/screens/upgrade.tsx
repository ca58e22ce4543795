// The progress of a rolling upgrade. It is read from the nodes, so it is right whichever tool replaces their programs.
import { change } from "../lib/api";
import { status, useGet } from "../lib/data";
import { to } from "../lib/route";
import { serverText } from "../lib/server-text";
import { may } from "../lib/session";
import { useStore } from "../lib/store";
import { count, t } from "../lib/text";
import type { Level, Node, Status } from "../lib/types";
import { Bar } from "../ui/chart";
import { Action } from "../ui/form";
import { Badge, Card } from "../ui/layout";
import { Table } from "../ui/table";

/** stepOf returns what a node is doing, and how much of its upgrade is behind it. */
function stepOf(node: Node, target: string | undefined, cluster: Status): [text: string, share: number] {
  if (!node.up) return [t("Restarting"), 0.6];
  if (node.drained) return [t("Drained"), 0.4];
  if (node.draining) return [t("Draining: {0} calls left", count(node.calls)), 0.2];
  if (node.version !== target) return [t("Waiting"), 0];
  return cluster.away?.some((a) => a.home === node.node) ? [t("Taking its addresses back"), 0.8] : [t("Done"), 1];
}

/** Finish raises the feature level. Its dialog lists the objects that will behave differently, and confirms that list. */
function Finish() {
  const { data } = useGet<Level>("/level");
  if (!data) return null;
  const body = { level: data.possible_level, confirm: data.confirmation };
  return (
    <Action
      title={t("Finish the upgrade")}
      primary
      danger
      needs="PUT /level"
      run={(_, key) => change("PUT", "/level", { key, body })}
    >
      <p>{t("This activates feature level {0}. Afterwards, you cannot downgrade to the previous version.", body.level)}</p>
      {data.changes.length > 0 && (
        <Table
          rows={data.changes}
          columns={[
            [t("Object"), (c) => <b>{serverText(c.object)}</b>],
            [t("What will be different"), (c) => serverText(c.change)],
            [t("To keep the old behaviour"), (c) => c.keep],
          ]}
        />
      )}
    </Action>
  );
}

/** Upgrade appears when a node drains for one, and stays until versions are equal and their feature level is in force. */
export function Upgrade({ nodes }: { nodes: Node[] }) {
  const cluster = useStore(status);
  if (!cluster || !nodes.length) return null;
  const mixed = new Set(nodes.map((n) => n.version)).size > 1;
  const begins = !mixed && nodes.some((n) => n.drain_reason === "upgrade");
  const level = Math.min(...nodes.map((n) => n.level));
  if (!mixed && !begins && level <= cluster.level) return null;

  // The node that started last has the version that the others go to, also on the way back.
  const youngest = nodes.filter((n) => n.up).sort((a, b) => Date.parse(b.since!) - Date.parse(a.since!))[0];
  const target = begins ? undefined : youngest?.version;
  const step = (n: Node) => stepOf(n, target, cluster);
  const done = nodes.filter((n) => step(n)[1] === 1).length;
  const actions = (
    <>
      {t("{0} of {1} nodes", done, nodes.length)}
      {done === nodes.length && level > cluster.level && may("PUT /level") && <Finish />}
    </>
  );
  return (
    <Card title={target ? t("Upgrade to {0}", target) : t("Upgrade")} actions={actions}>
      <Table
        rows={nodes}
        columns={[
          [t("Node"), (n) => <b>{n.node}</b>],
          [t("Version"), (n) => n.version],
          [t("State"), (n) => <Badge tone={step(n)[1] === 1 ? "good" : step(n)[1] ? "warn" : "plain"}>{step(n)[0]}</Badge>],
          ["", (n) => <Bar share={step(n)[1]} />, "number"],
        ]}
      />
      <small>
        <a href={to("/help", { topic: "cluster" })}>{t("How to pause an upgrade, or find out why it has stopped")}</a>
      </small>
    </Card>
  );
}
