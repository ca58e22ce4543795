// The details that a customer, a carrier or a phone needs to connect, ready to copy into a mail.
import { identity } from "../lib/api";
import { protocolName, t } from "../lib/text";
import type { MappingGateway, Phone } from "../lib/types";
import { Task, toast } from "../ui/feedback";
import { Card, Facts } from "../ui/layout";

/** newPassword returns 100 random bits, without characters that look alike. */
export const newPassword = () =>
  Array.from(crypto.getRandomValues(new Uint8Array(20)), (byte) => "abcdefghijkmnpqrstuvwxyz23456789"[byte % 32]).join("");

type Line = [name: string, value?: string];

export function Connection({
  title = t("Connection details"),
  lines,
  password,
}: {
  title?: string;
  lines: Line[];
  password?: string;
}) {
  const given = [...lines, [t("Password"), password]].filter(([, value]) => value) as [string, string][];
  const copy = () =>
    navigator.clipboard.writeText(given.map((line) => line.join(": ")).join("\n")).then(() => toast(t("Copied.")));
  return (
    <Card title={title} actions={<Task title={t("Copy details")} run={copy} />}>
      <Facts of={given} />
      {password && <p class="notice warn">{t("Copy the password now. It will not be shown again.")}</p>}
    </Card>
  );
}

const servers = (protocol?: string) => identity.value?.[protocol === "h323" ? "h323_servers" : "sip_servers"]?.join(", ");

type Trunk = Pick<MappingGateway, "addrs" | "username" | "tech_prefix"> & { password?: string; protocol?: string };

export const CustomerConnection = ({ of: g }: { of: Trunk }) => (
  <Connection
    password={g.password}
    lines={[
      [t("Signalling protocol"), protocolName(g.protocol)],
      [t("Send calls to"), servers(g.protocol)],
      [t("Allowed source addresses"), g.addrs?.join(", ")],
      [t("Dial before each number"), g.tech_prefix],
      [t("User name"), g.username],
    ]}
  />
);

export function CarrierConnection({ protocol }: { protocol?: string }) {
  // H.323 calls come from any port.
  const from = protocol === "h323" ? servers()?.replace(/:\d+(?=,|$)/g, "") : servers();
  return <Connection lines={[[t("The carrier must accept calls from"), from]]} />;
}

export const PhoneConnection = ({ of: p }: { of: Phone }) => (
  <Connection
    lines={[
      [t("SIP server"), servers()],
      [t("Number"), p.number],
      [t("SIP domain"), p.domain],
      [t("User name"), p.user ?? p.extension ?? p.number],
    ]}
  />
);

export const ConsoleLogin = ({ user, password }: { user: string; password: string }) => (
  <Connection
    title={t("Console login")}
    password={password}
    lines={[
      [t("Address"), location.origin],
      [t("User"), user],
    ]}
  />
);
