// What gateways have beside their settings.
import { change } from "../lib/api";
import { status, useList, usePages } from "../lib/data";
import { child, here, to, useRoute } from "../lib/route";
import { serverText } from "../lib/server-text";
import { isStaff, may, ownReseller } from "../lib/session";
import { useStore } from "../lib/store";
import { count, dateTime, protocolName, t } from "../lib/text";
import type { Account, MappingGateway, RoutingGateway, Traffic } from "../lib/types";
import { Bar } from "../ui/chart";
import { Action } from "../ui/form";
import { Badge, Card, Facts } from "../ui/layout";
import { type Column, Table } from "../ui/table";
import { CarrierConnection, CustomerConnection } from "./connection";
import { type Extras, Ref } from "./entities";
import { RouteOrder } from "./route-order";
import { NewTrunk, Records, RoutesPreview, TestCall } from "./later";
import { Pings } from "./routing";
import { Quality, qualityColumns } from "./traffic";

type Gateway = MappingGateway & RoutingGateway;

export function Load({ of }: { of: { live: number; max_calls?: number } }) {
  return of.max_calls ? (
    <>
      {count(of.live)} / {count(of.max_calls)} <Bar share={of.live / of.max_calls} />
    </>
  ) : (
    count(of.live)
  );
}

function State({ of, routing }: { of: Gateway; routing: boolean }) {
  const alarm = useStore(status)
    ?.alarms.flatMap((a) => [a, ...(a.others ?? [])])
    .some((a) => !a.gone && a.kind === "gateway" && a.subject === of.id);
  if (of.disabled) return <Badge tone="plain">{t("Out of service")}</Badge>;
  if (of.binding && !of.binding.registered) return <Badge tone="warn">{t("Not registered")}</Badge>;
  if (routing && alarm) return <Badge tone="bad">{t("Down")}</Badge>;
  if (of.out_until && Date.parse(of.out_until) > Date.now()) return <Badge tone="warn">{serverText(of.out_reason)}</Badge>;
  return <Badge tone="good">{t("In service")}</Badge>;
}

const basics = (routing: boolean): Column<Gateway>[] => [
  [t("State"), (g) => <State of={g} routing={routing} />],
  [t("Account"), (g) => <Ref path="/accounts" id={g.account} />, undefined, "account"],
  [t("Protocol"), (g) => protocolName("url" in g && g.url ? "websocket" : g.protocol)],
  [t("Address"), (g) => g.binding?.contact ?? g.host ?? g.addrs?.join(", ")],
  ...(routing ? routeColumns() : []),
  [t("Live calls"), (g) => <Load of={g} />, "number", "live"],
];

const routeColumns = (): Column<Gateway>[] => [
  [t("Prefixes"), (g) => g.prefixes?.map((prefix) => prefix || t("All")).join(", "), undefined, "prefixes"],
  [t("Priority"), (g) => (g.backup ? `${t("Backup carrier")} · ${count(g.priority)}` : count(g.priority)), "number", "priority"],
];

function useRecentQuality(by: string): Column<Gateway>[] {
  const recent = new Map(
    useList<Traffic>(may("GET /traffic") && "/traffic", { by, minutes: 15 }).data?.items.map((row) => [row.name, row]),
  );
  if (!may("GET /traffic")) return [];
  return qualityColumns().map(([title, cell, style], i) => [
    i ? title : `${title} · ${t("15 min")}`,
    (g) => recent.has(g.id) && cell(recent.get(g.id)!),
    style,
  ]);
}

const gateways = (path: string, by: "mapping_gateway" | "routing_gateway"): Extras<Gateway> => ({
  readOnly: (g) => g.account === ownReseller(),
  columns: () => [...basics(by === "routing_gateway"), ...useRecentQuality(by)],
  summary: (g) => (
    <>
      <Card>
        <Facts of={basics(by === "routing_gateway").map(([title, cell]) => [title, cell(g)])} />
      </Card>
      {g.binding?.registered && (
        <Card title={t("Registration")}>
          <Facts
            of={[
              [t("Registered from"), g.binding.source],
              [t("Service address"), g.binding.service_address],
              [t("Product"), g.binding.product],
              [t("Since"), dateTime(g.binding.since)],
              [t("Expires"), dateTime(g.binding.expires)],
            ]}
          />
        </Card>
      )}
      {by === "mapping_gateway" && <CustomerConnection of={g} />}
    </>
  ),
  actions: (g) => (
    <>
      {may("GET /calls/search") && (
        <a class="button" href={to("/calls", { q: g.id })}>
          {t("Live calls")}
        </a>
      )}
      {by === "routing_gateway" && <TestCall gateway={g.id} />}
      {by === "mapping_gateway" && may("POST /routes/simulate") && (
        <a class="button" href={to("/simulator", { mapping_gateway: g.id })}>
          {t("Simulate")}
        </a>
      )}
      <Action
        title={g.disabled ? t("Put in service") : t("Take out of service")}
        subject={g.id}
        needs={`PATCH ${path}/{id}`}
        run={(_, key) => change("PATCH", child(path, g.id), { key, body: { disabled: !g.disabled } })}
      >
        <p>{t("This affects only new calls. Calls in progress continue.")}</p>
        <RoutesPreview when="open" plan={() => [{ method: "PATCH", path: child(path, g.id), body: { disabled: !g.disabled } }]} />
      </Action>
    </>
  ),
  tabs: (g) => [
    may("GET /traffic") && { name: "traffic", title: t("Traffic"), content: <Quality by={by} name={g.id} /> },
    may("GET /cdrs") && {
      name: "cdrs",
      title: t("Calls"),
      content: <Records search={isStaff() ? { gateway: g.id } : { account: g.account }} />,
    },
    by === "routing_gateway" &&
      may(`POST ${path}/{id}/ping`) && { name: "ping", title: "Ping", content: <Pings gateway={g.id} /> },
  ],
});

export const mappingGateways = gateways("/gateways/mapping", "mapping_gateway");
export const routingGateways = { ...gateways("/gateways/routing", "routing_gateway"), intro: <RouteOrder /> };

export function GatewaysOf({ account }: { account: Account }) {
  const carrier = account.type === "carrier";
  const adding = useRoute().query.trunk;
  const add = (
    <div class="row">
      <a class="button" href={here({ trunk: "new" })}>
        {t("Add trunk")}
      </a>
    </div>
  );
  return (
    <>
      {may("PUT /gateways/mapping/{id}") && (adding ? <NewTrunk account={account} /> : add)}
      {[carrier, !carrier].map(
        (routing) =>
          (!routing || may("GET /gateways/routing")) && <Direction key={routing} account={account} routing={routing} />,
      )}
    </>
  );
}

/** Direction lists the gateways for one direction of an account's trunks. */
function Direction({ account, routing }: { account: Account; routing: boolean }) {
  const path = routing ? "/gateways/routing" : "/gateways/mapping";
  const list = usePages<Gateway>(path, { account: account.id });
  const only = list.data?.items.length === 1 ? list.data.items[0] : undefined;
  return (
    <>
      <Card title={routing ? t("Outbound trunk (routing gateway)") : t("Inbound trunk (mapping gateway)")}>
        <Table
          list={list}
          link={(g) => to(path, { open: g.id })}
          columns={[["ID", (g) => g.id], ...basics(routing).filter((column) => column[3] !== "account")]}
          empty={t("No gateways yet.")}
        />
      </Card>
      {account.type === "carrier"
        ? routing && <CarrierConnection protocol={only?.protocol} />
        : !routing && only && <CustomerConnection of={only} />}
    </>
  );
}
