// "New customer", "New carrier" and "New reseller": one form creates the account, its prices, its trunk and its first payment.
import { useRef, useState } from "preact/hooks";
import { identity, type List } from "../lib/api";
import { get, useGet, useList } from "../lib/data";
import { acceptWarnings } from "../lib/outcome";
import { child, to, useRoute } from "../lib/route";
import type { Item } from "../lib/schema";
import { ownReseller } from "../lib/session";
import { Steps } from "../lib/steps";
import { t } from "../lib/text";
import type { Account } from "../lib/types";
import { Failure } from "../ui/feedback";
import { FieldError } from "../ui/field-errors";
import { Form, Input, type Values } from "../ui/form";
import { Card, type Content } from "../ui/layout";
import { Loading } from "../ui/table";
import { ConsoleLogin, newPassword } from "./connection";
import { Amount, Method } from "./payments";
import { RoutesPreview } from "./previews";
import { createTrunk, TrunkFields, words } from "./trunks";

/** Kind is what differs between the three forms. */
type Kind = {
  submit: string;
  example: string;
  priceHelp: string;
  /** reseller owns the new account. */
  reseller?: string;
  account: (values: Values) => Item;
  /** connect creates the gateway or the login, and returns the details to show at the end. */
  connect: (values: Values, steps: Steps) => Promise<Content>;
  connection: Content;
  money: Content;
  /** routes is true if the new account can take calls from other carriers. */
  routes?: boolean;
};

/** flatRates is a rate deck with one price for every number. */
const flatRates = (price: string) =>
  new Blob(["Prefix,Rate,Increments\n", ...[..."123456789"].map((prefix) => `${prefix},${price},1/1\n`)]);

/** accountsLike returns the other accounts whose ID or name differs from the given one at most in case. */
async function accountsLike({ id, name }: Values) {
  const lists = await Promise.all([id, name].filter(Boolean).map((q) => get<List<Account>>("/accounts", { q, limit: 50 })));
  const same = (a?: string, b?: string) => !!a && a.toLowerCase() === b?.toLowerCase();
  const found = lists.flatMap(({ items }) => items).filter((a) => a.id !== id && (same(a.id, id) || same(a.name, name)));
  return [...new Set(found.map((a) => a.id))];
}

function Onboarding({ kind, list }: { kind: Kind; list: string }) {
  const steps = useRef(new Steps()).current;
  const [created, setCreated] = useState<{ id: string; currency: string }>();
  const [details, setDetails] = useState<Content>();
  // A new account starts with the currency of its reseller, or of the busiest account.
  const model = useList<Account>("/accounts", { account: kind.reseller, limit: 1, sort: "-spent" });

  async function send(given: Values, steps: Steps, onAccount?: typeof setCreated) {
    const values = { ...given, ...created };
    const { id, name, currency, price, rate_table, amount, method, reference }: Values = values;
    if (!price === !rate_table) throw new FieldError("price", t("Enter either a price per minute or a rate table."));
    const path = child("/accounts", id);
    await steps.send("PUT", path, { name, currency, rate_table, reseller: kind.reseller, ...kind.account(values) });
    onAccount?.({ id, currency });
    if (price) {
      const table = child("/rate-tables", `${id}-rates`);
      await steps.send("PUT", table, { currency, reseller: kind.reseller });
      await steps.send("POST", `${table}/imports?once=true`, flatRates(price));
      await steps.send("PATCH", path, { rate_table: `${id}-rates` });
    }
    const connected = await kind.connect(values, steps);
    if (Number(amount)) await steps.send("POST", `${path}/topups`, { amount, currency, method, reference });
    return connected;
  }

  async function create(values: Values) {
    const twins = created ? [] : await accountsLike(values);
    if (twins.length) await acceptWarnings(twins.map((id) => t("The account {0} has nearly the same ID or the same name.", id)));
    setDetails(<>{await send(values, steps, setCreated)}</>);
  }

  if (details && created)
    return (
      <>
        <p class="notice good">{t("Created {0}.", created.id)}</p>
        {details}
        <div class="row">
          <a class="button" href={to(list, { open: created.id })}>
            {t("Open {0}", created.id)}
          </a>
          <a class="button" href={to("/")}>
            {t("Back to the overview")}
          </a>
        </div>
      </>
    );
  if (!model.data) return model.error ? <Failure error={model.error} /> : <Loading />;
  const currency = model.data.items[0]?.currency ?? "USD";
  const currencies = kind.reseller ? [currency] : [...new Set([currency, ...Intl.supportedValuesOf("currency")])];
  const prefix = ownReseller() ? `${ownReseller()}.` : "";
  const unfinished = created && (
    <small>
      {t(
        "The account {0} has been created. If a later step fails, correct the form and submit it again. Nothing is created twice.",
        created.id,
      )}
    </small>
  );
  return (
    <Form submit={kind.submit} run={create} footer={unfinished}>
      {kind.reseller !== ownReseller() && (
        <p class="notice plain">{t("This customer belongs to the reseller {0}.", kind.reseller)}</p>
      )}
      <Section title={t("Account")}>
        <Input
          name="id"
          title="ID"
          value={prefix}
          help={t("A short name that cannot be changed later. Example: {0}", prefix + kind.example)}
          disabled={!!created}
          required
        />
        <Input name="name" title={t("Company name")} />
        <Input
          name="currency"
          title={t("Currency")}
          value={currency}
          options={currencies.map((c) => [c, c])}
          disabled={!!created}
        />
      </Section>
      {kind.connection}
      <Section title={t("Prices")}>
        <Amount name="price" title={t("Price per minute")} help={kind.priceHelp} />
        <Input
          name="rate_table"
          title={t("Rate table")}
          suggest="/rate-tables"
          help={t("Or choose an existing rate table, and leave the price empty.")}
        />
      </Section>
      <Section title={t("Money")}>
        {kind.money}
        <Method />
        <Input name="reference" title={t("Reference")} />
      </Section>
      {kind.routes && <RoutesPreview when="submit" plan={(values) => steps.plan((trial) => send(values, trial))} />}
    </Form>
  );
}

