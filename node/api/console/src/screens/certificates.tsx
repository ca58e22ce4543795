// TLS certificates that the cluster obtains by ACME.
import { dateTime, t } from "../lib/text";
import type { Certificate } from "../lib/types";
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
