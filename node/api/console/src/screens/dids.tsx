// The inventory of DIDs for the staff, and the screen on which customers and resellers pick and route numbers.
import { change, identity } from "../lib/api";
import { useGet, useList, usePages } from "../lib/data";
import { child, go, here, to, useRoute } from "../lib/route";
import type { Entity } from "../lib/schema";
import { may, ownReseller } from "../lib/session";
import { clock, count, label, money, t } from "../lib/text";
import { digitsOf } from "../lib/typed";
import type { Account, DID, DIDTarget, MappingGateway } from "../lib/types";
import { Action, Form, Input, type Values } from "../ui/form";
import { Badge, Card, type Content, Facts, Filter, Page } from "../ui/layout";
import { type Column, Table } from "../ui/table";
import { CurrencyOfPrices, SellDID } from "./dids-sale";
import { Entities, type Extras, Ref } from "./entities";
import { useSettled } from "./entity-list";
import { useReadiness } from "./readiness";

const numbers = (n: DID) => (n.last ? `${n.number} – ${n.last}` : n.number);

const targetOf = (n: DID): DIDTarget => ({
  gateway: n.gateway,
  phone: n.phone,
  access_number: n.access_number,
  forward: n.forward,
});

const fallbackOf = (n: DID): DIDTarget => ({
  gateway: n.fallback_gateway,
  phone: n.fallback_phone,
  access_number: n.fallback_access_number,
  forward: n.fallback_forward,
});

function describe({ gateway, phone, access_number, forward }: DIDTarget) {
  if (gateway) return t("Gateway {0}", gateway);
  if (phone) return t("Phone {0}", phone);
  if (access_number) return t("Voice menu {0}", access_number);
  return forward ? t("Forwarded to {0}", forward) : "";
}

function State({ of }: { of: DID }) {
  if (of.unreachable) return <Badge tone="bad">{t("Cannot receive calls")}</Badge>;
  if (of.suspended) return <Badge tone="bad">{t("Suspended for arrears")}</Badge>;
  return <Badge tone={of.state === "assigned" ? "good" : "plain"}>{states()[of.state]}</Badge>;
}

const states = () => ({
  free: t("Unassigned"),
  reserved: t("Kept for a customer"),
  assigned: t("Assigned"),
  resting: t("Resting"),
  gone: t("No longer ours"),
});

/** Path shows the way of a call from the supplier to the target, and marks the parts that the server reports as missing. */
function Path({ of: n }: { of: DID }) {
  const gaps = useReadiness("DID", n.number)?.gaps;
  const inbound = useList<MappingGateway>(may("GET /gateways/mapping") && "/gateways/mapping", {
    account: n.supplier,
    where: "delivers_dids=true",
    limit: 5,
  }).data?.items;
  if (!gaps) return null;
  const step = (title: string, content: Content, ...parts: string[]) => {
    const gap = gaps.find((g) => parts.includes(g.part!));
    return (
      <li class={`notice ${gap ? "bad" : "good"}`}>
        <strong>{title}</strong>
        {content}
        {gap && <a href={`#${gap.link}`}>{t("Missing")}</a>}
      </li>
    );
  };
  const fallback = describe(fallbackOf(n));
  return (
    <Card title={t("Path of a call")}>
      <ol class="call-path">
        {step(t("Supplier account"), n.supplier ? <Ref path="/accounts" id={n.supplier} /> : t("none"))}
        {step(
          t("Inbound trunk"),
          inbound?.map((g) => <Ref path="/gateways/mapping" id={g.id} />),
          "mapping gateway",
        )}
        {step(t("Customer account"), <Ref path="/accounts" id={n.account} />, "rate table", "account")}
        {step(t("Calls go to"), describe(targetOf(n)) || t("Phone {0}", numbers(n)), "DID", "routing gateway", "phone")}
        {fallback && step(t("If nobody answers there"), fallback)}
      </ol>
    </Card>
  );
}

const sellButton = (query: Values) =>
  may("PUT /dids/{id}") && (
    <a class="button" href={to("/dids", { create: true, ...query })}>
      {t("Sell a number")}
    </a>
  );

const Release = ({ of: n }: { of: DID }) => (
  <Action
    title={t("Release")}
    subject={numbers(n)}
    needs="PATCH /dids/{id}"
    danger
    run={(_, key) => change("PATCH", child("/dids", n.number), { key, body: { account: null } })}
  >
    <p>{t("Calls to this number stop at once. The fee for the current month is not refunded.")}</p>
  </Action>
);

/** DIDsOf lists the DIDs that a customer rents. */
export function DIDsOf({ account }: { account: Account }) {
  return (
    <>
      <Rented account={account} />
      {ownReseller() && !!account.max_dids && <Offers account={account} />}
    </>
  );
}

