// The control for each kind of setting, with its example and the default that is in force.
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { captionOf, entities, type Field, fromText, type Item, toText } from "../lib/schema";
import { notOwnAccount } from "../lib/session";
import { label, language, t } from "../lib/text";
import type { Parameter } from "../lib/types";
import { parseQuantity, quantity } from "../lib/units";
import { Input, type InputProps, Notes } from "../ui/form";
import type { Content } from "../ui/layout";
import type { Choice } from "../ui/picker";
import { MenuEditor } from "./later";
import { DialPlanTester, isDialPlan } from "./numbers";

export type SettingProps = {
  field: Field;
  value: unknown;
  disabled?: boolean;
  /** parameter supplies the default of the setting. */
  parameter?: Parameter;
  /** inherited is the value that the setting takes from another object, and the name of that object. */
  inherited?: [value: string, from: string];
};

/** defaultOf returns the value that applies while a setting is empty, and where that value comes from. */
function defaultOf({ field, parameter, inherited }: SettingProps): [value: string, source: string] | undefined {
  if (inherited) return [inherited[0], t("from {0}", inherited[1])];
  if (!field.default) return undefined;
  const builtIn = captionOf(field, field.default);
  if (!field.inherit) return [builtIn, t("built in")];
  if (field.inherit !== field.inherit.toUpperCase()) return [builtIn, ""];
  const source = t("parameter {0}", field.inherit);
  if (!parameter) return [t("set by the operator"), source];
  if (!parameter.changed) return [builtIn, source];
  // Some parameters mean the opposite of their setting, so a changed flag inverts the built-in default.
  if (parameter.kind === "flag") return [captionOf(field, field.default === "on" ? "off" : "on"), source];
  return [quantity(parameter.value.split(/[ ;]/)[0], parameter.unit), source];
}

export function Setting(props: SettingProps) {
  const { field, value, disabled } = props;
  const [standard, source] = defaultOf(props) ?? [];
  const title = t(field.label) + (field.unit === "percent" ? ` (${t(field.unit!)})` : "");
  const help = t(field.help);
  const defaultText = standard && t("Default: {0}", source ? `${standard} (${source})` : standard);
  const shared = { name: field.name, title, help, disabled, value: toText(field, value) };
  if (field.format === "menu-steps") return <MenuEditor {...shared} field={field} items={(value ?? []) as Item[]} />;
  if (field.members) return <Members {...shared} field={field} items={[value ?? []].flat() as Item[]} detail={defaultText} />;
  if (field.format === "causes") return <Causes {...shared} />;
  if (field.format === "image") return <Image {...shared} />;
  return (
    <Input
      {...shared}
      detail={[
        field.example && !field.format && t("Example: {0}", field.unit ? captionOf(field, field.example) : field.example),
        defaultText,
      ]
        .filter(Boolean)
        .join(" · ")}
      placeholder={standard}
      required={field.required}
      {...controlOf(field, shared.value, standard)}
    />
  );
}

/** foreign matches the amounts that are not in the currency of their object, such as a DID's cost at its supplier. */
const foreign = /_cost$|^reseller_|^commission$/;

function controlOf(field: Field, value: string, standard?: string): Partial<InputProps> {
  if (field.format === "pem") return { type: "textarea", required: field.required && !field.secret };
  if (field.secret) return { type: "password", autocomplete: "new-password", required: false };
  if (field.ref) {
    const target = entities.value.find((e) => e.name === field.ref);
    const role = target?.roles?.find((r) => r.name === field.ref_role);
    // The server compares whole values, so it can only filter by a role that a choice or a flag selects.
    const exact = role && target!.fields.some((f) => f.name === role.setting && f.type !== "string");
    const conditions = [exact && `${role.setting}=${role.prefix}`, field.name === "account" && notOwnAccount()];
    return { suggest: target?.path, multiple: field.list, where: conditions.filter(Boolean).join() || undefined };
  }
  if (field.format) return { choices: choicesOf(field.format), multiple: ["codecs", "route-order"].includes(field.format) };
  if (field.values && field.list) return { choices: field.values.map((v) => [v]), multiple: true };
  if (field.values) return { options: optionsOf(field, value, standard) };
  if (field.list || field.type === "object") return { type: "textarea" };
  if (field.type === "boolean") return { type: "checkbox" };
  const usualUnit = (parseQuantity(field.default, field.unit) ?? parseQuantity(field.example, field.unit))?.[1];
  if (field.type === "duration") return { unit: field.unit, usualUnit };
  if (field.type === "integer") return { type: "number", min: field.min, max: field.max, unit: field.unit, usualUnit };
  if (field.type === "amount") return { type: "amount", unit: field.unit, currency: foreign.test(field.name) ? "" : undefined };
  return field.type === "time" ? { type: "datetime-local" } : { unit: field.unit === "percent" ? field.unit : undefined };
}

