// One form sells and routes a DID, and creates the directions that the trunks of its supplier and customer still lack.
import { useRef, useState } from "preact/hooks";
import { Refusal } from "../lib/api";
import { get, pace, useGet, useLoad } from "../lib/data";
import { child, go, to, useRoute } from "../lib/route";
import { may } from "../lib/session";
import { Steps } from "../lib/steps";
import { dateTime, t } from "../lib/text";
import type { Account, DID, MappingGateway, RoutingGateway } from "../lib/types";
import { Failure } from "../ui/feedback";
import { FieldError } from "../ui/field-errors";
import { Form, Input, type Values, valuesOf } from "../ui/form";
import { Section } from "./onboarding";
import { Amount } from "./payments";
import { choicesOf } from "./settings-controls";
import { createTrunk, serversOf, sourcesOf } from "./trunks";

const items = async <T,>(path: string, query: Values) => (await get<{ items: T[] }>(path, query)).items;

/** useTrunks loads both directions of an account's trunks, once. The form keeps its fields while it adds and removes trunks. */
function useTrunks(account = "") {
  const loaded = useRef<{ account: string; inbound: MappingGateway[]; outbound: RoutingGateway[] }>(undefined);
  async function load() {
    if (loaded.current?.account === account) return loaded.current;
    const [inbound, outbound] = await Promise.all([
      items<MappingGateway>("/gateways/mapping", { account }),
      items<RoutingGateway>("/gateways/routing", { account }),
    ]);
    return (loaded.current = { account, inbound, outbound });
  }

  const wanted = !!account && may("GET /gateways/routing");
  const { data, error } = useLoad(wanted && `trunks ${account}`, load, pace.once);
  const trunks = data?.account === account ? data : undefined;
  return { trunks, error, pending: wanted && !trunks };
}

/** useCurrency returns the currency of an account, or "" while it is unknown. */
function useCurrency(id?: string) {
  const account = useGet<Account>(!!id && child("/accounts", id), {}, pace.once).data;
  return (account?.id === id && account?.currency) || "";
}

/** stocked returns the DID with a number if it is already in the inventory. */
const stocked = (number: string) =>
  get<DID>(child("/dids", number)).catch((error) => (error.problem?.status === 404 ? undefined : Promise.reject(error)));

/** digits lets the server read a typed number, such as +44 (0)20 7946 0000. */
const digits = async (number: string) =>
  /^\d+$/.test(number) ? number : (await get<{ number: string }>(child("/numbers", number))).number;

export const CurrencyOfPrices = (props: { help: string; placeholder?: string }) => (
  <Input name="currency" title={t("Currency of prices")} choices={choicesOf("currency")} {...props} />
);

