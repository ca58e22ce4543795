// "Where would this call go?": the state machine's own decision, step by step.
import { useState } from "preact/hooks";
import { ask } from "../lib/api";
import { useLoad } from "../lib/data";
import { command, curl } from "../lib/export";
import { go, to, useRoute } from "../lib/route";
import { serverText, translateReason } from "../lib/server-text";
import { may } from "../lib/session";
import { codecs, duration, label, money, protocolName, t } from "../lib/text";
import type { Call, Candidate, CDR, Simulation } from "../lib/types";
import { Failure } from "../ui/feedback";
import { FieldError } from "../ui/field-errors";
import { Form, Input, type Values } from "../ui/form";
import { Card, type Content, Page } from "../ui/layout";
import { Outdated } from "../ui/preview";
import { Table } from "../ui/table";
import { rateText } from "./cdrs";
import { Ref } from "./entities";
import { Remedy } from "./remedy";

type Simulated = Omit<Simulation, "following">;

/** SimulateLink asks what would become of the same call now. A DID's forwarding is simulated through the call to the DID. */
export function SimulateLink({ call }: { call: Call | CDR }) {
  const device = call.mapping_gateway ?? "";
  const phone = device.startsWith("phone:") && device.slice("phone:".length);
  const from = phone
    ? { phone }
    : call.source
      ? { mapping_gateway: device, source: call.source }
      : { start: "api", account: call.account, mapping_gateway: device };
  const link = to("/simulator", { callee: call.raw_callee ?? call.callee, caller: call.raw_caller, ...from });
  return (
    may("POST /routes/simulate") &&
    !device.startsWith("did:") && (
      <a class="button" href={link}>
        {t("Simulate")}
      </a>
    )
  );
}

const causes = (): Record<string, string> => ({
  dial: t("The voice menu dials a number"),
  transfer: t("The API transfers the call"),
  "caller-transfer": t("The caller transfers the call"),
  "callee-transfer": t("The called phone transfers the call"),
  redirect: t("The carrier redirects the call"),
  replace: t("The caller replaces the call"),
});

function causeOf(cause: string) {
  const others: Record<string, string> = {
    callback: t("The switch calls back"),
    "user-busy": t("If the phone is busy"),
    "no-answer": t("If the phone does not answer"),
    unavailable: t("The phone is not registered"),
    "do-not-disturb": t("The phone is set to do not disturb"),
  };
  return causes()[cause] ?? others[cause] ?? t("The call is passed on");
}

export function Simulator() {
  const { query } = useRoute();
  const {
    callee = "",
    caller,
    account,
    phone,
    source,
    codec,
    start,
    routing_gateway,
    credential,
    then,
    then_callee,
    card,
  } = query;
  const mapping_gateway = phone ? `phone:${phone}` : query.mapping_gateway;
  const more = { start, routing_gateway, credential, then, then_callee, card };
  const flags = { caller, account, mapping_gateway, codec, ...more };
  const body = { callee, source, ...flags };
  const key = JSON.stringify(body);
  const complete = Boolean(callee && (account || mapping_gateway || source));
  const [edited, setEdited] = useState<string>(); // the key of the call whose form has been changed
  const loaded = useLoad(complete && key, () => ask<Simulation>("POST", "/routes/simulate", { body }));
  const outdated = complete && edited === key;
  const { data, error } = outdated || loaded.stale ? ({} as typeof loaded) : loaded;

  function run(values: Values) {
    if (!values.account && !values.mapping_gateway && !values.phone && !values.source)
      throw new FieldError("account", t("Choose who is calling."));
    setEdited(undefined);
    go(to("/simulator", values));
  }

  return (
    <Page
      title={t("Where would this call go?")}
      command={command("route simulate", [callee], { ...flags, from: source })}
      curl={curl("/routes/simulate", "POST", body)}
    >
      <Form key={key} query submit={t("Simulate")} run={run} onInput={() => setEdited(key)}>
        <div class="fields compact">
          <Input name="callee" title={t("Callee")} value={callee} required />
          <Input name="caller" title={t("Caller")} value={caller} />
          <Input name="account" title={t("Account")} value={account} suggest="/accounts" />
          <Input
            name="mapping_gateway"
            title={t("or mapping gateway")}
            value={query.mapping_gateway}
            suggest="/gateways/mapping"
          />
          <Input name="phone" title={t("or phone")} value={phone} suggest="/phones" />
          <Input name="source" title={t("or source address")} value={source} />
        </div>
        <details open={!!codec || Object.values(more).some(Boolean)}>
          <summary>{t("Menus, cards, transfers and other kinds of call")}</summary>
          <div class="fields">
            <Input
              name="then"
              title={t("What happens next")}
              value={then}
              options={[["", t("Nothing")], ...Object.entries(causes())]}
            />
            <Input name="then_callee" title={t("Number that is called next")} value={then_callee} />
            <Input
              name="card"
              title={t("Calling card")}
              value={card}
              help={t("The ID of the card whose PIN the caller enters. The callee must be an access number.")}
            />
            <Input
              name="start"
              title={t("How the call starts")}
              value={start}
              options={[
                ["", t("A device dials it")],
                ["api", t("The API places it")],
                ["external", t("Another switch has carried it")],
              ]}
            />
            <Input name="routing_gateway" title={t("Test call through")} value={routing_gateway} suggest="/gateways/routing" />
            <Input
              name="credential"
              title={t("Browser credential")}
              value={credential}
              help={t("The ID of a short-lived credential of the phone.")}
            />
            <Input name="codec" title={t("Caller's codec")} value={codec} />
          </div>
        </details>
      </Form>
      <Failure error={error} />
      <Outdated of={{ outdated }} />
      {!complete && (
        <p class="empty">{t("Enter a number to call, and choose who is calling. No call is placed and nothing is charged.")}</p>
      )}
      {data && <Decision of={data} dialled={callee} callsBack={data.following?.[0].cause === "callback"} />}
      {data?.following?.map((next, i) => (
        <>
          <h2>{t("Call {0}, after call {1}: {2}", i + 2, next.from + 1, causeOf(next.cause))}</h2>
          <Decision of={next} />
        </>
      ))}
    </Page>
  );
}

