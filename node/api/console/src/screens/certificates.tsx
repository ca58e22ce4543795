// TLS certificates that the cluster obtains by ACME, and the keys that sign calls.
import { dateTime, t } from "../lib/text";
import type { Certificate, SigningKey } from "../lib/types";
import { Badge } from "../ui/layout";
import type { Extras } from "./entities";

export const certificates: Extras<Certificate> = {
  columns: () => [
    [t("Host names"), (c) => c.names.join(", ")],
    [t("Expires"), (c) => (c.expires ? dateTime(c.expires) : t("Not issued yet"))],
    [t("Next order"), (c) => dateTime(c.next_order)],
    ["", (c) => c.error && <Badge tone="bad">{t("Order failed")}</Badge>],
  ],
  summary: (c) => c.error && <p class="notice warn">{c.error}</p>,
};

export const signingKeys: Extras<SigningKey> = {
  columns: () => [
    [t("Service provider code"), (k) => k.signer],
    [t("Expires"), (k) => dateTime(k.expires)],
  ],
};
