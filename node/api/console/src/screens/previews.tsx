// What a change would do to routes, prices and fraud rules. The node makes the change on a copy of its state, and compares.
import { ask, transferTimeout } from "../lib/api";
import { child, to } from "../lib/route";
import type { Entity } from "../lib/schema";
import { serverText } from "../lib/server-text";
import { may } from "../lib/session";
import { clock, count, dateTime, duration, label, money, t } from "../lib/text";
import type { DryRun, PlannedRequest, Rate, RatePreview, RoutePreview } from "../lib/types";
import { Incomplete } from "../ui/feedback";
import type { Values } from "../ui/form";
import { Preview } from "../ui/preview";
import { Table } from "../ui/table";

/** Plan returns the requests that a form would send with the given values. */
type Plan = (values: Values) => PlannedRequest[] | Promise<PlannedRequest[]>;

const previewAt =
  <T,>(path: string, plan: Plan) =>
  async (values: Values, signal: AbortSignal) =>
    ask<T>("POST", path, { body: { requests: await plan(values) }, timeout: transferTimeout, signal });

type RoutesProps = {
  plan: Plan;
  /** when is "open" in a dialog, and "submit" if a change that moves calls must be submitted twice. Otherwise a button starts it. */
  when?: "open" | "submit";
};

const movesTitle = () => t("Show which calls would move");

export function RoutesPreview({ plan, when }: RoutesProps) {
  if (!may("POST /routes/preview")) return null;
  function immediate(values: Values) {
    if (Date.parse(values.from) > Date.now())
      throw new Error(t("Calls can be compared only for a change that takes effect now."));
    return plan(values);
  }
  return (
    <Preview
      title={movesTitle()}
      load={previewAt<RoutePreview>("/routes/preview", immediate)}
      view={(p) => <Moves of={p} />}
      auto={when === "open"}
      guard={when === "submit" ? (p) => p.moved > 0 : undefined}
    />
  );
}

/** DeckRoutesPreview belongs into the form that imports a file. The function addressOf returns the path and query of the import. */
export function DeckRoutesPreview({ file, addressOf }: { file: File; addressOf: (values: Values) => string }) {
  if (!may("POST /rate-tables/{id}/imports/routes")) return null;
  const load = (values: Values, signal: AbortSignal) =>
    ask<RoutePreview>("POST", addressOf(values).replace("?", "/routes?"), { body: file, signal });
  return <Preview title={movesTitle()} load={load} view={(p) => <Moves of={p} />} />;
}

function Moves({ of: p }: { of: RoutePreview }) {
  const route = (name?: string) =>
    !name ? <b>{t("Rejected")}</b> : p.down?.includes(name) ? <b>{t("{0} (down now)", name)}</b> : name;
  const down = p.down?.filter((name) => p.moves.some((m) => m.from === name || m.to === name)) ?? [];
  return (
    <>
      {p.partial && <Incomplete />}
      <p class={`notice ${p.moved ? "warn" : "plain"}`}>
        {!p.calls
          ? t("No call has gone to a carrier in the last day, so there is no traffic to compare.")
          : p.moved
            ? t("{0} of {1} calls since {2} would take another route.", count(p.moved), count(p.replayed), clock(p.since))
            : t("None of the {0} calls since {1} would take another route.", count(p.replayed), clock(p.since))}{" "}
        {p.replayed < p.calls && t("These calls are a sample of {0} calls.", count(p.calls))}
      </p>
      {down.length > 0 && (
        <p class="notice warn">
          {t("Down now: {0}. Until a gateway is back, it gets only the calls that have no other route.", down.join(", "))}
        </p>
      )}
      {p.moved > 0 && (
        <Table
          rows={p.moves}
          columns={[
            [t("First route today"), (m) => route(m.from), "wrap"],
            [t("After the change"), (m) => route(m.to), "wrap"],
            [t("Calls"), (m) => count(m.calls), "number"],
            [t("Talk time"), (m) => duration(m.talk), "number"],
            [t("Example"), (m) => m.callee],
          ]}
        />
      )}
    </>
  );
}

function FraudFindings({ of: run }: { of: DryRun }) {
  return (
    <>
      {run.partial && <Incomplete />}
      <p>{t("The rule applies to {0} of {1} calls.", count(run.watched), count(run.cdrs))}</p>
      <Table
        rows={run.findings}
        empty={t("The rule would not have stopped any additional calls.")}
        columns={[
          [
            t("Account"),
            (f) => (may("GET /accounts") ? <a href={to("/accounts", { open: f.account })}>{f.account}</a> : f.account),
          ],
          [t("Since"), (f) => clock(f.at)],
          [t("Evidence"), (f) => serverText(f.evidence), "wrap"],
          [t("Refused"), (f) => count(f.refused), "number"],
          [t("Amount"), (f) => money(f.fees), "number"],
        ]}
      />
    </>
  );
}

