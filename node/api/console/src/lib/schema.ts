// The API's descriptions of entities, and the conversion between their settings and the text in form fields.
import { Store } from "./store";
import { dateTime, instant, label, t } from "./text";
import { leniently, readAmount, readCount, readList } from "./typed";
import type { EntitySchema, FieldSchema } from "./types";
import { parseQuantity, quantity } from "./units";

export type Entity = EntitySchema;
export type Field = FieldSchema;

/** Item is an object of any entity. */
export type Item = Record<string, unknown>;

export const entities = new Store<Entity[]>([]);

export const titleOf = (entity: Entity) => label(`${entity.name.replace(/ch$/, "che")}s`);
export const idOf = (item: Item) => String(item.id ?? item.number ?? item.name);

/** rolesOf returns the roles of an object, such as "carrier", given the text of each of its settings. */
export const rolesOf = (entity: Entity, texts: Record<string, string>) =>
  (entity.roles ?? []).filter((r) => !r.setting || texts[r.setting]?.startsWith(r.prefix ?? "")).map((r) => r.name);

/** valueOf returns the value at a dotted path, such as "profile.dtmf". */
export const valueOf = (item: Item, field: Field) =>
  field.name.split(".").reduce<unknown>((part, name) => (part as Item | undefined)?.[name], item);

/** toText formats a value for a form field. In a list, "any" stands for the empty prefix, as on the command line. */
export function toText(field: Field, value: unknown): string {
  if (value === undefined || value === null || value === false) return "";
  if (field.type === "object") return JSON.stringify(value);
  if (Array.isArray(value)) return value.map((element) => element || "any").join(", ");
  return field.type === "time" ? dateTime(value as string) : String(value);
}

/** captionOf returns the words for a choice, a default or an example of a setting. */
export function captionOf({ values = [], captions, unit }: Field, value: string): string {
  const i = values.indexOf(value);
  if (i >= 0) return captions ? t(captions[i]) : label(value);
  const measured = unit && parseQuantity(value, unit);
  return measured ? quantity(...measured) : t(value);
}

const maxElements = 5;

/** toDisplay formats a value for reading, with its caption or unit. It shortens a long list. */
export function toDisplay(field: Field, value: unknown): string {
  if (!toText(field, value)) return "";
  if (value === true) return t("Yes");
  if (field.type === "object") return Array.isArray(value) ? String(value.length) : t("Yes");
  if (Array.isArray(value)) {
    const first = value
      .slice(0, maxElements)
      .map((element) => toDisplay(field, element) || t("any"))
      .join(", ");
    return value.length > maxElements ? `${first} ${t("and {0} more", value.length - maxElements)}` : first;
  }
  return field.values ? captionOf(field, String(value)) : quantity(toText(field, value), field.unit);
}

/**
 * fromText is the inverse of toText. A null result restores the default. Validation is left to the API, which also
 * parses durations such as "90s" or "1h".
 */
export function fromText(field: Field, text: string): unknown {
  if (text === "") return null;
  if (field.type === "object") return JSON.parse(text);
  if (field.list)
    return readList(text).map((element) =>
      ["any", t("any")].includes(element) && !field.ref ? "" : fromText({ ...field, list: false }, element),
    );
  if (field.type === "boolean") return true;
  if (field.type === "amount") return leniently(readAmount, text);
  if (field.type === "integer") return /^-?\d+$/.test(leniently(readCount, text)) ? Number(readCount(text)) : text;
  return field.type === "time" ? instant(text) : text;
}

export type Edit = { field: Field; text: string };

/** patchOf makes the merge patch (RFC 7396) that applies edits to an object. */
export function patchOf(item: Item, edits: Edit[]): Item {
  const patch: Item = {};
  for (const { field, text } of edits) {
    const [name, part] = field.name.split(".").reverse();
    const into = part ? ((patch[part] ??= {}) as Item) : patch;
    into[name] = replacing(valueOf(item, field), fromText(field, text));
  }
  return patch;
}

/** replacing sets the members that were removed from an object to null, because a merge patch would keep them. */
function replacing(old: unknown, next: unknown): unknown {
  const isObject = (value: unknown): value is Item => value?.constructor === Object;
  if (!isObject(old) || !isObject(next)) return next ?? null;
  return Object.fromEntries(Object.keys({ ...old, ...next }).map((name) => [name, replacing(old[name], next[name])]));
}
