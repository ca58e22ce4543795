// Pricing past calls again: the preview, and the runs with their progress.
import { useState } from "preact/hooks";
import { ask, change, transferTimeout } from "../lib/api";
import { pace, useLoad, usePages } from "../lib/data";
import { to } from "../lib/route";
import { serverText } from "../lib/server-text";
import { may } from "../lib/session";
import { aligned, count, dateTime, duration, label, money, t } from "../lib/text";
import type { RatingPreview, RatingQuery, RatingRun, RatingTotal } from "../lib/types";
import { zone } from "../lib/zone";
import { Failure, toast } from "../ui/feedback";
import { FieldError } from "../ui/field-errors";
import { Action, Form, Input, type Values } from "../ui/form";
import { Badge, Card, Dialog, Page } from "../ui/layout";
import { Outdated, usePreview } from "../ui/preview";
import { Loading, Table } from "../ui/table";

const periods = ["today", "yesterday", "this-week", "last-week", "this-month", "last-month"];

const preview = (body: RatingQuery) => ask<RatingPreview>("POST", "/rating-runs/preview", { body, timeout: transferTimeout });

const totalsText = (totals: RatingTotal[] = []) =>
  totals
    .map((s) => t("Your revenue changes by {0}, and your cost by {1}.", money(s.revenue, s.currency), money(s.cost, s.currency)))
    .join(" ");

export function RatingRuns() {
  return (
    <Page title={t("Rate calls again")} command="tandem rate rerate list">
      {may("POST /rating-runs") && <Correction />}
      <Runs />
    </Page>
  );
}

/** Correction selects the calls. A change of the selection removes its preview, so that only what is shown can be booked. */
function Correction() {
  const trial = usePreview<RatingPreview>();
  const { shown } = trial;
  async function run({ period, ...values }: Values) {
    if (values.to && !values.from) throw new FieldError("from", t("Enter the start of the period too."));
    // A customer's period must agree with its invoices, so the server takes the zone of the account.
    const named = { period: values.from ? undefined : period, zone: values.account ? undefined : zone.value };
    await trial.show(() => preview({ ...values, ...named }));
  }
  return (
    <>
      <Card>
        <p>
          {t(
            "Correct the prices in the rate table first, by hand or with a deck. Then select the calls that had the wrong prices.",
          )}{" "}
          <a href={to("/help", { topic: "rating-again" })}>{t("How calls are rated again")}</a>
        </p>
        <Form query submit={t("Preview")} run={run} onInput={trial.outdate}>
          <div class="fields">
            <Input name="account" title={t("Account")} suggest="/accounts" help={t("A customer, reseller or carrier")} />
            <Input name="table" title={t("Rate table")} suggest="/rate-tables" help={t("Leave empty for the account's table.")} />
            <Input name="prefix" title={t("Prefix")} placeholder="4420" />
            <Input name="period" title={t("Period")} value="last-week" options={periods.map((p) => [p, label(p)])} />
            <Input name="from" title={t("From")} type="datetime-local" help={t("Replaces the period.")} />
            <Input name="to" title={t("Until")} type="datetime-local" />

            <Input
              name="prices"
              title={t("Take the prices from")}
              suggest="/rate-tables"
              help={t("Another rate table, if the right prices for that period differ from today's.")}
            />
          </div>
        </Form>
      </Card>
      <Outdated of={trial} />
      {shown && (
        <Card title={`${dateTime(shown.from)} – ${dateTime(shown.to)}`}>
          <Booking of={shown} onStarted={trial.clear} />
        </Card>
      )}
    </>
  );
}