/** FraudPreview tests a rule as the form has it. A form without edits has no request, and tests the saved rule. */
function FraudPreview({ path, plan }: { path?: string; plan: Plan }) {
  async function load(values: Values, signal: AbortSignal) {
    const [request] = await plan(values);
    if (request) return previewAt<DryRun>(`${request.path}/preview`, plan)(values, signal);
    return ask<DryRun>("GET", `${path}/dry-run`, { timeout: transferTimeout, signal });
  }
  if (!may("GET /fraud-rules/{id}/dry-run")) return null;
  return <Preview title={t("Test on calls of the last day")} load={load} view={(run) => <FraudFindings of={run} />} />;
}

/** A change of these entities is meant to move calls. The other entities can move calls with some of their settings. */
const routing = ["routing gateway", "gateway group", "time rule"];
const alsoRouting = ["mapping gateway", "account", "phone"];

type EntityProps = { entity: Entity; id?: string; plan: Plan; edited?: boolean };

/** SettingsPreview belongs into the form that creates an object, or that edits the object with the given ID. */
export function SettingsPreview({ entity, id, plan, edited }: EntityProps) {
  if (entity.name === "fraud rule") return <FraudPreview path={id && child(entity.path, id)} plan={plan} />;
  if (routing.includes(entity.name)) return !id || edited ? <RoutesPreview plan={plan} when="submit" /> : null;
  return alsoRouting.includes(entity.name) && edited ? <RoutesPreview plan={plan} /> : null;
}

/** ActionPreview belongs into a dialog that changes or deletes objects of an entity. */
export function ActionPreview({ entity, plan }: EntityProps) {
  return [...routing, "mapping gateway"].includes(entity.name) ? <RoutesPreview plan={plan} when="open" /> : null;
}

export function PricesPreview({ table, plan, auto }: { table: string; plan: Plan; auto?: boolean }) {
  if (!may("POST /rate-tables/{id}/preview")) return null;
  const load = previewAt<RatePreview>(`${child("/rate-tables", table)}/preview`, plan);
  return <Preview title={t("Show what would change")} load={load} view={(p) => <PriceChanges of={p} />} auto={auto} />;
}

/** rateLine describes a rate with its terms, and with those of its dates that lie ahead. */
function rateLine(r: Rate) {
  const date = (time: string) => dateTime(time).replace(/:00$/, "");
  return [
    r.kind === "locked" ? label(r.kind) : `${r.kind ? `${label(r.kind)} ` : ""}${money(r.price)}`,
    r.kind !== "locked" && r.first > 0 && `${r.first}/${r.next}`,
    r.connect_fee && `${t("Connect fee")} ${money(r.connect_fee)}`,
    r.sections,
    r.class,
    r.period,
    r.from && Date.parse(r.from) > Date.now() && `${t("From")} ${date(r.from)}`,
    r.until && `${t("Until")} ${date(r.until)}`,
  ]
    .filter(Boolean)
    .join(" · ");
}

function PriceChanges({ of: p }: { of: RatePreview }) {
  const lines = (rates: Rate[] = []) => rates.map((r) => <div>{rateLine(r)}</div>);
  function ending({ prefix, new: rates = [] }: RatePreview["differences"][number]) {
    if (rates.some((r) => !r.until)) return null;
    const shorter = p.fallbacks?.find((f) => f.prefix === prefix);
    const text = shorter ? t("Price of prefix {0}: {1}", shorter.to, money(shorter.price)) : t("No price");
    return <b>{rates.length ? t("Afterwards: {0}", text) : text}</b>;
  }
  return (
    <>
      <Table
        rows={p.differences}
        empty={t("No price would change.")}
        columns={[
          [t("Prefix"), (d) => d.prefix],
          [t("Before"), (d) => <div>{d.old ? lines(d.old) : t("No price of its own")}</div>, "wrap"],
          [t("After"), (d) => <div>{[lines(d.new), ending(d)]}</div>, "wrap"],
        ]}
      />
      {p.changed > p.differences.length && <small>{t("and {0} more", count(p.changed - p.differences.length))}</small>}
    </>
  );
}