/** targetOf names what a route leads to. */
function targetOf({ target, name }: Candidate): string {
  const names: Partial<Record<Candidate["target"], string>> = {
    trunk: t("the customer's trunk {0}", name),
    websocket: t("the voice agent {0}", name),
    phone: t("the phone {0}", name),
    forward: name === "voicemail" ? t("voicemail") : t("the forwarding target {0}", name),
    did: t("the DID {0}", name),
    delivery: t("the phone or menu {0}", name),
    menu: t("the voice menu {0}", name),
    cards: t("the calling card service at {0}", name),
    echo: t("the echo test at {0}", name),
    voicemail: t("the voicemail of the phone {0}", name),
    replace: t("the other party of the replaced call"),
    external: t("another switch"),
  };
  return names[target] ?? name ?? "";
}

const isGateway = (c: Candidate) => ["carrier", "trunk", "websocket"].includes(c.target);

function verdictOf(s: Simulated, callsBack?: boolean): [tone: string, text: string] {
  const [first] = s.candidates;
  if (callsBack) return ["plain", t("The switch would reject the call, and treat it as a request for a callback.")];
  if (s.code !== "ok") return ["bad", t("The call would be rejected: {0}.", [s.sip_status, label(s.code)].join(" ").trim())];
  if (!first) return ["good", t("Our remaining funds with this carrier cover {0} of talk time.", duration(s.affords))];
  if (first.target === "external") return ["good", t("The call would be charged to {0}.", s.account)];
  if (s.dead_end) return ["bad", t("The call would go to {0}, but would be rejected there.", targetOf(first))];
  return ["good", t("The call would go to {0}.", targetOf(first))];
}

/** stepsOf lists the checks in the order in which the state machine makes them, with the refusals of each. */
function stepsOf(s: Simulated, dialled?: string): { title: string; refusals: string[]; passed?: Content; facts?: Content }[] {
  const unless = (rule: string, passed: Content) =>
    s.exempt?.includes(rule) ? t("Does not apply to this kind of call.") : passed;
  const device = s.mapping_gateway;
  const account = <Ref path="/accounts" id={s.account} />;
  return [
    {
      title: t("Who calls"),
      refusals: ["unknown-source", "unknown-account", "locked", "expired", "wrong-address", "replaced"],
      facts: s.account && (
        <>
          {device && !device.startsWith("did:") && `${device.startsWith("phone:") ? t("Phone") : t("Mapping gateway")} `}
          <Ref path="/gateways/mapping" id={device} />
          {device && " · "}
          {t("Account")} {account}
          {s.did && ` · ${t("The customer of DID {0} pays.", s.did)}`}
          {s.protocol && ` · ${protocolName(s.protocol)}`}
        </>
      ),
    },
    {
      title: t("Numbers"),
      refusals: ["bad-number", "unallocated", "caller-forbidden", "callee-forbidden", "invalid-caller", "do-not-originate"],
      passed: `${dialled ?? s.callee} → ${s.routing_number ?? s.callee}`,
      facts: s.lookups?.join(" · "),
    },
    {
      title: t("Blacklist"),
      refusals: ["caller-blocked", "callee-blocked"],
      passed: unless("blacklist", t("Neither number is blocked.")),
    },
    {
      title: t("Limits"),
      refusals: ["account-limit", "gateway-limit", "caller-limit", "cps-limit"],
      passed: unless("limits", t("No call limit has been reached.")),
    },
    {
      title: t("Rate"),
      refusals: ["no-rate"],
      passed: !s.rate ? (
        t("The call is free of charge.")
      ) : (
        <>
          <Ref path="/rate-tables" id={s.rate.table} /> · {s.rate.area && `${s.rate.area} · `}
          {rateText(s.rate, s.currency)}
        </>
      ),
    },
    { title: t("Fraud"), refusals: ["fraud-suspected"], passed: unless("fraud rules", t("No rule rejects the call.")) },
    { title: t("Routes"), refusals: ["looping", "no-route", "callee-offline", "callee-busy"], facts: <Routes of={s} /> },
    {
      title: t("Money"),
      refusals: ["no-money", "daily-spend"],
      facts: unless(
        "funds",
        <>
          {account} · {t("{0} available, enough for {1} of talk time", money(s.available, s.currency), duration(s.affords))}
        </>,
      ),
    },
  ];
}

