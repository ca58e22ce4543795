import { serverText } from "../lib/server-text";
import { dateTime, label, t } from "../lib/text";
import type { ReportSchedule } from "../lib/types";
import { Badge } from "../ui/layout";
import type { Extras } from "./entities";

export const schedules: Extras<ReportSchedule> = {
  columns: () => [
    [t("Report"), (s) => label(s.report)],
    [t("Every"), (s) => label(s.every)],
    [t("Next mail"), (s) => (s.paused ? t("Paused") : dateTime(s.next))],
    [t("Last sent"), (s) => dateTime(s.last_sent)],
    ["", (s) => (s.error || s.undelivered) && <Badge tone="bad">{t("Not delivered")}</Badge>],
  ],
  summary: (s) =>
    [s.error, ...(s.undelivered ?? [])].map((problem) => problem && <p class="notice warn">{serverText(problem)}</p>),
};
