import { to, useRoute } from "../lib/route";
import { may } from "../lib/session";
import { t } from "../lib/text";

/** The screens that each page of the manual explains, by the first part of their path. */
const screensOf: Record<string, string[]> = {
  money: ["accounts", "customers", "carriers", "payments", "packages", "subscriptions", "exchange-rates", "reconciliation"],
  "online-payments": ["online-payments", "payment-providers"],
  invoices: ["invoices", "company", "mail"],
  dids: ["dids", "did-files"],
  resellers: ["resellers"],
  trunks: ["gateways"],
  headers: ["header-rules", "header-trial"],
  phones: ["phones"],
  domains: ["domains"],
  routing: ["gateway-groups", "time-rules", "simulator", "quality"],
  rates: ["rate-tables", "calendars"],
  numbers: ["numbers", "number-lists", "number-groups", "areas"],
  porting: ["number-tables", "lookups"],
  stir: ["signing-keys", "trust-lists"],
  robocalls: ["traceback"],
  blacklist: ["blacklist"],
  fraud: ["fraud-incidents", "fraud-rules", "network-lists"],
  calls: ["calls", "cdrs"],
  prompts: ["sounds"],
  ivr: ["access-numbers", "menus"],
  cards: ["card-batches", "bound-numbers"],
  reports: ["reports", "report-schedules", "letterheads"],
  alarms: ["alarms", "alarm-rules", "channels"],
  sinks: ["sinks"],
  certificates: ["certificates"],
  cluster: ["cluster"],
  parameters: ["params"],
  console: ["users", "sessions", "audit"],
  roles: ["roles"],
  "single-sign-on": ["identity-providers"],
  api: ["tokens"],
};

/** ManualLink leads to the page of the manual that explains the current screen. Forms open it in a new tab. */
export function ManualLink({ target }: { target?: "_blank" }) {
  const screen = useRoute().path.split("/")[1];
  const topic = Object.keys(screensOf).find((topic) => screensOf[topic].includes(screen));
  return topic && may("GET /manual") ? (
    <a href={to("/help", { topic })} target={target}>
      {t("Manual")}
    </a>
  ) : null;
}
