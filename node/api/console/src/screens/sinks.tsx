// Whether other systems get their CDRs, and how far each is behind.
import { change } from "../lib/api";
import { child } from "../lib/route";
import { serverText } from "../lib/server-text";
import { clock, count, t } from "../lib/text";
import type { Sink } from "../lib/types";
import { Action, Input } from "../ui/form";
import { Badge, Facts } from "../ui/layout";
import type { Extras } from "./entities";

function state(s: Sink) {
  if (s.state === "failing") return <Badge tone="bad">{t("Failing")}</Badge>;
  return s.paused ? <Badge tone="warn">{t("Paused")}</Badge> : <Badge tone="good">{t("Delivering")}</Badge>;
}

const takesCDRs = (s: Sink) => !["events", "audit", "hep", "s3", "backup", "history"].includes(s.type);
const backlog = (s: Sink) => (takesCDRs(s) || s.type === "audit" || s.type === "history") && count(s.backlog);

export const sinks: Extras<Sink> = {
  columns: () => [
    [t("Type"), (s) => s.type],
    [t("State"), state],
    [t("Node"), (s) => s.runner],
    [t("Backlog"), backlog, "number"],
    [t("Delivered"), (s) => count(s.delivered), "number"],
    [t("Never delivered"), (s) => count(s.lost), "number"],
    [t("Last delivery"), (s) => clock(s.delivered_at)],
    [t("Last error"), (s) => serverText(s.error), "wrap"],
  ],
  summary: (s) => (
    <>
      <Facts
        of={[
          [t("State"), state(s)],
          [t("Since"), clock(s.failing_since)],
          [t("Node"), s.runner],
          [t("Backlog"), backlog(s)],
          [t("Delivered"), count(s.delivered)],
          [t("Cursor"), s.cursor],
          [t("Newest restorable moment"), clock(s.restorable)],
          [t("Last defect found in the backup"), serverText(s.defect)],
        ]}
      />
      {s.error && <p>{serverText(s.error)}</p>}
    </>
  ),
  actions: (s) => (
    <>
      <Action
        title={s.paused ? t("Resume") : t("Pause delivery")}
        subject={s.id}
        needs="PATCH /sinks/{id}"
        run={(_, key) => change("PATCH", child("/sinks", s.id), { key, body: { paused: !s.paused } })}
      >
        <p>{s.paused ? t("Delivery continues where it was paused.") : t("Nothing is delivered until you resume.")}</p>
      </Action>
      {takesCDRs(s) && (
        <Action
          title={t("Move cursor")}
          subject={s.id}
          needs="POST /sinks/{id}/seek"
          run={({ to }, key) => change("POST", `${child("/sinks", s.id)}/seek`, { key, body: { to } })}
        >
          <p>{t("Unsent CDRs before this position are skipped. CDRs after it are sent, even if they were sent before.")}</p>
          <Input
            name="to"
            title={t("Go on from")}
            help={t("Enter “oldest”, “now”, a date in UTC such as 2026-12-01, or a CDR number.")}
            required
          />
        </Action>
      )}
    </>
  ),
};
