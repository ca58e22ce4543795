// A trunk carries calls in one or both directions. Its inbound direction is a mapping gateway, and its outbound direction
// is a routing gateway with the same ID.
import { useRef, useState } from "preact/hooks";
import { Refusal } from "../lib/api";
import { useList } from "../lib/data";
import { child, here } from "../lib/route";
import { may, ownReseller } from "../lib/session";
import { Steps } from "../lib/steps";
import { t } from "../lib/text";
import { readList } from "../lib/typed";
import type { Account } from "../lib/types";
import { FieldError } from "../ui/field-errors";
import { Form, Input, type Values } from "../ui/form";
import { Card, type Content } from "../ui/layout";
import { CarrierConnection, CustomerConnection, newPassword } from "./connection";
import { RoutesPreview } from "./previews";
import { RouteOrder } from "./route-order";

export const words = (text?: string) => (text ? readList(text) : undefined);

const isAddress = (server: string) => /^[\d.:,\s]+$|^\[|:.*:/.test(server);

/** sourcesOf returns the IP addresses of a server without their ports, or "" for a host name. */
export const sourcesOf = (server = "") =>
  isAddress(server) ? [...new Set(words(server)!.map((a) => a.replace(/^\[(.*)\].*$|^([\d.]+):\d+$/, "$1$2")))].join(", ") : "";

/** serversOf returns the entries of a list of networks that are single addresses. */
export const serversOf = (networks: string[] = []) =>
  networks
    .map((a) => a.replace(a.includes(":") ? /\/128$/ : /\/32$/, ""))
    .filter((a) => !a.includes("/"))
    .join(", ");

const usualDirection = (carrier: boolean) => (carrier ? "out" : "in");

/** createTrunk creates the gateways that the values of TrunkFields describe, and returns the connection details. */
export async function createTrunk(steps: Steps, account: string, carrier: boolean, values: Values): Promise<Content> {
  const { id, protocol, direction = usualDirection(carrier), username, password } = values;
  const addrs = words(values.addrs ?? ((carrier && sourcesOf(values.server)) || undefined));
  const server = values.server ?? serversOf(addrs);
  if (direction !== "out" && !addrs && (carrier || protocol))
    throw new FieldError("addrs", t("Enter the IP addresses that the calls come from."));
  if (direction !== "in" && !server) throw new FieldError("server", t("Enter the server address to which the calls are sent."));

  const login = addrs ? undefined : { username: id, password: newPassword() };
  const inbound = { account, protocol, addrs, ...login, delivers_dids: carrier || undefined };
  if (direction !== "out")
    await steps.send("PUT", child("/gateways/mapping", id), inbound).catch((error) => {
      throw addrs && error.problem?.code === "conflict" ? new FieldError("addrs", error.message) : error;
    });
  if (direction !== "in") {
    const address = isAddress(server) ? { addrs: words(server) } : { host: server };
    const prefixes = words(values.prefixes)?.map((prefix) => prefix.replace(/^any$/, "")) ?? [""];
    // With check_rate, a destination that the carrier's deck omits raises no alarm.
    const route = carrier && { prefixes, username, password, check_rate: true, backup: values.place === "backup" || undefined };
    try {
      await steps.send("PUT", child("/gateways/routing", id), { account, protocol, ...address, ...route });
    } catch (error) {
      // Half a trunk would accept calls, and would occupy the addresses when the user tries another ID.
      if (direction === "both" && !(error instanceof Refusal && error.transient))
        await steps.undo(child("/gateways/mapping", id));
      throw error;
    }
  }
  return carrier ? (
    <>
      <CarrierConnection protocol={protocol} />
      <RouteOrder />
    </>
  ) : (
    direction !== "out" && <CustomerConnection of={inbound} />
  );
}

type FieldsProps = {
  carrier: boolean;
  /** networks limits the addresses that a reseller may use. */
  networks?: string[];
  children?: Content;
};

function sourcesHelp({ carrier, networks }: FieldsProps) {
  if (carrier) return t("The IP addresses that the calls to your DIDs come from, if they differ from the server address.");
  if (networks) return t("The IP addresses that the customer's calls come from. They must be in {0}.", networks.join(", "));
  return t(
    "The IP addresses that the customer's calls come from, such as 203.0.113.7. Leave empty to use a SIP user name and password instead.",
  );
}

export function TrunkFields({ carrier, networks, children }: FieldsProps) {
  const [direction, setDirection] = useState<string>(usualDirection(carrier));
  const directions: [string, string][] = [
    ["in", carrier ? t("Inbound: calls to your DIDs") : t("Inbound: the customer's calls")],
    ["out", carrier ? t("Outbound: your calls") : t("Outbound: calls to its DIDs")],
    ["both", t("Both directions")],
  ];

  function onInput(event: Event) {
    const { name, value } = event.target as HTMLInputElement;
    if (name === "direction") setDirection(value);
  }

  return (
    <Card title={t("Trunk")}>
      <div class="fields" onInput={onInput}>
        {children}
        {may("PUT /gateways/routing/{id}") && (
          <Input
            name="direction"
            title={t("Direction of calls")}
            value={direction}
            options={directions}
            help={t("Inbound calls use a mapping gateway, and outbound calls use a routing gateway.")}
          />
        )}
        <Input
          name="protocol"
          title={t("Signalling protocol")}
          options={[
            ["", "SIP"],
            ["h323", "H.323"],
          ]}
        />
        {direction !== "out" && (
          <Input name="addrs" title={t("IP addresses")} required={!!networks} help={sourcesHelp({ carrier, networks })} />
        )}
        {direction !== "in" && (
          <Input
            name="server"
            apiNames="addrs host"
            title={t("Server address")}
            required={carrier || direction === "out"}
            help={
              carrier
                ? t("The carrier's IP address or host name, such as 198.51.100.5. Add a port only if it is not the usual port.")
                : t("The address of the customer's phone system, if it differs from the address that its calls come from.")
            }
          />
        )}
        {direction !== "in" && carrier && (
          <>
            <Input
              name="prefixes"
              title={t("Prefixes")}
              help={t("The prefixes that this carrier delivers calls to, such as 44, 49. Leave empty for all destinations.")}
            />
            <Place />
            <Input name="username" title={t("User name")} help={t("Only if the carrier requires a login.")} />
            <Input name="password" title={t("Password")} type="password" autocomplete="new-password" />
          </>
        )}
      </div>
    </Card>
  );
}

/** Place asks whether a new carrier competes with the existing ones. The first carrier has no choice. */
function Place() {
  const others = useList("/gateways/routing", { limit: 1 });
  if (others.data?.items.length === 0) return null;
  return (
    <Input
      name="place"
      title={t("Place among your carriers")}
      required={!!others.data || !!others.error}
      options={[
        ["", t("Choose…")],
        ["backup", t("Backup: after the others")],
        ["main", t("Main: by the route order")],
      ]}
      help={t(
        "A backup gets a call only if the other carriers fail or have no route. A main carrier takes calls from the others where it ranks first, by default with a longer prefix.",
      )}
    />
  );
}

/** NewTrunk adds a trunk to an existing customer or carrier. */
export function NewTrunk({ account }: { account: Account }) {
  const steps = useRef(new Steps()).current;
  const [done, setDone] = useState<{ id: string; details: Content }>();
  const carrier = account.type === "carrier";
  const back = (title: string) => (
    <a class="button" href={here({ trunk: "" })}>
      {title}
    </a>
  );
  if (done)
    return (
      <>
        <p class="notice good">{t("Created {0}.", done.id)}</p>
        {done.details}
        <div class="row">{back(t("Close"))}</div>
      </>
    );
  const create = async (values: Values) =>
    setDone({ id: values.id, details: await createTrunk(steps, account.id, carrier, values) });
  return (
    <Form submit={t("Create")} run={create} footer={back(t("Close"))}>
      <TrunkFields carrier={carrier}>
        <Input
          name="id"
          title="ID"
          value={ownReseller() && `${ownReseller()}.`}
          help={t("A short name that cannot be changed later. Example: {0}", `${account.id}-2`)}
          required
        />
      </TrunkFields>
      {carrier && (
        <RoutesPreview when="submit" plan={(values) => steps.plan((trial) => createTrunk(trial, account.id, carrier, values))} />
      )}
    </Form>
  );
}
