// The form for one price of a rate table, and the table's origin groups.
import { submit } from "../lib/api";
import { child, withQuery } from "../lib/route";
import { label, t } from "../lib/text";
import { plain, readCount } from "../lib/typed";
import type { OriginGroup, PlannedRequest, Rate } from "../lib/types";
import { toast } from "../ui/feedback";
import { Action, Input, type Values } from "../ui/form";
import { Card } from "../ui/layout";
import { Table } from "../ui/table";
import { PricesPreview, RoutesPreview } from "./previews";

type Props = {
  table: string;
  currency?: string;
  /** decks holds the start times of the table's scheduled versions. */
  decks: string[];
  rate?: Rate;
};

const pathOf = (table: string, prefix: string) => child(`${child("/rate-tables", table)}/rates`, prefix);

/** startOf returns the start of a rate for the field "In force from", if that start lies ahead. */
const startOf = (rate?: Rate) => (rate?.from && Date.parse(rate.from) > Date.now() ? rate.from : "");

/** readIncrements accepts one or two numbers of seconds, such as 60/1. */
function readIncrements(text: string) {
  const parts = plain(text).split(/[/+]/);
  if (parts.length > 2) throw new Error(t("Enter one or two numbers of seconds, such as 60/1."));
  return parts.map((part) => readCount(part, 1, 65535)).join("/");
}

/** Keep offers to make a change in the scheduled decks too. A lock belongs to no deck. */
function Keep({ decks, rate }: Props) {
  const later = decks.some((from) => !rate?.from || Date.parse(from) > Date.parse(rate.from));
  return later && rate?.kind !== "locked" ? (
    <Input
      name="keep"
      type="checkbox"
      title={t("Also change the scheduled rate decks")}
      help={t("Otherwise this change ends when the next scheduled rate deck takes effect.")}
    />
  ) : null;
}

export function RemovePrice(props: Props & { rate: Rate }) {
  const { table, rate } = props;
  const request = ({ from, keep }: Values): PlannedRequest => ({
    method: "DELETE",
    path: withQuery(pathOf(table, rate.prefix), { from, period: rate.period, class: rate.class, keep }),
  });
  return (
    <Action
      title={t("Remove")}
      subject={rate.prefix}
      needs="DELETE /rate-tables/{id}/rates/{number}"
      danger
      run={(values, key) => submit(request(values), key)}
    >
      <p>
        {t(
          "Calls to this prefix get the price of a shorter prefix, or have no price. If the prefix is locked by hand, only the lock is lifted.",
        )}
      </p>
      <Input
        name="from"
        title={t("In force from")}
        type="datetime-local"
        value={startOf(rate)}
        help={t("Leave empty to remove the price now.")}
      />
      <Keep {...props} />
      <PricesPreview table={table} plan={(values) => [request(values)]} auto />
      <RoutesPreview plan={(values) => [request(values)]} />
    </Action>
  );
}

export function SetPrice({ title, ...props }: Props & { title: string }) {
  const { table, currency, decks, rate } = props;
  function request({ prefix, area, from, origins, sections, increments, connect_fee, keep, ...rest }: Values): PlannedRequest {
    const [first, next] = increments?.split("/").map(Number) ?? [];
    const body = {
      ...rest,
      area: area ?? (rate?.area && ""),
      first,
      next,
      connect_fee: connect_fee ?? (rate?.connect_fee && "0"),
      origins: origins === rate?.origins ? undefined : origins,
      sections: sections || (rate?.sections && ""),
      from,
      period: rate?.period,
      keep: !!keep || undefined,
    };
    return { method: "PUT", path: pathOf(table, prefix), body };
  }

  async function run(values: Values, key: string) {
    const { not_barred } = await submit<Rate>(request(values), key);
    if (not_barred)
      toast(
        t("The lock is set, but at feature level 1 it does not bar the calls that have their own price: {0}", not_barred),
        true,
      );
  }
  return (
    <Action title={title} needs="PUT /rate-tables/{id}/rates/{number}" run={run}>
      <Input name="prefix" title={t("Prefix")} value={rate?.prefix} required />
      <Input name="area" title={t("Area")} value={rate?.area} />
      <Input name="price" title={t("Price per minute")} type="amount" currency={currency} value={rate?.price} required />
      <div class="fields">
        <Input
          name="increments"
          title={t("Increments")}
          value={rate?.first ? `${rate.first}/${rate.next}` : ""}
          reader={readIncrements}
          help={t(
            "The first and each further billed unit in seconds, such as 60/1. If empty, a new prefix takes the increments of the shorter prefix.",
          )}
        />
        <Input name="connect_fee" title={t("Connect fee")} type="amount" currency={currency} value={rate?.connect_fee} />
      </div>
      <Input
        name="from"
        title={t("In force from")}
        type="datetime-local"
        value={startOf(rate)}
        help={t("An empty or past time means now. To correct past calls, choose Rate calls again afterwards.")}
      />
      <Keep {...props} />
      <details open={!!(rate?.class || rate?.kind || rate?.sections)}>
        <summary>{t("Callers, sections and locks")}</summary>
        <Input
          name="class"
          title={t("Rate class")}
          value={rate?.class}
          help={t(
            "The name of an origin group, or interstate, intrastate, indeterminate, invalid or other. Leave empty for the base price.",
          )}
        />
        <Input
          name="origins"
          title={t("Caller prefixes")}
          value={rate?.origins}
          placeholder="33, 43, 49"
          help={t("Creates or replaces the origin group, for all of its prices in this table.")}
        />
        <Input
          name="kind"
          title={t("Kind of rate")}
          value={rate?.kind ?? "price"}
          options={["price", "surcharge", "locked"].map((kind) => [kind, label(kind)])}
          help={t("A surcharge is added to the base price. A locked rate bars calls.")}
        />
        <Input
          name="sections"
          title={t("Sections")}
          value={rate?.sections}
          placeholder="60=0.05,30=0.02"
          help={t("Time spans at the start of a call that have their own fees, as SECONDS=FEE.")}
        />
      </details>
      <PricesPreview table={table} plan={(values) => [request(values)]} auto={decks.length > 0 || !!rate?.until} />
      <RoutesPreview plan={(values) => [request(values)]} />
    </Action>
  );
}

export function OriginGroups({ groups }: { groups: OriginGroup[] }) {
  return (
    <Card>
      <Table
        rows={groups}
        columns={[
          [t("Name"), (g) => g.name],
          [t("Caller prefixes"), (g) => g.origins],
        ]}
      />
    </Card>
  );
}
