// The list of any entity. The server searches, filters, sorts and totals it, so it works at any size.
import { useEffect, useRef, useState } from "preact/hooks";
import { change, newKey, refresh, Refusal } from "../lib/api";
import { usePages } from "../lib/data";
import { exportTable } from "../lib/export";
import { child, go, here, useRoute } from "../lib/route";
import { captionOf, type Entity, type Field, idOf, type Item } from "../lib/schema";
import { hasCustomers } from "../lib/session";
import { count, localTimes, t } from "../lib/text";
import { leniently, readCount, readDecimal, readTime } from "../lib/typed";
import { readQuantity, unitsFrom } from "../lib/units";
import { Task } from "../ui/feedback";
import { FieldError } from "../ui/field-errors";
import { Action, Input, type Values } from "../ui/form";
import { Card, type Content, Filter } from "../ui/layout";
import { type Column, Table } from "../ui/table";
import { ActionPreview } from "./later";

/** View is a ready-made filter. Its conditions and its order use the syntax of the API. */
export type View = { name: string; title: string; where: string; sort?: string };

/** Bulk is a change of settings that can be applied to all selected objects. The fields ask for its values. */
export type Bulk = { title: string; effect: string; patch: (values: Values, item: Item) => Item; fields?: Content };

export type ListOptions = {
  /** where restricts the list to a part of the entity, such as "type=carrier". */
  where?: string;
  views?: View[];
  bulk?: Bulk[];
  /** totals shows the sums of the amounts in one currency. */
  totals?: (sums: Record<string, string>, currency: string) => Content;
};

type Props<T> = ListOptions & { entity: Entity; columns: Column<T>[]; empty: Content; readOnly?: (item: T) => boolean };

const typingPause = 200;

/** useSettled returns a text once the user has stopped typing it. */
export function useSettled(text = "") {
  const [settled, setSettled] = useState(text);
  useEffect(() => {
    const timer = setTimeout(() => setSettled(text), typingPause);
    return () => clearTimeout(timer);
  }, [text]);
  return settled;
}

export function EntityList<T extends Item>({ entity, columns, empty, views = [], ...options }: Props<T>) {
  const route = useRoute().query;
  const view = views.find((v) => v.name === route.view);
  const q = useSettled(route.q).trim();
  const query = { q, where: [options.where, view?.where, route.where].filter(Boolean).join(), sort: route.sort ?? view?.sort };
  const list = usePages<T>(entity.path, { ...query, totals: true });
  const [ids, setIds] = useState<string[]>([]);
  // Actions apply only to rows that the user can see.
  const selected = list.data?.items.filter((item) => ids.includes(idOf(item))) ?? [];
  const totals = list.data?.totals;
  const save = () => exportTable(columns, selected.length ? selected : { path: entity.path, query }, entity.name);
  const noMatch = (
    <>
      {t("Nothing matches these filters.")}
      <a class="button" href={here({ q: "", view: "", where: "" })}>
        {t("Clear filters")}
      </a>
    </>
  );
  return (
    <>
      <div class="row">
        <Filter />
        {views.length > 0 && (
          <div class="segments">
            {[{ name: "", title: t("All") }, ...views].map(({ name, title }) => (
              <a href={here({ view: name, sort: "" })} aria-current={name === (view?.name ?? "")}>
                {title}
              </a>
            ))}
          </div>
        )}
        {hasCustomers() && <Conditions entity={entity} columns={columns} />}
        <Task title={selected.length ? t("Export selected rows") : t("Export list")} run={save} />
      </div>
      <Card>
        {!!totals?.count && (
          <div class="row totals">
            <span>{t("{0} in total", count(totals.count))}</span>
            {Object.entries(totals.sums ?? {}).map(([currency, sums]) => options.totals?.(sums, currency))}
          </div>
        )}
        <Table<T>
          list={list}
          columns={columns}
          sort={query.sort ?? entity.key}
          selection={{ idOf, ids, onChange: setIds }}
          link={(item) => here({ open: idOf(item) })}
          empty={q || view || route.where ? noMatch : empty}
        />
      </Card>
      {selected.length > 0 && !selected.some((item) => options.readOnly?.(item)) && (
        <BulkActions entity={entity} items={selected} bulk={options.bulk} onDone={() => setIds([])} />
      )}
    </>
  );
}

/** operandOf reads the value of a filter as a list shows it. A column that is not a setting is read by the form of its value. */
function operandOf(text: string, setting: Field | undefined, isKey: boolean): string {
  const choice = setting?.values?.find((v) =>
    [v, captionOf(setting, v)].some((name) => name.toLowerCase() === text.toLowerCase()),
  );
  if (choice || isKey || setting?.type === "string") return choice ?? text;
  if ([t("Yes"), t("No")].includes(text)) return String(text === t("Yes"));
  if (setting?.unit && unitsFrom(setting.unit).length) return leniently((text) => readQuantity(text, setting.unit!), text);
  const number = text.replace(/\s+[A-Z]{3}$/, "");
  const read = [readTime, readCount, readDecimal].map((reader) => leniently(reader, number)).find((value) => value !== number);
  return read ?? (setting || /\d/.test(number) ? number : text.toLowerCase());
}