function Decision({ of: s, dialled, callsBack }: { of: Simulated; dialled?: string; callsBack?: boolean }) {
  const steps = stepsOf(s, dialled);
  const ok = s.code === "ok";
  const first = ok ? s.candidates[0] : undefined;
  const stop = ok ? steps.length : steps.findIndex((step) => step.refusals.includes(s.code));
  const [tone, verdict] = verdictOf(s, callsBack);
  const headline = (
    <p class={`notice ${tone}`}>
      <strong>{verdict}</strong> {!callsBack && serverText(s.detail)} {!s.kinds && s.rate && rateText(s.rate, s.currency)}
    </p>
  );
  if (callsBack || stop < 0 || !s.kinds) return headline; // the checks of a call say nothing about these cases
  return (
    <>
      {headline}
      {first?.trouble && (
        <p class="notice warn">{t("The call may fail at {0}: {1}", first.gateway, serverText(first.trouble))}</p>
      )}
      {first?.target === "carrier" && !Number(first.cost) && (
        <p class="notice warn">
          {t("The cost at {0} is zero. Check that its rate table has a price for this number.", first.gateway)}
        </p>
      )}
      <Remedy reason={s.code} of={s} skipped={s.skipped} />
      <Card>
        <ol class="steps">
          {steps.map((step, i) => (
            <li class={i < stop ? "good" : i === stop ? "bad" : "plain"}>
              <strong>{step.title}</strong>
              <div>
                {i < stop && step.passed}
                {i === stop && <p>{serverText(s.detail)}</p>}
                {i <= stop ? step.facts : <small>{t("Not reached")}</small>}
              </div>
            </li>
          ))}
        </ol>
      </Card>
    </>
  );
}

function Routes({ of: s }: { of: Simulated }) {
  const place = (c: Candidate) => `${s.candidates.indexOf(c) + 1}.`;
  const gateways = s.candidates.filter(isGateway);
  return (
    <>
      {s.candidates
        .filter((c) => !isGateway(c))
        .map((c) => (
          <p>
            {place(c)} {t("To {0}", targetOf(c))} {!!c.follows && <small>{t("See call {0} below.", c.follows + 1)}</small>}
          </p>
        ))}
      {gateways.length > 0 && (
        <Table
          rows={gateways}
          link={(c) => to("/gateways/routing", { open: c.gateway })}
          columns={[
            [t("Routing gateway"), (c) => `${place(c)} ${c.gateway}`],
            [t("Protocol"), (c) => protocolName(c.protocol)],
            [t("Prefix"), (c) => c.prefix || t("All")],
            [t("Sent as"), (c) => c.callee],
            [t("Codec"), (c) => c.caller_codec && (c.codec ? codecs(c) : t("No common codec"))],
            [t("Priority"), (c) => (c.backup ? t("Backup carrier") : c.priority), "number"],
            [t("Price per minute"), (c) => (c.cost_unknown ? t("Unknown") : money(c.cost)), "number"],
            [t("Rate class"), (c) => c.cost_class],
            [t("Profit"), (c) => c.profit && money(c.profit), "number"],
            ["ASR", (c) => c.quality.attempts > 0 && `${c.quality.asr} %`, "number"],
            [t("State"), (c) => serverText(c.trouble)],
            [t("Available time"), (c) => c.affords !== undefined && duration(c.affords), "number"],
            [t("Live calls"), (c) => c.live, "number"],
          ]}
        />
      )}
      {s.skipped.map((k) => (
        <p>
          <Ref path="/gateways/routing" id={k.gateway} />{" "}
          <small>{t("skipped: {0}", serverText(translateReason(k.reason)))}</small>
        </p>
      ))}
    </>
  );
}
