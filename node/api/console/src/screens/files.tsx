// What the screens that take and make carriers' files have in common.
import { label, t } from "../lib/text";
import type { DeckLayout } from "../lib/types";
import { Input } from "../ui/form";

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

/** Notation has the fields for what a file may leave open. */
export function Notation({ of = {} }: { of?: DeckLayout }) {
  return (
    <>
      <Input name="sheet" title={t("Sheet")} value={of.sheet} />
      <Input
        name="separator"
        title={t("Separator")}
        value={of.separator}
        options={choices("comma", "semicolon", "tab", "pipe")}
      />
      <Input name="dates" title={t("Dates")} value={of.dates} options={choices("day-month-year", "month-day-year")} />
      <Input name="decimal" title={t("Decimal")} value={of.decimal} options={choices("point", "comma")} />
    </>
  );
}
