// The form for one price of a rate table, and the table's origin groups.
import { change } from "../lib/api";
import { child } from "../lib/route";
import { dateTime, instant, label, t } from "../lib/text";
import type { OriginGroup, Rate } from "../lib/types";
import { Action, Input, type Values } from "../ui/form";
import { Card } from "../ui/layout";
import { Table } from "../ui/table";

export function SetPrice({ path, title, rate }: { path: string; title: string; rate?: Rate }) {
  async function run({ prefix, from, origins, sections, ...rest }: Values, key: string) {
    const { not_barred } = await change<Rate>("PUT", child(path, prefix), {
      key,
      body: {
        ...rest,
        origins: origins === rate?.origins ? undefined : origins,
        sections: sections || (rate?.sections && ""),
        from: instant(from),
        period: rate?.period,
      },
    });
    if (not_barred)
      throw new Error(
        t("The lock is set, but at feature level 1 it does not bar the calls that have their own price: {0}", not_barred),
      );
  }
  const scheduled = rate?.from && Date.parse(rate.from) > Date.now() ? dateTime(rate.from) : "";
  return (
    <Action title={title} needs="PUT /rate-tables/{id}/rates/{number}" run={run}>
      <Input name="prefix" title={t("Prefix")} value={rate?.prefix} required />
      <Input name="area" title={t("Area")} value={rate?.area} />
      <Input name="price" title={t("Price per minute")} value={rate?.price} required />
      <Input
        name="from"
        title={t("In force from")}
        type="datetime-local"
        value={scheduled}
        help={t("Your local time. An empty or past time means now. To correct past calls, choose Rate calls again afterwards.")}
      />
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