/** optionsOf lists the values of a choice. The value that means the default is offered only once, as the empty option. */
function optionsOf(field: Field, value: string, standard?: string): [string, string][] {
  const same = field.inherit ? field.values![0] : field.default;
  const others = field.values!.filter((v) => v !== same || v === value);
  return [["", standard ? t("Default: {0}", standard) : ""], ...others.map((v): [string, string] => [v, captionOf(field, v)])];
}

/** choicesOf returns the common values of a setting with the given format. */
export function choicesOf(format: string): Choice[] {
  switch (format) {
    case "currency": {
      const names = new Intl.DisplayNames(language.value, { type: "currency" });
      return [...new Set(["USD", "EUR", "CNY", "GBP", ...Intl.supportedValuesOf("currency")])].map((c) => [c, names.of(c)]);
    }
    case "time-zone":
      return [...new Set(["UTC", ...Intl.supportedValuesOf("timeZone")])].map((zone) => [zone]);
    case "codecs":
      return [
        ["PCMA", "G.711 A-law"],
        ["PCMU", "G.711 µ-law"],
        ..."G729 G723 G722 G726-32 opus AMR AMR-WB EVS GSM iLBC H264 VP8".split(" ").map((codec): Choice => [codec]),
      ];
    case "route-order":
      return [
        ["cost", t("Lowest cost")],
        ["asr", t("Highest ASR")],
        ["acd", t("Longest ACD")],
        ["pdd", t("Shortest PDD")],
        ["load", t("Lowest load")],
        ["prefix", t("Longest prefix")],
        ["priority", t("Route priority")],
        ["share", t("Load-sharing weight")],
      ];
  }
  return [];
}

export type Composite = { name: string; title: string; help: string; value: string; detail?: string; disabled?: boolean };

/** Group is a setting that has several controls. The form reads its text from a hidden input. */
export function Group({ name, title, help, value, detail, disabled, children }: Composite & { children: Content }) {
  const input = useRef<HTMLInputElement>(null);
  const announced = useRef(value);
  // The browser does not announce changes of a hidden input.
  useLayoutEffect(() => {
    if (announced.current !== value) input.current!.dispatchEvent(new Event("input", { bubbles: true }));
    announced.current = value;
  }, [value]);
  return (
    <fieldset class="field wide" aria-label={title} disabled={disabled}>
      <legend>{title}</legend>
      <input ref={input} type="hidden" name={name} value={value} />
      {children}
      <Notes name={name} help={help} detail={detail} />
    </fieldset>
  );
}

type RowsProps = Composite & {
  columns: Pick<Field, "label" | "help" | "example" | "values" | "type">[];
  initial: string[][];
  /** encode returns the text of the setting for the rows that are not empty. */
  encode: (rows: string[][]) => string;
  single?: boolean;
  below?: (rows: string[][]) => Content;
};

