import { ask, change, download } from "../lib/api";
import { pace, status, useList } from "../lib/data";
import { command, curl } from "../lib/export";
import { child } from "../lib/route";
import { may } from "../lib/session";
import { useStore } from "../lib/store";
import { clock, count, delay, duration, label, t } from "../lib/text";
import type { Checkpoint, Election, Node, Peer, ServiceAddress, Status } from "../lib/types";
import { Task } from "../ui/feedback";
import { Action, Input } from "../ui/form";
import { Badge, Card, type Content, Page, Tabs, Tile } from "../ui/layout";
import { Table } from "../ui/table";
import { Branches, Resources, StoredData, Upgrade } from "./later";

export const healthTone = { healthy: "good", degraded: "warn", "no-quorum": "bad" } as const;

/** isSingle reports whether the cluster has only one voter, so that no other node can take over. */
export const isSingle = (cluster: Status) => cluster.voters === 1;

/** Tolerance says the one thing that matters most about a cluster. */
export function Tolerance({ of, children }: { of: Status; children?: Content }) {
  const texts = [t("The cluster cannot survive another node failure"), t("The cluster survives the failure of any one node")];
  const text =
    of.health === "no-quorum"
      ? t("The cluster has no quorum and takes no new calls")
      : isSingle(of)
        ? t("This is a single node without a standby. If it fails, all calls stop.")
        : (texts[of.survives] ?? t("The cluster survives {0} node failures", of.survives));
  return (
    <div class={`card tolerance ${of.health === "healthy" && !of.survives ? "warn" : healthTone[of.health]}`}>
      <strong>{text}</strong>
      {children}
    </div>
  );
}

export function Cluster() {
  const actions = (
    <>
      <Action title={t("Change leader")} needs="POST /raft/transfer" run={() => ask("POST", "/raft/transfer")}>
        <p>{t("Another node becomes the leader. Calls are not affected.")}</p>
      </Action>
      {may("GET /backup") && <Task title={t("Download backup")} run={() => download("/backup", "tandem.backup")} />}
      <Action
        title={t("Export all data")}
        needs="POST /cluster-export"
        run={(body) => download("/cluster-export", "tandem.zip", body)}
      >
        <p>{t("The ZIP file has all objects, balances and CDRs in open formats. A new cluster can import it.")}</p>
        <Input
          name="passphrase"
          title={t("Passphrase")}
          type="password"
          autocomplete="new-password"
          help={t("At least 12 characters. It encrypts the passwords and keys in the file, and the import needs it.")}
          required
        />
      </Action>
    </>
  );
  return (
    <Page title={t("Cluster")} actions={actions} command={command("node list")} curl={curl("/nodes")}>
      <Tabs
        tabs={[
          { name: "health", title: t("Health"), content: <Health /> },
          may("GET /hosts") && { name: "resources", title: t("Resources"), content: <Resources /> },
          may("GET /cdrs/days") && { name: "storage", title: t("Stored data"), content: <StoredData /> },
        ]}
      />
    </Page>
  );
}

function Health() {
  const cluster = useStore(status);
  const addresses = useList<ServiceAddress>("/addresses");
  const hashes = useList<Checkpoint>("/raft/hashes");
  const compare = (
    <Action title={t("Compare now")} needs="POST /raft/compare" run={() => change("POST", "/raft/compare")}>
      <p>{t("All nodes compare their copies of the cluster's state. An alarm is raised if the copies differ.")}</p>
    </Action>
  );
  return (
    <>
      {cluster && <Tolerance of={cluster} />}
      {cluster && (
        <div class="tiles">
          <Tile title={t("Leader")} value={cluster.leader ?? "–"} note={t("election term {0}", cluster.term)} />
          <Tile
            title={t("Voters up")}
            value={`${cluster.voters_up} / ${cluster.voters}`}
            note={t("{0} caught up", cluster.in_step)}
          />
          {cluster.non_voters > 0 && (
            <Tile title={t("Non-voters up")} value={`${cluster.non_voters_up} / ${cluster.non_voters}`} />
          )}
          <Tile title={t("Log index")} value={count(cluster.commit)} />
          <Tile title={t("CDRs")} value={count(cluster.cdrs)} />
          <Tile
            title={t("Age of backup")}
            value={cluster.backup?.restorable ? duration(cluster.backup.age) : "–"}
            note={cluster.backup?.active ? clock(cluster.backup.restorable) : t("no continuous backup")}
          />
        </div>
      )}
      <Nodes />
      <div class="columns">
        <Card title={t("Service addresses")}>
          <Table
            list={addresses}
            columns={[
              [t("Address"), (a) => a.ip],
              [t("Home"), (a) => a.home],
              [t("Served by"), (a) => <Badge tone={a.owner === a.home ? "good" : "warn"}>{a.owner ?? "–"}</Badge>],
              [t("Since"), (a) => clock(a.since)],
            ]}
          />
        </Card>
        <Card title={t("State hashes")} actions={compare}>
          <Table
            list={hashes}
            rows={hashes.data?.items.slice(0, 3)}
            columns={[
              [t("Log index"), (h) => count(h.index)],
              [t("Hash"), (h) => <code>{h.hash}</code>],
            ]}
          />
        </Card>
      </div>
      <Elections />
    </>
  );
}

