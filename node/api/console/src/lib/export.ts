// Exports from the console: command lines and CSV files.
import { type ComponentChildren, render } from "preact";
import { byteOrderMark, save, urlOf } from "./api";
import { getPages } from "./data";
import type { Query } from "./route";
import { count, t } from "./text";

const quote = (word: string) => (/^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`);

/** command formats a command line. Flags that are undefined are left out. */
export function command(verb: string, args: string[] = [], flags: Query = {}): string {
  const given = Object.entries(flags).filter(([, value]) => value !== undefined);
  return [
    "tandem",
    verb,
    ...args.map(quote),
    ...given.map(([name, value]) => `--${name.replaceAll("_", "-")}=${quote(String(value))}`),
  ].join(" ");
}

/** curl formats a request as a curl command. The command never contains the user's credentials. */
export function curl(path: string, method = "GET", body?: unknown): string {
  const type = method === "PATCH" ? "application/merge-patch+json" : "application/json";
  const content = body ? ` -X ${method} -H 'Content-Type: ${type}' -d ${quote(JSON.stringify(body))}` : "";
  return `curl -H "Authorization: Bearer $TANDEM_TOKEN"${content} ${quote(urlOf(path))}`;
}

/** cell formats a value for CSV. It neutralises formulas and control characters by the rules of node/office/tabular. */
function cell(value: unknown = ""): string {
  const raw = typeof value === "object" ? JSON.stringify(value) : String(value);
  const disarm = (text: string) => (/^[\s"]*[=+\-@]/.test(text) && !/^[+-][\d.]*$/.test(text) ? `'${text}` : text);
  const text = raw.replace(/[\p{Cc}\u2028-\u202e\u2066-\u2069]/gu, "\ufffd");
  return `"${text.split(";").map(disarm).join(";").replaceAll('"', '""')}"`;
}

const maxExport = 200_000;

async function readAll<T>(path: string, query: Query): Promise<T[]> {
  const { items, next } = await getPages<T>(path, query, maxExport);
  if (next) throw new Error(t("The list has more than {0} rows. Narrow the search and export it in parts.", count(maxExport)));
  return items;
}

export const line = (row: unknown[]) => `${row.map((value) => cell(value)).join(",")}\r\n`;

const saveRows = (rows: unknown[][], name: string) =>
  save(new Blob([byteOrderMark, ...rows.map(line)], { type: "text/csv" }), name);

/** exportList saves a whole list with all its fields as a CSV file. It fails rather than save part of the list. */
export async function exportList(path: string, query: Query, name: string) {
  const items = await readAll<Record<string, unknown>>(path, query);
  const fields = [...new Set(items.flatMap(Object.keys))];
  saveRows([fields, ...items.map((item) => fields.map((field) => item[field]))], name);
}

type Exported<T> = [title: string, cell: (row: T) => ComponentChildren, style?: string, field?: string];

/**
 * exportTable saves the columns of a table as a CSV file, for the given rows or for all pages of a list. A column
 * with a field gets the exact value of that field, and any other column gets the text of its cells.
 */
export async function exportTable<T>(columns: Exported<T>[], from: T[] | { path: string; query: Query }, noun: string) {
  const items = Array.isArray(from) ? from : await readAll<T>(from.path, from.query);
  const scratch = document.createElement("div");
  const member = (item: unknown, name: string) => (item as Record<string, unknown> | undefined)?.[name];
  function valueOf(item: T, [, content, , field]: Exported<T>) {
    const value = field ? field.split(".").reduce(member, item) : (render(content(item), scratch), scratch.textContent);
    return Array.isArray(value) ? value.map((v) => (typeof v === "object" ? JSON.stringify(v) : v || "any")).join(" ") : value;
  }
  // On the screen, the currency is part of each amount.
  const priced = items.some((item) => member(item, "currency")) && !columns.some((column) => column[3] === "currency");
  const all: Exported<T>[] = priced ? [...columns, [t("Currency"), () => "", undefined, "currency"]] : columns;
  saveRows([all.map(([title]) => title), ...items.map((item) => all.map((column) => valueOf(item, column)))], `${noun}s.csv`);
  render(null, scratch);
}
