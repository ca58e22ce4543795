// What the screens that take and make carriers' files have in common.
import { type Query, withQuery } from "../lib/route";
import { label, t } from "../lib/text";
import type { DeckLayout } from "../lib/types";
import { Input, type Values } from "../ui/form";

export const formats: [string, string][] = [
  ["xlsx", "XLSX"],
  ["csv", "CSV"],
];

export function FileDrop({ file, hint, onChange }: { file?: File; hint: string; onChange: (file?: File) => void }) {
  return (
    <label class="drop">
      {file?.name ?? hint}
      <input type="file" onChange={(e) => onChange(e.currentTarget.files?.[0])} />
    </label>
  );
}

/** choices returns the options of a field that the node can also detect by itself. */
export const choices = (...values: string[]) =>
  ["", ...values].map((value): [string, string] => [value, value ? label(value) : t("Auto")]);

/** Container has the fields that say how to find the cells of a file. */
function Container({ of = {} }: { of?: DeckLayout }) {
  return (
    <>
      <Input
        name="encoding"
        title={t("Encoding")}
        value={of.encoding}
        placeholder="utf-8"
        help={t("For a CSV file that is not UTF-8, such as windows-1252, windows-1251 or gbk.")}
      />
      <Input name="sheet" title={t("Sheet")} value={of.sheet} />
      <Input
        name="separator"
        title={t("Separator")}
        value={of.separator}
        options={choices("comma", "semicolon", "tab", "pipe")}
      />
    </>
  );
}

const Decimal = ({ value }: { value?: string }) => (
  <Input name="decimal" title={t("Decimal")} value={value} options={choices("point", "comma")} />
);

/** Notation has the fields for what a carrier's file may leave open. */
export function Notation({ of = {} }: { of?: DeckLayout }) {
  return (
    <>
      <Container of={of} />
      <Input name="dates" title={t("Dates")} value={of.dates} options={choices("day-month-year", "month-day-year")} />
      <Decimal value={of.decimal} />
    </>
  );
}

/** FileLayout has the fields for what a file of numbers or objects may leave open. */
export function FileLayout({ amounts }: { amounts?: boolean }) {
  return (
    <details>
      <summary>{t("Format of the file")}</summary>
      <div class="fields">
        <Container />
        {amounts && <Decimal />}
        <Input name="column" title={t("Fields of columns")} placeholder="number=2; value=LRN" />
        <Input name="ignore_column" title={t("Columns to skip")} placeholder="3; Comment" />
      </div>
    </details>
  );
}

/** withLayout returns the address of an import with the values of a form that has a FileLayout. */
export function withLayout(path: string, { column, ignore_column, ...rest }: Values) {
  const url = new URL(withQuery(path, rest as Query), location.href);
  for (const [name, list] of Object.entries({ column, ignore_column })) {
    for (const item of String(list ?? "").split(";")) if (item.trim()) url.searchParams.append(name, item.trim());
  }
  return path + url.search;
}

/** Skipped lists the parts of a file that an import has not read. */
export const Skipped = ({ parts }: { parts?: string[] }) =>
  parts?.length ? <p class="notice warn">{t("Not imported: {0}", parts.join("; "))}</p> : null;
