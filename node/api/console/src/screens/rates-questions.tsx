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
    code: t("Prefix"),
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
  };
  const meanings: [string, string][] = [
    ["ignored", t("Ignore this column")],
    ...(reading?.fields ?? []).map((field): [string, string] => [field, titles[field] ?? label(field)]),
  ];
  const [assigned, setAssigned] = useState<Values>({});
  const fieldOf = (column: DeckColumn) => assigned[column.number] ?? column.field;
  const assign = (column: DeckColumn, { value }: HTMLSelectElement) => setAssigned({ ...assigned, [column.number]: value });

  function run(values: Values) {
    const { sheet, separator, dates, decimal, codes, increments, country_code, zone, heading } = values;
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
    const notation = { sheet, separator, dates, decimal, codes, increments, country_code, zone } as DeckLayout;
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
            name="codes"
            title={t("How to read a prefix such as 44-49")}
            value={answers.codes}
            options={choices("range", "joined")}
          />
          <Notation of={answers} />
        </div>
      </details>
    </Form>
  );
}

/** SampleRates shows the first rows of a deck as they would be imported. */
export function SampleRates({ rates }: { rates: DeckRate[] }) {
  return (
    <Table
      rows={rates}
      columns={[
        [t("Prefix"), (r) => r.prefixes],
        [t("Area"), (r) => r.area],
        [t("Price"), (r) => (r.closed ? label("removed") : money(r.price)), "number"],
        [t("Connect fee"), (r) => money(r.connect_fee), "number"],
        [t("Increments"), (r) => `${r.first}/${r.next}`],
        [t("Minimum"), (r) => r.minimum, "number"],
        [t("Period"), (r) => r.period],
        [t("From"), (r) => dateTime(r.from)],
        [t("Until"), (r) => dateTime(r.until)],
      ]}
    />
  );
}