const inventory = (): Extras<DID> => ({
  create: { title: t("Sell or add a number"), form: <SellDID /> },
  actions: (n) => (n.account ? <Release of={n} /> : !n.gone && sellButton({ number: n.number })),
  views: Object.entries(states()).map(([name, title]) => ({ name, title, where: `state=${name}` })),
  bulk: [
    {
      title: t("Offer in the portal"),
      effect: t("Customers can order these numbers in the portal while they are free."),
      patch: ({ currency }, did) => ({ offered: true, currency: did.currency ? undefined : currency }),
      fields: <CurrencyOfPrices help={t("Only for the numbers that have no currency yet. The others keep theirs.")} />,
    },
    {
      title: t("Release"),
      effect: t("These numbers are taken from their customers, who no longer receive calls to them."),
      patch: () => ({ account: null }),
    },
  ],
  columns: () => [
    [t("Last number of range"), (n) => n.last, undefined, "last"],
    [label("state"), (n) => <State of={n} />, undefined, "state"],
    [t("Customer account"), (n) => <Ref path="/accounts" id={n.account} />, undefined, "account"],
    [t("Calls go to"), (n) => describe(targetOf(n))],
    [t("Monthly fee"), (n) => n.monthly_fee && money(n.monthly_fee, n.currency), "number", "monthly_fee"],
    [t("Supplier account"), (n) => <Ref path="/accounts" id={n.supplier} />, undefined, "supplier"],
    [t("Live calls"), (n) => count(n.live), "number", "live"],
  ],
  summary: (n) => (
    <>
      {n.account && <Path of={n} />}
      <Card>
        <Facts
          of={[
            [label("state"), <State of={n} />],
            [t("Assigned or released"), n.since && clock(n.since)],
            [t("Rests until"), n.rests_until && clock(n.rests_until)],
            [t("Price per minute"), n.price && money(n.price, n.currency)],
          ]}
        />
      </Card>
    </>
  ),
});

export const Inventory = ({ entity }: { entity: Entity }) => <Entities entity={entity} extras={inventory()} />;

/** OwnDIDs shows a customer's DIDs and the DIDs that it can pick. A reseller chooses the customer first. */
export function OwnDIDs() {
  const { customer } = useRoute().query;
  const id = ownReseller() ? customer : identity.value?.account;
  const account = useGet<Account>(!!id && child("/accounts", id)).data;
  return (
    <Page title={t("DIDs")}>
      {ownReseller() && (
        <Card>
          <Form inline query submit={t("Show")} run={(values) => go(here({ customer: values.customer }))}>
            <Input name="customer" title={t("Customer account")} value={customer} suggest="/accounts" />
          </Form>
        </Card>
      )}
      {(account || !id) && <Rented account={account} />}
      {!!account?.max_dids && <Offers account={account} />}
    </Page>
  );
}

const ordering = "POST /accounts/{id}/did-orders";

const order = (account: Account, body: object, key: string) =>
  change("POST", `${child("/accounts", account.id)}/did-orders`, { body, key });

const prices = (currency?: string): Column<DID>[] => [
  [t("Monthly fee"), (n) => money(n.monthly_fee, currency), "number"],
  [t("Price per minute"), (n) => n.price && money(n.price, currency), "number"],
];

function Rented({ account }: { account?: Account }) {
  const targets = useList<DIDTarget>(!!account?.route_dids && `${child("/accounts", account.id)}/did-targets`).data?.items ?? [];

  function actions(n: DID) {
    if (!account) return <Ref path="/accounts" id={n.account} />;
    const valueOf = (target: DIDTarget) => JSON.stringify(target);
    const all = [{}, targetOf(n), fallbackOf(n), ...targets];
    const options = [...new Map(all.map((target) => [valueOf(target), describe(target) || t("Nowhere")]))];
    const route = ({ target, fallback }: Values, key: string) =>
      order(account, { number: n.number, action: "route", target: JSON.parse(target), fallback: JSON.parse(fallback) }, key);
    return (
      <div class="row">
        {account.route_dids && (
          <Action title={t("Change the target")} subject={numbers(n)} needs={ordering} run={route}>
            <Input name="target" title={t("Calls go to")} value={valueOf(targetOf(n))} options={options} />
            <Input name="fallback" title={t("If nobody answers there")} value={valueOf(fallbackOf(n))} options={options} />
          </Action>
        )}
        {!!account.max_dids && (
          <Action
            title={t("Release")}
            subject={numbers(n)}
            needs={ordering}
            danger
            run={(_, key) => order(account, { number: n.number, action: "release" }, key)}
          >
            <p>{t("Calls to this number stop at once. The fee for the current month is not refunded.")}</p>
          </Action>
        )}
      </div>
    );
  }

  return (
    <Card title={t("Rented numbers")} actions={account && sellButton({ account: account.id })}>
      <Table
        list={usePages<DID>("/dids", { account: account?.id })}
        columns={[
          [t("Number"), (n) => (may("GET /dids/{id}") ? <a href={to("/dids", { open: n.number })}>{numbers(n)}</a> : numbers(n))],
          [label("state"), (n) => <State of={n} />],
          [t("Calls go to"), (n) => describe(targetOf(n))],
          [t("If nobody answers there"), (n) => describe(fallbackOf(n))],
          ...prices(account?.currency),
          [t("Actions"), actions],
        ]}
      />
    </Card>
  );
}

function Offers({ account }: { account: Account }) {
  const prefix = digitsOf(useSettled(useRoute().query.prefix));
  const pick = (n: DID) => (
    <Action
      title={t("Rent")}
      subject={numbers(n)}
      needs={ordering}
      run={(_, key) => order(account, { number: n.number, action: "pick" }, key)}
    >
      <p>
        {t(
          "The set-up fee and the first month are charged when the number can receive calls. You may rent up to {0} numbers.",
          account.max_dids,
        )}
      </p>
    </Action>
  );
  return (
    <Card title={t("Available numbers")} actions={<Filter name="prefix" hint={t("Number starts with")} />}>
      <Table
        list={usePages<DID>(`${child("/accounts", account.id)}/did-offers`, { prefix })}
        columns={[
          [t("Number"), numbers],
          [t("Set-up fee"), (n) => money(n.setup_fee, account.currency), "number"],
          ...prices(account.currency),
          [t("Actions"), pick],
        ]}
      />
    </Card>
  );
}
