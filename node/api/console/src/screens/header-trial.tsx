// Tries the header rules and pass lists on a pasted SIP message or on a past call.
import { ask } from "../lib/api";
import { to, useRoute } from "../lib/route";
import { serverText } from "../lib/server-text";
import { may } from "../lib/session";
import { storedText, t } from "../lib/text";
import type { CDR, Trial } from "../lib/types";
import { Form, Input } from "../ui/form";
import { Card, Page } from "../ui/layout";
import { Outdated, usePreview } from "../ui/preview";

/** TrialLink opens the trial for the INVITE of a past call. */
export function TrialLink({ call }: { call: CDR }) {
  return (
    may("POST /routes/try") &&
    Boolean(call.mapping_gateway) && (
      <a class="button" href={to("/header-trial", { call: String(call.seq) })}>
        {t("Try header rules")}
      </a>
    )
  );
}

export function HeaderTrial() {
  const { call } = useRoute().query;
  const preview = usePreview<Trial>();
  const trial = preview.shown;
  const outcomes: Record<string, string> = {
    skipped: t("Skipped: the rule is for other messages, or its condition is not met"),
    "no-match": t("No value matches"),
    applied: t("The rule was applied"),
    failed: t("Failed: the result would be invalid or too large"),
    exempt: t("Not applied to an emergency call"),
  };
  const run = async (values: Record<string, unknown>) => {
    const body = {
      ...Object.fromEntries(Object.entries(values).filter(([, value]) => value)),
      from_routing_gateway: Boolean(values.from_routing_gateway),
    };
    await preview.show(() => ask<Trial>("POST", "/routes/try", { body }));
  };
  return (
    <Page title={t("Try header rules")}>
      <Form key={call} query submit={t("Try the message")} run={run} onInput={preview.outdate}>
        <Input name="message" type="textarea" title={t("SIP message")} />
        <Input name="call" title={t("or CDR number of a past call")} value={call} />
        <Input name="mapping_gateway" title={t("Mapping gateway")} suggest="/gateways/mapping" />
        <Input name="routing_gateway" title={t("Routing gateway")} suggest="/gateways/routing" />
        <Input name="from_routing_gateway" type="checkbox" title={t("The routing gateway sends the message")} />
      </Form>
      <Outdated of={preview} />
      {trial && (
        <Card title={t("What the other side receives")}>
          {trial.notes?.map((note) => (
            <p class="notice">{serverText(note)}</p>
          ))}
          <ol>
            {trial.steps.map((step) => (
              <li>
                <strong>{step.rule}</strong> · {outcomes[step.outcome]}
              </li>
            ))}
          </ol>
          {trial.stored && <p>{`${t("Stored values")}: ${storedText(trial.stored)}`}</p>}
          {trial.rejected ? <p class="notice bad">{serverText(trial.rejected)}</p> : <pre class="message">{trial.message}</pre>}
        </Card>
      )}
    </Page>
  );
}
