import { change } from "../lib/api";
import { useList } from "../lib/data";
import { command, curl } from "../lib/export";
import { child, to, useRoute } from "../lib/route";
import { serverText } from "../lib/server-text";
import { contains, label, t } from "../lib/text";
import type { Parameter } from "../lib/types";
import { quantity } from "../lib/units";
import { Failure } from "../ui/feedback";
import { Action, Input, type InputProps } from "../ui/form";
import { Badge, Card, Facts, Filter, Page } from "../ui/layout";
import { Loading, Table } from "../ui/table";
import { RoutesPreview } from "./previews";
import { choicesOf } from "./settings-controls";

export function Parameters() {
  const { q = "" } = useRoute().query;
  const { data, error } = useList<Parameter>("/params");
  const matching =
    data?.items.filter((p) => contains(q, p.name, p.aliases, t(p.label), t(p.about), p.changed ? t("Changed") : "")) ?? [];
  return (
    <Page title={t("Parameters")} command={command("param list")} curl={curl("/params")}>
      <Filter />
      <Failure error={error} />
      {!data && !error && <Loading />}
      {[...Map.groupBy(matching, (p) => p.group)].map(([group, rows]) => (
        <Card title={label(group)} key={group}>
          <Table
            rows={rows.toSorted((a, b) => Number(b.level === "basic") - Number(a.level === "basic"))}
            columns={[
              [
                t("Name"),
                (p) => (
                  <>
                    <b>{t(p.label)}</b> <code>{p.name}</code>
                    <br />
                    <small>{t(p.about)}</small>
                  </>
                ),
                "wrap",
              ],
              [t("Value"), (p) => <b>{valueText(p, p.value)}</b>, "number"],
              [t("Origin"), (p) => <Origin of={p} />, "number"],
              ["", (p) => <Edit parameter={p} />, "number"],
            ]}
          />
        </Card>
      ))}
    </Page>
  );
}

function Origin({ of }: { of: Parameter }) {
  return of.changed ? (
    <a href={to("/audit", { id: of.name })}>
      <Badge tone="warn">{t("Changed")}</Badge>
    </a>
  ) : (
    <small>{t("Default")}</small>
  );
}

function controlOf(p: Parameter): Partial<InputProps> {
  if (p.choices) return { options: p.choices.map((choice) => [choice, label(choice)]) };
  if (p.kind === "order") return { choices: choicesOf("route-order"), multiple: true };
  return p.kind === "zone" ? { choices: choicesOf("time-zone") } : {};
}

const rangeOf = ({ range, unit }: Parameter) =>
  range
    .split(/, or (?=None$)/)
    .map((part) => {
      const [, min, max] = /^a whole number from (\d+) to (\d+)/.exec(part) ?? [];
      return min ? `${quantity(min, unit)} – ${quantity(max, unit)}` : part === "None" ? t(part) : serverText(part);
    })
    .join(", ");

/** valueText shows a choice as its form does, and other words as they must be typed. */
function valueText(p: Parameter, value = "") {
  if (!value || value === "None" || p.choices) return label(value);
  return p.unit || /^[\d.]+$/.test(value) ? quantity(value, p.unit) : <code>{value}</code>;
}

function Edit({ parameter: p }: { parameter: Parameter }) {
  return (
    <Action
      title={t("Edit")}
      subject={p.name}
      needs="PUT /params/{id}"
      run={({ value = "", confirm }, key) =>
        change("PUT", child("/params", p.name), {
          key,
          body: { value: value === t("None") ? "None" : value, confirm: !!confirm },
        })
      }
    >
      <Input
        name="value"
        title={t("Value")}
        value={p.value}
        unit={p.unit}
        help={t(p.about)}
        detail={p.example && t("Example: {0}", p.example)}
        {...controlOf(p)}
      />
      {p.group === "history" && <Input name="confirm" title={t("Confirm that this may remove stored data")} type="checkbox" />}
      <Facts
        of={[
          [t("Range"), !p.choices && rangeOf(p)],
          [t("Default"), valueText(p, p.default)],
          ["VOS3000", valueText(p, p.vos3000_default)],
        ]}
      />
      {p.group === "routing" && (
        <RoutesPreview
          when={p.kind === "order" ? "submit" : undefined}
          plan={({ value = "" }) => [{ method: "PUT", path: child("/params", p.name), body: { value } }]}
        />
      )}
    </Action>
  );
}
