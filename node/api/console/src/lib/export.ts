// What leaves the console as text: commands and CSV files.
import { save, urlOf } from "./api";
import { getPages } from "./data";
import type { Query } from "./route";
import { count, t } from "./text";

const quote = (word: string) => (/^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`);

/** command writes a command line. Flags that are undefined are left out. */
export function command(verb: string, args: string[] = [], flags: Query = {}): string {
  const given = Object.entries(flags).filter(([, value]) => value !== undefined);
  return ["tandem", verb, ...args.map(quote), ...given.map(([name, value]) => `--${name}=${quote(String(value))}`)].join(" ");
}

/** curl writes a request for the shell. It never contains the user's credentials. */
export function curl(path: string, method = "GET", body?: unknown): string {
  const type = method === "PATCH" ? "application/merge-patch+json" : "application/json";
  const content = body ? ` -X ${method} -H 'Content-Type: ${type}' -d ${quote(JSON.stringify(body))}` : "";
  return `curl -H "Authorization: Bearer $TANDEM_TOKEN"${content} ${quote(urlOf(path))}`;
}

/** cell writes a value for CSV. Callers choose their own numbers, so what a spreadsheet would run as a formula is disarmed. */
function cell(value: unknown = ""): string {
  const text = typeof value === "object" ? JSON.stringify(value) : String(value);
  const isFormula = /^\s*[=+\-@]/.test(text) && Number.isNaN(Number(text));
  return `"${isFormula ? "'" : ""}${text.replaceAll('"', '""')}"`;
}

const maxExport = 50_000;

/** exportList saves all of a list as a CSV file, or nothing. */
export async function exportList(path: string, query: Query, name: string) {
  const { items, next } = await getPages<Record<string, unknown>>(path, query, maxExport);
  if (next) throw new Error(t("More than {0} rows: narrow the search, or use the command line.", count(maxExport)));
  const fields = [...new Set(items.flatMap(Object.keys))];
  const rows = [fields, ...items.map((item) => fields.map((field) => item[field]))];
  save(
    new Blob(
      rows.map((row) => `${row.map((value) => cell(value)).join(",")}\r\n`),
      { type: "text/csv" },
    ),
    name,
  );
}
