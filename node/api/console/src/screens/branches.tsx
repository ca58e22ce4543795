// Other branches of the cluster that are running, and the duties that a copy or a replaced cluster leaves out.
import { change, transferTimeout } from "../lib/api";
import { get, pace, useGet, useLoad } from "../lib/data";
import { to } from "../lib/route";
import { may } from "../lib/session";
import { count, dateTime, money, t } from "../lib/text";
import type { Bookings, Branches as State, OtherBranch } from "../lib/types";
import { Failure } from "../ui/feedback";
import { Action, Input, type Values } from "../ui/form";
import { Card } from "../ui/layout";
import { Loading, Table } from "../ui/table";

/** allPages joins the pages of a branch's bookings. */
async function allPages(page: (after?: string) => Promise<Bookings>): Promise<Bookings> {
  const all = await page();
  while (all.next) {
    const { calls, payments, live, next } = await page(all.next);
    all.calls.push(...calls);
    all.payments.push(...payments);
    Object.assign(all, { live, next });
  }
  return all;
}

const inState = (rows: { state: string }[], state: string) => rows.filter((row) => row.state === state).length;

/** Missing shows what a merge would book, with a box for each payment that the user can confirm. */
function Missing({ branch }: { branch: string }) {
  const path = `/branches/${branch}/bookings`;
  const { data, error } = useLoad(path, () => allPages((after) => get(path, { after }, transferTimeout)), pace.once);
  if (error) return <Failure error={error} />;
  if (!data) return <Loading />;
  return (
    <>
      <p>
        {t(
          "{0} calls will be charged, {1} cannot be booked, and {2} are still in progress. The charges cannot be undone.",
          count(inState(data.calls, "missing")),
          count(inState(data.calls, "blocked")),
          count(data.live),
        )}
      </p>
      {data.payments
        .filter((p) => p.state === "missing")
        .map((p) => (
          <Input
            type="checkbox"
            name={String(p.number)}
            title={t("Book {0} for {1}", money(p.amount, p.currency), p.account)}
            help={[dateTime(p.at), p.reference, p.memo].filter(Boolean).join(" · ")}
          />
        ))}
    </>
  );
}

/** merge books the calls of a branch and the confirmed payments. It fails if anything is left. */
async function merge(branch: string, values: Values) {
  const payments = Object.keys(values)
    .filter((name) => values[name])
    .map(Number);
  const done = await allPages((after) =>
    change("POST", `/branches/${branch}/merge`, { body: { after, payments }, timeout: transferTimeout }),
  );
  const confirmed = done.payments.filter((p) => payments.includes(p.number));
  const left = done.live + inState(done.calls, "blocked") + inState(confirmed, "blocked");
  if (left) throw new Error(t("{0} calls or payments have not been booked. Keep that branch's nodes.", count(left)));
}

const relationText = (o: OtherBranch) =>
  ({
    rival: t("Neither cluster has replaced the other"),
    successor: t("It has replaced this cluster"),
    predecessor: t("This cluster has replaced it"),
    copy: t("One of the clusters is a copy"),
  })[o.relation];

/** Branches appears while a node of another branch runs, or while the cluster leaves a duty out. */
export function Branches() {
  const { data } = useGet<State>(may("GET /branches") && "/branches");
  if (!data || !(data.off.length || data.others.length)) return null;
  const resume = data.off.length > 0 && (
    <Action
      title={t("Turn on all duties")}
      danger
      needs="POST /branches/resume"
      run={(_, key) => change("POST", "/branches/resume", { key, body: { successor: data.successor } })}
    >
      <p>{t("This cluster will act as the original. If another branch runs too, both can spend the same money.")}</p>
    </Action>
  );
  return (
    <Card title={t("Branches")} actions={resume}>
      {data.off.length > 0 && <p>{t("These duties are off: {0}", data.off.join(", "))}</p>}
      <Table
        rows={data.others}
        empty={t("No node of another branch is running.")}
        columns={[
          [t("Node"), (o) => <b>{o.node}</b>],
          [t("Address"), (o) => o.address],
          [t("Branch"), (o) => o.branch],
          [t("State"), relationText],
          [
            "",
            ({ branch, relation }) =>
              branch &&
              relation !== "successor" && (
                <Action
                  title={t("Merge")}
                  subject={branch}
                  danger
                  needs="POST /branches/{id}/merge"
                  run={(v) => merge(branch, v)}
                >
                  <Missing branch={branch} />
                </Action>
              ),
          ],
        ]}
      />
      <small>
        <a href={to("/help", { topic: "restore" })}>{t("What to do when two branches run")}</a>
      </small>
    </Card>
  );
}