/** Conditions shows the user's own filters, each with a button that removes it, and offers to add another. */
function Conditions<T>({ entity, columns }: Pick<Props<T>, "entity" | "columns">) {
  const conditions = useRoute().query.where?.split(",") ?? [];
  const titles = new Map(columns.flatMap(([title, , , field]) => (field ? [[field, title] as const] : [])));
  for (const f of entity.fields) if (!f.secret && !f.bulky && !titles.has(f.name)) titles.set(f.name, t(f.label));
  const operators: [string, string][] = [
    ["=", t("is")],
    ["!=", t("is not")],
    ["<", t("is less than")],
    [">", t("is greater than")],
  ];
  function add({ field, operator, value = "" }: Values) {
    const operand = operandOf(
      value,
      entity.fields.find((f) => f.name === field),
      field === entity.key,
    );
    if (operand.includes(",")) throw new FieldError("value", t("A filter takes one value, without commas."));
    go(here({ where: [...conditions, field + operator + operand].join() }));
  }
  return (
    <>
      {conditions.map((condition) => (
        <a
          class="button"
          title={t("Remove this filter")}
          href={here({ where: conditions.filter((c) => c !== condition).join() })}
        >
          {localTimes(condition).replace(
            /^([\w.]+)([!<>=]+)/,
            (_, field, operator) => `${titles.get(field) ?? field} ${operator} `,
          )}{" "}
          ✕
        </a>
      ))}
      <Action title={t("Add filter")} needs={`GET ${entity.path}`} run={add}>
        <Input name="field" title={t("Field")} options={[...titles]} />
        <Input name="operator" title={t("Comparison")} options={operators} />
        <Input name="value" title={t("Value")} help={t("Examples: 100.50, USD, true")} />
      </Action>
    </>
  );
}

type BulkProps = { entity: Entity; items: Item[]; bulk?: Bulk[]; onDone: () => void };

function BulkActions({ entity, items, bulk = [], onDone }: BulkProps) {
  const ids = items.map(idOf);
  const subject = t("{0} selected", count(ids.length));
  const names = <p>{ids.slice(0, 20).join(", ") + (ids.length > 20 ? ", …" : "")}</p>;

  const plan = (method: "PATCH" | "DELETE", bodyOf?: (item: Item) => Item) =>
    items.map((item) => ({ method, path: child(entity.path, idOf(item)), body: bodyOf?.(item) }));

  // Each request keeps its own idempotency key until it is rejected, so confirming again after a failure repeats nothing.
  const keys = useRef(new Map<string, string>()).current;
  async function apply(requests: ReturnType<typeof plan>, formKey: string) {
    const failures = [];
    const errors: Error[] = [];
    for (const [i, { method, path, body }] of requests.entries()) {
      const name = JSON.stringify([formKey, path, body]);
      keys.set(name, keys.get(name) ?? newKey());
      try {
        await change(method, path, { key: keys.get(name), body, quiet: true });
      } catch (error) {
        if (error instanceof Refusal && error.decided) keys.delete(name);
        failures.push(`${ids[i]}: ${(error as Error).message}`);
        errors.push(error as Error);
      }
    }
    refresh();
    // If all requests have the same error, the form can show it at its field.
    if (errors.filter(({ message }) => message === errors[0].message).length === ids.length) throw errors[0];
    if (failures.length)
      throw new Error(t("{0} of {1} failed. {2}", failures.length, ids.length, failures.slice(0, 5).join("; ")));
    onDone();
  }

  return (
    <div class="card bulk">
      <b>{subject}</b>
      {bulk.map(({ title, effect, patch, fields }) => (
        <Action
          title={title}
          subject={subject}
          needs={`PATCH ${entity.path}/{id}`}
          run={(values, key) =>
            apply(
              plan("PATCH", (item) => patch(values, item)),
              key,
            )
          }
        >
          <p>{effect}</p>
          {names}
          {fields}
          <ActionPreview entity={entity} plan={(values) => plan("PATCH", (item) => patch(values, item))} />
        </Action>
      ))}
      <Action
        title={t("Delete")}
        subject={subject}
        needs={`DELETE ${entity.path}/{id}`}
        danger
        run={(_, key) => apply(plan("DELETE"), key)}
      >
        <p>{t("The settings are deleted, and live calls continue. An object that is still in use cannot be deleted.")}</p>
        {names}
        <ActionPreview entity={entity} plan={() => plan("DELETE")} />
      </Action>
      <button class="quiet" onClick={onDone}>
        {t("Clear selection")}
      </button>
    </div>
  );
}
