// How a rate deck was read, as a form in which the user answers the open questions and corrects the interpretation.
import { useState } from "preact/hooks";
import { dateTime, label, money, t } from "../lib/text";
import type { DeckColumn, DeckLayout, DeckRate, DeckReading } from "../lib/types";
import { Form, Input, type Values } from "../ui/form";
import { Table } from "../ui/table";
import { choices, Notation } from "./files";

type Props = { reading?: DeckReading; answers: DeckLayout; onChange: (answers: DeckLayout) => void };

export function Questions({ reading, answers, onChange }: Props) {
  const columns = reading?.columns ?? [];
  const notes = reading?.notes ?? [];
  const titles: Values = {
    prefix: t("Prefix"),
    price: t("Price per minute"),
    name: t("Destination name"),
    increments: t("Increments, such as 60/1"),
    first: t("First increment"),
    next: t("Next increment"),
    minimum: t("Minimum duration"),
    free: t("Free seconds"),
    from: t("Effective date"),
    until: t("End date"),
    time: t("Effective time"),
    change: t("Change status"),
    npa_nxx: t("NPA-NXX (North America)"),
    npa: t("NPA (North American area code)"),
    nxx: t("NXX (North American exchange)"),
    class: t("Rate class"),
    origins: t("Caller prefixes"),
    kind: t("Kind of rate"),
    sections: t("Sections"),
    surcharge: t("Surcharge per minute"),
    interstate: t("Interstate price"),
    intrastate: t("Intrastate price"),
    indeterminate: t("Indeterminate price"),
    rate_prefix: t("Rate prefix (VOS3000)"),
    cycle_price: t("Price per billing cycle"),
    cycle: t("Billing cycle in seconds"),
    rate_type: t("Rate type (VOS3000)"),
    lock: t("Lock type"),
    prompt_price: t("Announced price (VOS3000)"),
    prompt_cycle: t("Announced cycle (VOS3000)"),
  };
  const forClasses = Object.keys(answers.groups ?? {})
    .flatMap((g) => [g, `Non-${g}`])
    .flatMap((g) => [`price:${g}`, `surcharge:${g}`]);
  const titleOf = (field: string, [kind, group] = field.split(":")) =>
    titles[field] ?? (!group ? label(field) : kind === "price" ? t("Price for {0}", group) : t("Surcharge for {0}", group));
  const meanings: [string, string][] = [
    ["ignored", t("Ignore this column")],
    ...[...new Set([...(reading?.fields ?? []), ...forClasses])].map((field): [string, string] => [field, titleOf(field)]),
  ];
  const [assigned, setAssigned] = useState<Values>({});
  const fieldOf = (column: DeckColumn) => assigned[column.number] ?? column.field;
  const assign = (column: DeckColumn, { value }: HTMLSelectElement) => setAssigned({ ...assigned, [column.number]: value });

  function run(values: Values) {
    const { encoding, sheet, separator, dates, decimal, dash, increments, country_code, zone, heading } = values;
    const { origin_prices, origin_sheet, group_sheet } = values;
    const groups = values.groups
      ? Object.fromEntries(
          values.groups
            .split(";")
            .filter((g) => g.trim())
            .map((g) => `${g}=`.split("=", 2).map((part) => part.trim())),
        )
      : undefined;
    const mapped: Values = {};
    const ignored: string[] = [];
    for (const column of columns) {
      const [number, field] = [String(column.number), values[`column-${column.number}`]];
      const answered = [...Object.values(answers.columns ?? {}), ...(answers.ignore_columns ?? [])].includes(number);
      if (!field || (field === column.field && !answered)) continue;
      if (field === "ignored") ignored.push(number);
      else mapped[field] = number;
    }
    const rows = notes.filter((note) => values[`row-${note.row}`]).map((note) => note.row);
    const notation = {
      encoding,
      sheet,
      separator,
      dates,
      decimal,
      dash,
      increments,
      country_code,
      zone,
      origin_prices,
      origin_sheet,
      group_sheet,
      groups,
    } as DeckLayout;
    onChange({ ...notation, heading: Number(heading) || undefined, columns: mapped, ignore_columns: ignored, ignore_rows: rows });
  }

  return (
    <Form submit={t("Read again")} run={run}>
      {columns.length > 0 && (
        <div class="deck" role="region" aria-label={t("First rows of the file")} tabIndex={0}>
          <table>
            <thead>
              <tr>
                {columns.map((column) => (
                  <th class={fieldOf(column) ? "" : "unassigned"} onInput={(e) => assign(column, e.target as HTMLSelectElement)}>
                    <Input
                      name={`column-${column.number}`}
                      title={column.title}
                      value={column.field}
                      options={[["", column.field === "empty" ? t("Empty column") : t("Not understood: choose")], ...meanings]}
                    />
                  </th>
                ))}
              </tr>
            </thead>
            <tbody>
              {reading?.rows?.map((cells) => (
                <tr>
                  {columns.map((column, i) => (
                    <td class={fieldOf(column) === "ignored" ? "ignored" : ""}>{cells[i]}</td>
                  ))}
                </tr>
              ))}
            </tbody>
          </table>
        </div>
      )}
      {notes.some((note) => !note.meaning) && (
        <p class="notice warn">
          {t(
            "The file has notes outside its table of rates. If a note states billing increments, dates or other terms, enter those terms below. Then tick the box to ignore the note.",
          )}
        </p>
      )}
      {notes.map((note) =>
        note.meaning && !answers.ignore_rows?.includes(note.row) ? (
          <p>
            {label(note.meaning)}: {note.text}
          </p>
        ) : (
          <Input
            name={`row-${note.row}`}
            type="checkbox"
            title={t("Ignore the note in row {0}", note.row)}
            value={String(!!note.meaning)}
            help={note.text}
          />
        ),
      )}
      <details open={!reading?.rates || notes.some((note) => !note.meaning)}>
        <summary>{t("Terms and formats")}</summary>
        <div class="fields">
          <Input name="increments" title={t("Default increments")} value={answers.increments} placeholder="60/1" />
          <Input name="country_code" title={t("Country code of all prefixes")} value={answers.country_code} />
          <Input name="zone" title={t("UTC offset of the dates")} value={answers.zone} placeholder="-05:00" />
          <Input name="heading" title={t("Header row")} type="number" min={1} value={answers.heading?.toString()} />
          <Input
            name="dash"
            title={t("How to read a prefix such as 44-49")}
            value={answers.dash}
            options={choices("range", "joined")}
          />
          <Notation of={answers} />
          <Input
            name="groups"
            title={t("Origin groups")}
            value={Object.entries(answers.groups ?? {})
              .map((g) => g.join("="))
              .join("; ")}
            placeholder="EEA=33,43,49; UK=44"
            help={t("The caller prefixes of the groups that the file names but does not define.")}
          />
          <Input
            name="origin_prices"
            title={t("Prices by origin")}
            value={answers.origin_prices}
            options={[
              ["", t("Replace the base price")],
              ["add", t("Add to the base price")],
            ]}
          />
          <Input name="origin_sheet" title={t("Sheet with prices by origin")} value={answers.origin_sheet} />
          <Input name="group_sheet" title={t("Sheet with origin groups")} value={answers.group_sheet} />
        </div>
      </details>
    </Form>
  );
}

/** SampleRates shows the first rows of a deck as they would be imported. */
export function SampleRates({ rates }: { rates: DeckRate[] }) {
  const term = (r: DeckRate, name: string, value: string) => (r.kept?.includes(name) ? t("Unchanged") : value);
  return (
    <Table
      rows={rates}
      columns={[
        [t("Prefix"), (r) => r.prefixes],
        [t("Area"), (r) => r.area],
        [t("Rate class"), (r) => [r.class, r.kind && `(${label(r.kind)})`].join(" ").trim()],
        [t("Price"), (r) => (r.closed ? label("removed") : money(r.price)), "number"],
        [t("Connect fee"), (r) => term(r, "connect_fee", money(r.connect_fee)), "number"],
        [t("Increments"), (r) => [r.sections, r.first ? term(r, "increments", `${r.first}/${r.next}`) : ""].join(" ").trim()],
        [t("Minimum"), (r) => r.minimum, "number"],
        [t("Period"), (r) => r.period],
        [t("From"), (r) => dateTime(r.from)],
        [t("Until"), (r) => dateTime(r.until)],
      ]}
    />
  );
}