/** Rows edits a table of texts. Unless the table has a single row, it ends with an empty row for adding another. */
function Rows({ columns, initial, encode, single, below, value, ...group }: RowsProps) {
  const [edited, setEdited] = useState<string[][]>();
  const rows = edited ?? initial;
  const filled = rows.filter((row) => row.some(Boolean));
  const all = [...rows, columns.map(() => "")].slice(0, single ? 1 : undefined);
  function cell({ label: title, help, example, values, type }: RowsProps["columns"][0], i: number, j: number) {
    const onInput = (e: Event) => setEdited(rows.toSpliced(i, 1, all[i].with(j, (e.target as HTMLInputElement).value)));
    const common = { "aria-label": t(title), title: t(help), value: all[i][j], onInput };
    if (!values) return <input {...common} placeholder={type === "time" ? t("YYYY-MM-DD hh:mm") : example} />;
    return (
      <select {...common}>
        {["", ...values].map((v) => (
          <option value={v}>{label(v)}</option>
        ))}
      </select>
    );
  }
  return (
    <Group {...group} value={!edited ? value : filled.length ? encode(filled) : ""}>
      <div class="members titles" aria-hidden="true">
        {columns.map((column) => (
          <small>{t(column.label)}</small>
        ))}
      </div>
      {all.map((_, i) => (
        <div class="members">
          {columns.map((column, j) => cell(column, i, j))}
          <button
            type="button"
            class="quiet"
            aria-label={t("Remove row")}
            disabled={i === rows.length}
            onClick={() => setEdited(rows.toSpliced(i, 1))}
          >
            ✕
          </button>
        </div>
      ))}
      {filled.length > 0 && below?.(filled)}
    </Group>
  );
}

/** Members edits an object or a list of objects, such as a dial plan. */
function Members({ field, items, ...rest }: Composite & { field: Field; items: Item[] }) {
  const members = field.members!;
  const itemOf = (row: string[]): Item =>
    Object.fromEntries(members.flatMap((m, j) => (row[j] ? [[m.name, fromText(m, row[j])]] : [])));
  return (
    <Rows
      {...rest}
      columns={members}
      single={!field.list}
      initial={items.map((item) => members.map((m) => toText(m, item[m.name])))}
      encode={(rows) => JSON.stringify(field.list ? rows.map(itemOf) : itemOf(rows[0]))}
      below={(rows) => isDialPlan(field) && <DialPlanTester rules={rows.map(itemOf)} />}
    />
  );
}

/** Causes edits a cause code mapping, whose rules are written as STATUS;CAUSE=STATUS;CAUSE. */
function Causes(props: Composite) {
  const column = (title: string, example: string) => ({ label: title, help: title, example, type: "string" as const });
  const parse = (side = "") => [...side.split(";"), ""].slice(0, 2);
  const side = (status: string, cause: string) => (cause ? `${status};${cause}` : status).replaceAll(" ", "");
  return (
    <Rows
      {...props}
      help={t(
        "Replace the SIP status or Q.850 cause of a failed call. You can leave cells empty. The first matching row applies.",
      )}
      columns={[
        column(t("If SIP status"), "503"),
        column(t("If Q.850 cause"), ""),
        column(t("Send SIP status"), "480"),
        column(t("Send Q.850 cause"), ""),
      ]}
      initial={(props.value.match(/[^\s,]+/g) ?? []).map((rule) => rule.split("=").flatMap((text) => parse(text)))}
      encode={(rows) => rows.map(([a, b, c, d]) => `${side(a, b)}=${side(c, d)}`).join(",")}
    />
  );
}

/** Image edits a picture that the API takes in base64. */
function Image(props: Composite) {
  const [value, setValue] = useState(props.value);
  function read(file?: File) {
    const reader = new FileReader();
    reader.onload = () => setValue(String(reader.result).split(",")[1]);
    if (file) reader.readAsDataURL(file);
  }
  return (
    <Group {...props} value={value}>
      <div class="row">
        <input
          type="file"
          accept="image/png,image/jpeg"
          aria-label={props.title}
          onChange={(e) => read(e.currentTarget.files?.[0])}
        />
        {value && (
          <button type="button" onClick={() => setValue("")}>
            {t("Remove the image")}
          </button>
        )}
      </div>
    </Group>
  );
}