/** Booking shows a preview, and starts its run. */
function Booking({ of, onStarted }: { of: RatingPreview; onStarted: () => void }) {
  async function start({ memo, confirm_increase }: Values, key: string) {
    const body = { plan: of.plan, memo, confirm_increase: !!confirm_increase };
    toast(t("Rating run {0} has started.", (await change<RatingRun>("POST", "/rating-runs", { key, body })).id));
    onStarted();
  }
  return (
    <>
      <Table
        rows={of.rows ?? []}
        empty={t("No selected call has another price.")}
        columns={[
          [t("Account"), (r) => <b>{r.account}</b>],
          [t("Role"), (r) => label(r.role)],
          [t("Destination"), (r) => r.destination],
          [t("Calls"), (r) => count(r.calls), "number"],
          [t("Before"), (r) => aligned(r.before), "number"],
          [t("After"), (r) => aligned(r.after), "number"],
          [t("Difference"), (r) => aligned(r.difference, r.currency), "number"],
          [t("Tax"), (r) => aligned(r.tax), "number"],
          [t("Package time"), (r) => r.package_time > 0 && duration(r.package_time), "number"],
        ]}
      />
      {of.calls > 0 && <p>{`${t("{0} calls will change.", count(of.calls))} ${totalsText(of.totals)}`}</p>}
      {of.accounts
        ?.filter((a) => a.unable_to_call)
        .map((a) => (
          <p class="notice warn">
            {t("{0} will be unable to call, with arrears of {1}.", a.account, money(a.arrears, a.currency))}
          </p>
        ))}
      {of.left_alone?.map((left) => (
        <details>
          <summary>{`${t("{0} calls are left alone.", count(left.calls))} ${t(left.text)}`}</summary>
          <p>CDR {left.cdrs.join(", ")}</p>
        </details>
      ))}
      {of.plan && (
        <Form danger submit={t("Book these changes")} run={start}>
          <Input name="memo" title={t("Memo")} />
          {of.increases > 0 && (
            <Input
              name="confirm_increase"
              type="checkbox"
              required
              title={t("Make {0} calls dearer without the notice that the rate table promises", count(of.increases))}
            />
          )}
        </Form>
      )}
    </>
  );
}

function Reversal({ run, onClose }: { run: number; onClose: () => void }) {
  const { data, error } = useLoad(`reverse ${run}`, () => preview({ reverses: run }), pace.once);
  return (
    <Dialog title={t("Reverse rating run {0}", run)} onClose={onClose}>
      {error ? <Failure error={error} /> : data ? <Booking of={data} onStarted={onClose} /> : <Loading />}
    </Dialog>
  );
}

function Runs() {
  const list = usePages<RatingRun>("/rating-runs", {}, 100, pace.live);
  const [reversing, setReversing] = useState<number>();
  const steer = (r: RatingRun, action: string, title: string, text: string) => (
    <Action
      title={title}
      subject={String(r.id)}
      needs="POST /rating-runs/{id}/stop"
      run={(_, key) => change("POST", `/rating-runs/${r.id}/${action}`, { key })}
    >
      <p>{text}</p>
    </Action>
  );
  const actions = (r: RatingRun) => [
    r.status === "running" && steer(r, "stop", t("Stop"), t("The calls that the run has booked stay corrected.")),
    r.status === "stopped" && !r.reversed_by && steer(r, "resume", t("Resume"), t("The run books the rest of its preview.")),
    " ",
    r.status !== "running" && r.booked > 0 && !r.reverses && may("POST /rating-runs") && (
      <button onClick={() => setReversing(r.id)}>{t("Reverse")}</button>
    ),
  ];
  const notes = (r: RatingRun) =>
    [r.reverses && t("Reverses run {0}.", r.reverses), r.reversed_by && t("Reversed by run {0}.", r.reversed_by), r.memo]
      .concat(totalsText(r.totals), r.problem && serverText(r.problem))
      .filter(Boolean)
      .join(" · ");
  const badges = {
    running: <Badge tone="plain">{t("Running")}</Badge>,
    stopped: <Badge tone="warn">{t("Halted")}</Badge>,
    done: <Badge tone="good">{t("Done")}</Badge>,
  };
  return (
    <Card title={t("Rating runs")}>
      <Table
        list={list}
        empty={t("No calls have been rated again.")}
        columns={[
          [t("Run"), (r) => <b>{r.id}</b>],
          [t("Status"), (r) => badges[r.status]],
          [t("Calls"), (r) => `${count(r.booked)} / ${count(r.calls)}`, "number"],
          [t("Selection"), (r) => [r.table, r.account, r.prefix].filter(Boolean).join(" · ")],
          [t("Period"), (r) => `${dateTime(r.from)} – ${dateTime(r.to)}`, "wrap"],
          [t("Result"), notes, "wrap"],
          ["", actions],
        ]}
      />
      {reversing && <Reversal run={reversing} onClose={() => setReversing(undefined)} />}
    </Card>
  );
}
