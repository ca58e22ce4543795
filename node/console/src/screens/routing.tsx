// Where operators compare carriers, and decide about customers who look like fraud.
import { change } from "../lib/api";
import { useGet } from "../lib/data";
import { command, curl } from "../lib/export";
import { child, to, useRoute, withQuery } from "../lib/route";
import { clock, count, duration, label, t } from "../lib/text";
import type { Incident, Quality } from "../lib/types";
import { Failure } from "../ui/feedback";
import { Action } from "../ui/form";
import { Badge, Card, Page } from "../ui/layout";
import { Table } from "../ui/table";
import { Ref } from "./entities";

export function Qualities() {
  const { gateway } = useRoute().query;
  const path = withQuery("/routes/quality", { gateway });
  const { data, error } = useGet<{ items: Quality[] }>(path);
  const trouble = (q: Quality) =>
    q.trouble &&
    !q.destination && (
      <>
        <Badge tone="warn">{q.trouble}</Badge>{" "}
        <Action
          title={t("Resume")}
          subject={q.gateway}
          needs="POST /gateways/routing/{id}/resume"
          run={() => change("POST", `${child("/gateways/routing", q.gateway)}/resume`)}
        />
      </>
    );
  return (
    <Page title={t("Route quality")} command={command("route quality", gateway ? [gateway] : [])} curl={curl(path)}>
      <Failure error={error} />
      <Card>
        <Table
          rows={data?.items}
          empty={t("No entries.")}
          columns={[
            [t("Routing gateway"), (q) => <a href={to("/quality", { gateway: q.gateway })}>{q.gateway}</a>],
            [t("Prefix"), (q) => q.destination ?? t("All")],
            [t("Attempts"), (q) => count(q.attempts), "number"],
            ["ASR", (q) => `${q.asr} %`, "number"],
            ["ACD", (q) => duration(q.acd), "number"],
            ["PDD", (q) => `${q.pdd.toFixed(1)} s`, "number"],
            [t("Refused"), (q) => count(q.rejected), "number"],
            [t("Failed"), (q) => count(q.failed), "number"],
            ["", trouble],
          ]}
        />
      </Card>
    </Page>
  );
}

export function Incidents() {
  const { data, error } = useGet<{ items: Incident[] }>("/fraud-incidents");
  const rules = (
    <a class="button" href={to("/fraud-rules")}>
      {t("Rules")}
    </a>
  );
  const lift = (i: Incident) => (
    <Action
      title={t("Lift")}
      subject={i.account}
      needs="DELETE /fraud-incidents/{id}"
      run={() => change("DELETE", child("/fraud-incidents", i.account))}
    />
  );
  return (
    <Page title={t("Fraud")} actions={rules} command={command("fraud list")} curl={curl("/fraud-incidents")}>
      <Failure error={error} />
      <Card>
        <Table
          rows={data?.items}
          empty={t("No entries.")}
          columns={[
            [t("Account"), (i) => <Ref path="/accounts" id={i.account} />],
            [t("Rule"), (i) => `${i.rule}: ${label(i.action)}`],
            [t("Evidence"), (i) => i.evidence, "wrap"],
            [t("Callee"), (i) => <a href={to("/cdrs", { part: i.callee })}>{i.callee}</a>],
            [t("Since"), (i) => clock(i.since)],
            [t("Refused"), (i) => count(i.refused), "number"],
            ["", lift, "number"],
          ]}
        />
      </Card>
    </Page>
  );
}
