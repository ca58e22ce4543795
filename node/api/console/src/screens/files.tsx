// What the screens that take and make carriers' files have in common.
import { label, t } from "../lib/text";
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

/** Notation has the fields for what a file may leave open. */
export function Notation() {
  const choice = (...values: string[]) =>
    ["", ...values].map((value): [string, string] => [value, value ? label(value) : t("Auto")]);
  return (
    <>
      <Input name="sheet" title={t("Sheet")} />
      <Input name="dates" title={t("Dates")} options={choice("day-month-year", "month-day-year")} />
      <Input name="decimal" title={t("Decimal")} options={choice("point", "comma")} />
    </>
  );
}
