// The way from an empty cluster to the first billed call. Each step is checked against the cluster, not ticked by hand.
import { useEffect } from "preact/hooks";
import { ask } from "../lib/api";
import { get, pace, useLoad } from "../lib/data";
import { child, to } from "../lib/route";
import { may, mayOnboard } from "../lib/session";
import { preference, useStore } from "../lib/store";
import { serverText } from "../lib/server-text";
import { money, t } from "../lib/text";
import type { Account, CDR, MappingGateway, Rate, RoutingGateway, Simulation, Status } from "../lib/types";
import { Card, type Content } from "../ui/layout";
import { CustomerConnection } from "./connection";
import { Remedy } from "./remedy";

/** following is true from the time this browser shows an unfinished checklist until the user closes the finished one. */
const following = preference("checklist", false);

/** A cluster with this many CDRs is in service, and is not searched for a first call. */
const inService = 1000;

type Progress = {
  carrier?: RoutingGateway;
  customer?: MappingGateway;
  callee?: string;
  trial?: Simulation;
  latest?: CDR;
  billed?: CDR;
};

const first = async <T,>(path: string, query = {}) => (await get<{ items: T[] }>(path, { ...query, limit: 1 })).items.at(0);

async function readProgress(): Promise<Progress> {
  const [carrier, customer, latest, billed] = await Promise.all([
    first<RoutingGateway>("/gateways/routing"),
    first<MappingGateway>("/gateways/mapping"),
    first<CDR>("/cdrs"),
    first<CDR>("/cdrs", { answered: true }),
  ]);
  if (!carrier || !customer || billed) return { carrier, customer, billed };
  // Try a number that the carrier carries and the customer has a price for.
  const table = customer.rate_table ?? (await get<Account>(child("/accounts", customer.account!))).rate_table;
  const prefix = carrier.prefixes?.[0] ?? "";
  const rate = table ? await first<Rate>(`${child("/rate-tables", table)}/rates`, { prefix }) : undefined;
  const callee = ((rate?.prefix ?? prefix) || "1").padEnd(11, "2025550123");
  const body = { callee: (customer.tech_prefix ?? "") + callee, mapping_gateway: customer.id };
  return { carrier, customer, latest, callee: body.callee, trial: await ask<Simulation>("POST", "/routes/simulate", { body }) };
}

export function Checklist({ cluster }: { cluster: Status }) {
  const followed = useStore(following);
  const wanted = cluster.cdrs < inService && may("POST /routes/simulate") && may("GET /cdrs");
  const every = cluster.calls ? pace.once : pace.normal / 2; // once calls connect, only a new CDR completes a step
  const p = useLoad(wanted && `checklist ${cluster.cdrs}`, readProgress, every).data;
  useEffect(() => void (p && !p.billed && following.set(true)), [p]);
  if (!p || (p.billed && !followed)) return null;

  const steps = stepsOf(p);
  const current = p.billed ? steps.length : steps.findIndex((step) => !step.done);
  const close = p.billed && <button onClick={() => following.set(false)}>{t("Close")}</button>;
  return (
    <Card title={t("Your first call: {0} of {1} steps done", current, steps.length)} actions={close}>
      <ol class="checklist">
        {steps.map((step, i) => (
          <li class={i < current ? "good" : "plain"} aria-current={i === current && "step"}>
            <strong>{step.title}</strong>
            {i === current && step.help}
          </li>
        ))}
      </ol>
      {p.billed && (
        <p class="notice good">
          {t("The first call was billed: {0}.", money(p.billed.fee, p.billed.currency))}{" "}
          <a href={to("/cdrs", { open: p.billed.seq })}>{t("Open the call record")}</a>
        </p>
      )}
    </Card>
  );
}

function stepsOf({ carrier, customer, callee, trial, latest }: Progress): { title: string; done: boolean; help: Content }[] {
  const start = (list: string, gateways: string, title: string) =>
    mayOnboard(gateways) && (
      <a class="button primary" href={to(list, { create: true })}>
        {title}
      </a>
    );
  const obstacle = trial && (
    <>
      <p class="notice warn">
        {t("A call to {0} would be rejected.", callee)} {serverText(trial.detail)}
        {trial.skipped.map((k) => ` ${k.gateway}: ${serverText(k.reason)}.`)}
      </p>
      <Remedy reason={trial.code} of={trial} skipped={trial.skipped} />
    </>
  );
  return [
    {
      title: t("Add a carrier"),
      done: !!carrier,
      help: [
        <p>{t("A carrier delivers your calls. You need its SIP address and its price.")}</p>,
        start("/carriers", "/gateways/routing", t("New carrier")),
      ],
    },
    {
      title: t("Add a customer"),
      done: !!customer,
      help: [
        <p>{t("A customer sends you calls and pays for them. Set its price above the carrier's price to make a profit.")}</p>,
        start("/customers", "/gateways/mapping", t("New customer")),
      ],
    },
    { title: t("Check prices, money and route"), done: trial?.code === "ok", help: obstacle },
    {
      title: t("Make a call"),
      done: false,
      help: customer && (
        <>
          <p>
            {t(
              "Call a number such as {0} from the phone system of {1}, and hang up. This step is then checked off automatically.",
              callee,
              customer.account,
            )}
          </p>
          <CustomerConnection of={customer} />
          {latest && (
            <p class="notice warn">
              {t("The last call was not answered (SIP status {0}).", latest.sip_status)}{" "}
              <a href={to("/cdrs", { open: latest.seq })}>{t("Find out why")}</a>
            </p>
          )}
        </>
      ),
    },
  ];
}
