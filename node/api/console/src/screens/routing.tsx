// Where operators compare carriers, and decide about customers who look like fraud.
import { useState } from "preact/hooks";
import { ask, change } from "../lib/api";
import { useGet } from "../lib/data";
import { command, curl } from "../lib/export";
import { child, to, useRoute, withQuery } from "../lib/route";
import { serverText } from "../lib/server-text";
import { clock, count, duration, label, t } from "../lib/text";
import type { Incident, Ping, Quality } from "../lib/types";
import { Failure } from "../ui/feedback";
import { Action, Form } from "../ui/form";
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
        <Badge tone="warn">{serverText(q.trouble)}</Badge>{" "}
        <Action
          title={t("Resume")}
          subject={q.gateway}
          needs="POST /gateways/routing/{id}/resume"
          run={() => change("POST", `${child("/gateways/routing", q.gateway)}/resume`)}
        >
          <p>{t("The suspension ends, and calls are routed to this gateway again.")}</p>
        </Action>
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
    >
      <p>{t("All fraud incidents of this customer are cleared, and no longer restrict its calls.")}</p>
    </Action>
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
            [t("Evidence"), (i) => serverText(i.evidence), "wrap"],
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

export function Pings({ gateway }: { gateway: string }) {
  const [pings, setPings] = useState<{ items: Ping[] }>();
  const run = () => ask<{ items: Ping[] }>("POST", `${child("/gateways/routing", gateway)}/ping`).then(setPings);
  return (
    <Card>
      <Form submit={t("Check the connection")} run={run} />
      {pings && (
        <Table
          rows={pings.items}
          columns={[
            [t("Node"), (p) => p.node],
            [t("Address"), (p) => p.address],
            [t("Status"), (p) => serverText(p.answer)],
            [t("Time"), (p) => `${(1000 * p.took).toFixed(1)} ms`, "number"],
          ]}
        />
      )}
    </Card>
  );
}
