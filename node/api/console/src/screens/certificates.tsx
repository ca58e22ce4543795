// The certificates in use, those that the cluster obtains by ACME, and the keys that sign calls.
import { status } from "../lib/data";
import { serverText } from "../lib/server-text";
import { useStore } from "../lib/store";
import { count, dateTime, t } from "../lib/text";
import type { Certificate, SigningKey } from "../lib/types";
import { Badge, Card } from "../ui/layout";
import { Table } from "../ui/table";
import type { Extras } from "./entities";

/** purposeOf explains a certificate's name in the status, such as "trunk telco". */
function purposeOf(name: string) {
  const purposes = {
    "cluster ca": t("Cluster CA"),
    "cluster node": t("Connections between nodes, and HTTPS"),
    sip: t("SIP over TLS"),
    trunk: t("Trunk"),
    acme: "ACME",
    "signing key": t("STIR/SHAKEN signing key"),
    "trust list": t("STIR/SHAKEN trust list"),
  };
  const known = Object.entries(purposes).find(([kind]) => name.startsWith(kind));
  return known ? name.replace(...known) : name;
}

function daysLeft(ends: string) {
  const days = Math.floor((Date.parse(ends) - Date.now()) / 86_400_000);
  return days < 0 ? <Badge tone="bad">{t("Expired")}</Badge> : count(days);
}

function InUse() {
  const { node, certificates } = useStore(status) ?? {};
  if (!certificates) return null;
  return (
    <>
      <Card title={t("In use on the node {0}", node!)}>
        <Table
          rows={certificates}
          columns={[
            [t("Purpose"), (c) => purposeOf(c.name), "wrap"],
            [t("Expires"), (c) => dateTime(c.ends)],
            [t("Days left"), (c) => daysLeft(c.ends), "number"],
          ]}
        />
      </Card>
      <h2>{t("Obtained automatically (ACME)")}</h2>
    </>
  );
}

export const certificates: Extras<Certificate> = {
  intro: <InUse />,
  columns: () => [
    [t("Host names"), (c) => c.names.join(", ")],
    [t("Expires"), (c) => (c.expires ? dateTime(c.expires) : t("Not issued yet"))],
    [t("Next order"), (c) => dateTime(c.next_order)],
    ["", (c) => c.error && <Badge tone="bad">{t("Order failed")}</Badge>],
  ],
  summary: (c) => c.error && <p class="notice warn">{serverText(c.error)}</p>,
};

export const signingKeys: Extras<SigningKey> = {
  columns: () => [
    [t("Service provider code"), (k) => k.signer],
    [t("Expires"), (k) => dateTime(k.expires)],
  ],
};