export function SellDID() {
  const { account, number } = useRoute().query;
  const steps = useRef(new Steps()).current;
  const sold = useRef(false);
  const [typed, setTyped] = useState<Values>({ account, number });
  const known = useLoad(!!typed.number && `stock ${typed.number}`, () => digits(typed.number).then(stocked), pace.once).data;
  const supplier = useTrunks(typed.supplier ?? known?.supplier);
  const customer = useTrunks(typed.account);
  const costCurrency = useCurrency(typed.supplier ?? known?.supplier);
  const customerCurrency = useCurrency(typed.account);
  const currency = typed.currency ?? known?.currency ?? customerCurrency;
  const { target = "gateway" } = typed;
  const mayConnect = may("PUT /gateways/mapping/{id}");
  const from = supplier.trunks;
  const onto = customer.trunks;
  const needsInbound = mayConnect && from && !from.inbound.length && !from.outbound.some((g) => g.register && g.mapping_gateway);
  const needsOutbound = mayConnect && onto && !onto.outbound.length;

  /** A rejected or cancelled sale leaves nothing behind. */
  async function sell({ number, ...values }: Values) {
    const id = await digits(number);
    const old = await stocked(id);
    if (old?.account && old.account !== values.account)
      throw new FieldError("number", t("{0} already rents this number.", old.account));
    try {
      await steps.rehearse((trial) => store(trial, id, old, values));
      await store(steps, id, old, values);
    } catch (error) {
      if (!(error instanceof Refusal && error.transient) && !sold.current) await steps.undoAll();
      throw error;
    }
    sold.current = true;
    if (values.no_rest && !old?.no_rest) await steps.send("PATCH", child("/dids", id), { no_rest: null }); // it applies only to this sale
    go(to("/dids", { open: id }));
  }

  async function store(steps: Steps, id: string, old: DID | undefined, { target, addrs, server, no_rest, ...settings }: Values) {
    // Stock the number first, so that an invalid number leaves no new gateway behind.
    if (!old && (addrs || server)) await steps.send("PUT", child("/dids", id), { last: settings.last });
    if (addrs) {
      const { id = from!.account, protocol } = from!.outbound.at(0) ?? {};
      await createTrunk(steps, from!.account, true, { id, direction: "in", addrs, ...(protocol && { protocol }) });
    }
    if (server) {
      const { id = onto!.account, protocol } = onto!.inbound.at(0) ?? {};
      await createTrunk(steps, onto!.account, false, { id, direction: "out", server, ...(protocol && { protocol }) });
      settings.gateway = id;
    }
    const otherTargets = old && target && { gateway: null, phone: null, access_number: null, forward: null };
    await steps.send(old || addrs || server ? "PATCH" : "PUT", child("/dids", id), {
      ...otherTargets,
      ...settings,
      no_rest: no_rest ? true : undefined,
    });
  }

  function destination() {
    const common = { key: `${target} ${typed.account}`, name: target, required: true };
    if (target === "phone") return <Input {...common} title={t("Phone")} suggest="/phones" where={`account=${typed.account}`} />;
    if (target === "access_number") return <Input {...common} title={t("Access number")} suggest="/access-numbers" />;
    if (target === "forward") return <Input {...common} title={t("Forward to number")} />;
    if (customer.pending) return null;
    if (!needsOutbound) return <Input {...common} title={t("Trunk")} options={onto?.outbound.map((g) => [g.id, g.id])} />;
    return (
      <Input
        {...common}
        name="server"
        apiNames="addrs host"
        title={t("Customer's server address")}
        value={serversOf(onto.inbound.at(0)?.addrs)}
        help={t(
          "The customer's trunk does not receive calls yet. This form adds that direction. Add a port if it is not the usual port.",
        )}
      />
    );
  }

  return (
    <Form
      submit={t("Save")}
      run={sell}
      disabled={supplier.pending || customer.pending}
      onInput={(form) => setTyped(valuesOf(form))}
    >
      <Section title={t("Number and supplier")}>
        <Input
          name="number"
          apiNames="id"
          title={t("Number")}
          value={number}
          suggest="/dids"
          where="state=free"
          help={t("A number from your inventory, or a new number such as 442079460000.")}
          required
        />
        <Input name="last" title={t("Last number of range")} placeholder={known?.last} />
        <Input
          name="supplier"
          title={t("Supplier account")}
          suggest="/accounts"
          where="type=carrier"
          placeholder={known?.supplier}
        />
        <Amount
          name="monthly_cost"
          currency={costCurrency}
          title={t("Supplier's monthly fee")}
          placeholder={known?.monthly_cost}
        />
        {needsInbound && (
          <Input
            key={from.account}
            name="addrs"
            title={t("Supplier's IP addresses")}
            value={sourcesOf(from.outbound.at(0)?.addrs?.join())}
            help={t(
              "The supplier's trunk does not deliver calls yet. This form adds that direction, for calls from these addresses.",
            )}
            required={!!typed.account}
          />
        )}
      </Section>
      <Section title={t("Customer and target")}>
        <Input
          name="account"
          title={t("Customer account")}
          value={account}
          suggest="/accounts"
          where="type=customer,is_card=false"
          help={t("Leave empty to keep the number in your inventory.")}
        />
        {typed.account && (
          <Input
            name="target"
            title={t("Calls go to")}
            value={target}
            options={[
              ["gateway", t("The customer's trunk")],
              ["phone", t("A phone of the customer")],
              ["access_number", t("A voice menu or access number")],
              ["forward", t("Another number")],
            ]}
          />
        )}
        {typed.account && destination()}
        {typed.account && known?.state === "resting" && (
          <Input
            name="no_rest"
            type="checkbox"
            title={t("Reuse without rest")}
            help={t(
              "The number rests until {0}. Until then, a new customer may get calls that are meant for the previous one.",
              dateTime(known.rests_until),
            )}
          />
        )}
      </Section>
      <Section title={t("Prices")}>
        <CurrencyOfPrices
          placeholder={known?.currency}
          help={t("Needed to offer the number in the portal. Otherwise, the customer's currency applies.")}
        />
        <Amount name="setup_fee" currency={currency} title={t("Set-up fee")} placeholder={known?.setup_fee} />
        <Amount
          name="monthly_fee"
          currency={currency}
          title={t("Monthly fee")}
          placeholder={known?.monthly_fee}
          help={t("The fees start when the number can receive calls. The first month is charged for its remaining days.")}
        />
        <Input
          name="rate_table"
          title={t("Rates for incoming calls")}
          suggest="/rate-tables"
          placeholder={known?.rate_table}
          help={t("Without a rate table, incoming calls are free.")}
        />
      </Section>
      <Failure error={supplier.error ?? customer.error} />
    </Form>
  );
}