export const Section = ({ title, children }: { title: string; children: Content }) => (
  <Card title={title}>
    <div class="fields">{children}</div>
  </Card>
);

const funding = () => (
  <>
    <Amount
      name="amount"
      title={t("First payment")}
      help={t("The account needs a payment, a credit limit or both before it can make calls.")}
    />
    <Amount name="credit" title={t("Credit limit")} help={t("How far the balance may go below zero.")} />
  </>
);

function payer({ amount, credit }: Values): Item {
  if (!Number(amount) && !Number(credit))
    throw new FieldError("amount", t("Enter a first payment or a credit limit. Without money, all calls are rejected."));
  return { type: "customer", credit };
}

export function NewCustomer() {
  const reseller = ownReseller() ?? useRoute().query.reseller;
  const networks = useGet<Account>(!!ownReseller() && child("/accounts", reseller)).data?.reseller_networks;
  const trunk = !ownReseller() || !!networks;
  const kind: Kind = {
    submit: t("Create customer"),
    example: "acme",
    priceHelp: t(
      "The price that this customer pays for all destinations, billed by the second. You can import a rate deck later.",
    ),
    reseller,
    account: payer,
    connect: async (values, steps) => trunk && createTrunk(steps, values.id, false, values),
    connection: !trunk ? (
      <p class="notice warn">{t("To create trunks, ask your provider to assign you IP networks.")}</p>
    ) : (
      <TrunkFields carrier={false} networks={networks} />
    ),
    money: funding(),
  };
  return <Onboarding kind={kind} list="/customers" />;
}

export function NewCarrier() {
  const kind: Kind = {
    submit: t("Create carrier"),
    example: "telco",
    priceHelp: t("The price that you pay for all destinations, billed by the second. You can import a rate deck later."),
    account: ({ amount }) => ({ type: "carrier", prepaid: Number(amount) > 0 }),
    connect: (values, steps) => createTrunk(steps, values.id, true, values),
    connection: <TrunkFields carrier />,
    routes: true,
    money: (
      <Amount
        name="amount"
        title={t("Prepayment")}
        help={t("The carrier gets no more calls when the prepayment is used up. Leave empty if you pay afterwards.")}
      />
    ),
  };
  return <Onboarding kind={kind} list="/carriers" />;
}

export function NewReseller() {
  const kind: Kind = {
    submit: t("Create reseller"),
    example: "north",
    priceHelp: t("The price that you charge for all destinations, billed by the second. You can import a rate deck later."),
    reseller: ownReseller(),
    account: (values) => ({
      ...payer(values),
      is_reseller: true,
      reseller_networks: words(values.networks),
      reseller_numbers: words(values.numbers),
    }),
    async connect({ id }, steps) {
      if (identity.value?.role !== "admin") return null;
      const password = newPassword();
      await steps.send("PUT", child("/users", id), { role: "reseller", account: id, password });
      return <ConsoleLogin user={id} password={password} />;
    },
    connection: !ownReseller() && (
      <Section title={t("What the reseller may assign")}>
        <Input
          name="networks"
          apiNames="reseller_networks"
          title={t("Networks")}
          help={t("The reseller may create trunks with addresses in these networks. Example: 203.0.113.0/24")}
        />
        <Input
          name="numbers"
          apiNames="reseller_numbers"
          title={t("Number prefixes")}
          help={t("The reseller may create phones whose numbers start with these prefixes. Example: 4930555")}
        />
      </Section>
    ),
    money: funding(),
  };
  return <Onboarding kind={kind} list="/resellers" />;
}
