// The buttons that add and remove blacklist entries.
import { change, Refusal } from "../lib/api";
import { useList } from "../lib/data";
import { child, to, withQuery } from "../lib/route";
import { may } from "../lib/session";
import { clock, count, t } from "../lib/text";
import type { BlacklistEntry, CDR } from "../lib/types";
import { Task, toast } from "../ui/feedback";
import { Action, Input, type Values } from "../ui/form";
import { Badge, Card } from "../ui/layout";

const blocking = "PUT /blacklist/{number}";

/** block reports the stored entry, which lasts longer than was asked if the number was already blocked. */
async function block({ number, seconds, ...rest }: Values) {
  if (seconds && !Number(seconds)) {
    const message = t("Enter a duration above 0, or leave the field empty for a block without an end.");
    throw new Refusal({ status: 422, code: "invalid", detail: message, errors: [{ location: "seconds", message }] });
  }
  const entry = await change<BlacklistEntry>("PUT", child("/blacklist", number.trim()), {
    body: { ...rest, ...(seconds ? { for: Number(seconds) } : { forever: true }) },
  });
  toast(
    entry.until
      ? t("{0} is blocked until {1}.", entry.number, clock(entry.until))
      : t("{0} is blocked until you unblock it.", entry.number),
  );
}

export const directions = () => ({
  both: t("From and to this number"),
  from: t("From this number"),
  to: t("To this number"),
});

/** networkOf returns the /24 of an IPv4 address, or the /48 of an IPv6 address. */
export function networkOf(address: string) {
  if (!address.includes(":")) return address.replace(/\d+$/, "0/24");
  return `${address.split("::")[0].split(":").slice(0, 3).join(":")}::/48`;
}

/** source is an address or a network. Without it, the user can also enter a number. */
type BlockProps = { title: string; source?: string; memo?: string };

export function BlockDialog({ title, source, memo }: BlockProps) {
  return (
    <Action title={title} primary={!source} needs={blocking} run={block}>
      <Input
        name="number"
        title={t("Number, address or network")}
        value={source}
        placeholder="447700900123, 203.0.113.9, 203.0.113.0/24"
        help={t(
          "A blocked address or network gets no response on any port, even if a customer or carrier uses it. Live calls continue.",
        )}
        required
      />
      <Input
        name="seconds"
        title={t("Duration")}
        unit="s"
        usualUnit="h"
        type="number"
        apiNames="for"
        placeholder={t("Until it is removed")}
      />
      <Input name="memo" title={t("Memo")} value={memo} />
      {!source && (
        <>
          <Input
            name="direction"
            title={t("Calls")}
            help={t("Only for a number.")}
            options={[
              ["", directions().both],
              ["from", directions().from],
              ["to", directions().to],
            ]}
          />
          <Input name="account" title={t("Account")} help={t("Only for a number.")} placeholder={t("All")} suggest="/accounts" />
        </>
      )}
    </Action>
  );
}

const BlockNow = ({ title, ...values }: Values) => (may(blocking) ? <Task title={title} run={() => block(values)} /> : null);

/** BlockAddress needs one click, unless the API warns that the block would cut off an account. */
export const BlockAddress = ({ source, memo }: { source: string; memo: string }) => (
  <BlockNow title={t("Block address")} number={source} memo={memo} />
);

export function Release({ number, list, scope, account = "*" }: Pick<BlacklistEntry, "number" | "list" | "scope" | "account">) {
  async function run() {
    await change("DELETE", withQuery(child("/blacklist", number), { list, scope, account }));
    toast(t("The entry for {0} is removed.", number));
  }
  const title = number.includes("/") ? t("Unblock network") : t("Unblock");
  return may("DELETE /blacklist/{number}") ? <Task title={title} run={run} /> : null;
}

/** useEntriesOf returns the entries that block a number or an address. It returns undefined while they are loading. */
export function useEntriesOf(value: string) {
  const valid = /^[+\d[a-f:][\da-f.:/\]]{2,63}$/i.test(value) && may("GET /blacklist/{number}");
  const { data, error, stale } = useList<BlacklistEntry>(valid && child("/blacklist", value));
  return !valid || error ? [] : stale ? undefined : data?.items;
}

/** Party shows whether a party of a call is blocked. A party without a direction is the source address. */
function Party({ of: r, value, direction }: { of: CDR; value: string; direction?: "from" | "to" }) {
  const entries = useEntriesOf(value);
  const entry = entries?.find(
    (e) =>
      !e.scope && (!e.account || e.account === r.account) && (direction ? [direction, "both"].includes(e.direction!) : e.manual),
  );
  const memo = t("CDR {0}", r.seq);
  const button = direction ? (
    <BlockNow
      title={direction === "from" ? t("Block caller") : t("Block callee")}
      number={value}
      direction={direction}
      memo={memo}
    />
  ) : (
    <BlockAddress source={value} memo={memo} />
  );
  return (
    <div class="heading">
      <span>{value}</span>
      {entry && (
        <>
          <Badge tone="bad">{t("Blocked")}</Badge>
          <a href={to("/blacklist", { q: entry.number })}>{t("Blocked attempts: {0}", count(entry.hits))}</a>
          <Release {...entry} />
        </>
      )}
      {entries && !entry && button}
    </div>
  );
}

/** BlockParties offers to block or unblock the source and the numbers of a CDR. */
export function BlockParties({ of: r }: { of: CDR }) {
  if (!may(blocking)) return null;
  const numberIn = (...texts: (string | undefined)[]) => texts.find((text) => /^\+?\d{3,}$/.test(text ?? ""));
  const [caller, callee] = [numberIn(r.raw_caller, r.caller), numberIn(r.callee, r.raw_callee)];
  return (
    <Card title={t("Blacklist")}>
      {r.source && <Party of={r} value={r.source} />}
      {caller && <Party of={r} value={caller} direction="from" />}
      {callee && <Party of={r} value={callee} direction="to" />}
    </Card>
  );
}