function Elections() {
  return (
    <Card title={t("Elections")} actions={<small>{t("seen by node {0} since it started", useStore(status)?.node ?? "")}</small>}>
      <Table
        list={useList<Election>("/raft/elections", {}, pace.live)}
        columns={[
          [t("Time"), (e) => clock(e.at)],
          [t("Leader"), (e) => e.leader],
          [t("Term"), (e) => e.term, "number"],
          [t("Without a leader"), (e) => (e.gap ? delay(e.gap) : "–"), "number"],
        ]}
      />
    </Card>
  );
}

function Nodes() {
  const nodes = useList<Node>("/nodes", {}, pace.live);
  const peers = useList<Peer>("/raft/peers", {}, pace.live).data?.items;
  const peer = (n: Node) => peers?.find((p) => p.node === n.node);
  const watched = (n: Node) => (peer(n)?.state === "unknown" ? undefined : peer(n));
  return (
    <>
      <Branches />
      {nodes.data && <Upgrade nodes={nodes.data.items} />}
      <Card title={t("Nodes")}>
        <Table
          list={nodes}
          columns={[
            [t("Node"), (n) => <b>{n.node}</b>],
            [t("State"), (n) => <State of={n} />],
            [
              t("Role"),
              (n) => `${n.voter ? label(peer(n)?.state ?? "") : t("Non-voter")}${n.witness ? ` · ${t("Witness")}` : ""}`,
            ],
            [t("Availability zone"), (n) => n.zone],
            [t("Address"), (n) => peer(n)?.address],
            [t("Version"), (n) => n.version],
            [t("Since"), (n) => clock(n.since)],
            [t("Live calls"), (n) => count(n.calls), "number"],
            [t("Lag"), (n) => watched(n)?.lag, "number"],
            [t("Clock offset"), (n) => watched(n) && delay(watched(n)?.wall_offset), "number"],
            ["", (n) => <Drain node={n} />, "number"],
          ]}
        />
      </Card>
    </>
  );
}

function State({ of }: { of: Node }) {
  if (!of.up) return <Badge tone="bad">{t("Down")}</Badge>;
  if (of.draining)
    return (
      <Badge tone="warn">
        {of.drained ? t("Drained") : t("Draining")} {of.drain_reason}
      </Badge>
    );
  return <Badge tone="good">{t("Up")}</Badge>;
}

function Drain({ node }: { node: Node }) {
  const path = child("/nodes", node.node);
  if (node.draining)
    return (
      <Action
        title={t("Undrain")}
        subject={node.node}
        needs="POST /nodes/{id}/undrain"
        run={() => change("POST", `${path}/undrain`)}
      >
        <p>{t("The node accepts new calls again.")}</p>
      </Action>
    );
  return (
    <Action
      title={t("Drain")}
      subject={node.node}
      needs="POST /nodes/{id}/drain"
      run={(body) => change("POST", `${path}/drain`, { body })}
    >
      <p>{t("The node moves its calls and addresses to the other nodes. No call is dropped.")}</p>
      <Input name="reason" title={t("Reason")} />
    </Action>
  );
}
