// Forms that follow from the description of an entity. No setting is known here by its name.
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { change } from "../lib/api";
import { command, curl } from "../lib/export";
import { child, go, to, useRoute } from "../lib/route";
import {
  type Edit,
  type Entity,
  type Field,
  fromText,
  idOf,
  type Item,
  patchOf,
  pathOfRef,
  toText,
  valueOf,
} from "../lib/schema";
import { may, ownAgent } from "../lib/session";
import { label, t } from "../lib/text";
import { Copy, toast } from "../ui/feedback";
import { Form, Input, type InputProps, type Values, valuesOf } from "../ui/form";
import { Card, type Content } from "../ui/layout";
import { DialPlanTester, isDialPlan } from "./numbers";

/** commandOf says how the command line calls an entity. */
export function commandOf({ name }: Entity): { noun: string; role?: string } {
  if (name.endsWith(" gateway")) return { noun: "gateway", role: name.split(" ")[0] };
  return { noun: name === "rate table" ? name : name.replaceAll(" ", "-") };
}

/** editsOf returns the settings whose inputs differ from an object. */
function editsOf(entity: Entity, item: Item, values: Values): Edit[] {
  // Browsers write times in a form of their own.
  const normal = (field: Field, text = "") => (field.type === "time" ? toText(field, text) : text);
  return entity.fields
    .map((field) => ({ field, text: normal(field, values[field.name]) }))
    .filter(({ field, text }) => text !== toText(field, valueOf(item, field)));
}

export function Create({ entity }: { entity: Entity }) {
  // A link may say whose the new object is, but must not slip in settings that the user does not see.
  const { account } = useRoute().query;
  const agent = ownAgent();

  async function create(values: Values, key: string) {
    const id = values[entity.key];
    await change("PUT", child(entity.path, id), { key, etag: null, body: patchOf({}, editsOf(entity, {}, values)) });
    toast(t("Created {0}.", id));
    go(to(entity.path, { open: id }));
  }

  return (
    <Form submit={t("Create")} run={create}>
      <Groups entity={entity} item={{ account, agent }}>
        <Input
          name={entity.key}
          title={label(entity.key)}
          value={agent && entity.key === "id" ? `${agent}.` : ""}
          help={t("Cannot be changed later.")}
          required
        />
      </Groups>
    </Form>
  );
}

type Revision = { object: Item; etag?: string };

/** Settings follows an object until the user edits it, and then saves against the revision that was edited. */
export function Settings({ entity, current }: { entity: Entity; current: Revision }) {
  const [draft, setDraft] = useState<Revision & { edits: Edit[] }>();
  const [resets, setResets] = useState(0);
  const { object, etag } = draft ?? current;
  const path = child(entity.path, idOf(object));

  function onInput(form: HTMLFormElement) {
    const edits = editsOf(entity, object, valuesOf(form));
    setDraft(edits.length ? { object, etag, edits } : undefined);
  }

  function reset() {
    setDraft(undefined);
    setResets(resets + 1);
  }

  async function save(_: Values, key: string) {
    await change("PATCH", path, { key, etag, body: patchOf(object, draft!.edits) });
    toast(t("Saved."));
    reset();
  }

  const footer = draft && (
    <>
      <button type="button" onClick={reset}>
        {t("Discard")}
      </button>
      <small>{draft.edits.map(({ field }) => label(field.flag)).join(", ")}</small>
      <CopyEdits entity={entity} item={object} edits={draft.edits} />
      {etag !== current.etag && (
        <p class="notice warn">{t("Somebody else has changed this meanwhile. Discard your edits to see how.")}</p>
      )}
    </>
  );
  return (
    <Form key={`${etag} ${resets}`} submit={t("Save")} disabled={!draft} run={save} onInput={onInput} footer={footer}>
      <Groups entity={entity} item={object} disabled={!may(`PATCH ${entity.path}/{id}`)} />
    </Form>
  );
}

function flagValue(field: Field, text: string): string {
  if (field.list) return text.trim().replace(/[\s,]+/g, ",");
  return String(fromText(field, text) ?? (field.type === "boolean" ? false : ""));
}

function CopyEdits({ entity, item, edits }: { entity: Entity; item: Item; edits: Edit[] }) {
  if (edits.some(({ field }) => field.secret || field.type === "object")) return null;
  const { noun, role } = commandOf(entity);
  const flags = Object.fromEntries(edits.map(({ field, text }) => [field.flag, flagValue(field, text)]));
  return (
    <Copy
      command={command(`${noun} set`, [idOf(item)], { role, ...flags })}
      curl={curl(child(entity.path, idOf(item)), "PATCH", patchOf(item, edits))}
    />
  );
}

/** Groups shows the common settings, and folds the others away by group unless one of them is set. */
function Groups({ entity, item, disabled, children }: { entity: Entity; item: Item; disabled?: boolean; children?: Content }) {
  const inputs = (fields: Field[]) =>
    fields.map((field) => <Setting field={field} value={valueOf(item, field)} disabled={disabled} />);
  const others = Map.groupBy(
    entity.fields.filter((f) => !f.common),
    (f) => f.group ?? "settings",
  );
  return (
    <>
      <Card>
        <div class="fields">
          {children}
          {inputs(entity.fields.filter((f) => f.common))}
        </div>
      </Card>
      {[...others].map(([group, fields]) => (
        <details class="card" open={fields.some((f) => valueOf(item, f))}>
          <summary>
            <b>{label(group)}</b> <small>{fields.map((f) => label(f.flag)).join(" · ")}</small>
          </summary>
          <div class="fields">{inputs(fields)}</div>
        </details>
      ))}
    </>
  );
}

type SettingProps = { field: Field; value: unknown; disabled?: boolean };

function Setting(props: SettingProps) {
  const { field, value, disabled } = props;
  if (field.members && field.list) return <ObjectList {...props} />;
  return (
    <Input
      name={field.name}
      title={label(field.flag) + (field.unit && !field.name.includes(field.unit) ? ` (${t(field.unit)})` : "")}
      value={toText(field, value)}
      help={t(field.help)}
      placeholder={field.default && t(field.default)}
      required={field.required}
      disabled={disabled}
      {...controlOf(field)}
    />
  );
}

function controlOf(field: Field): Partial<InputProps> {
  if (field.secret) return { type: "password", autocomplete: "new-password", required: false };
  if (field.list || field.type === "object") return { type: "textarea" };
  if (field.values)
    return { options: [["", field.required ? "" : t("Default")], ...field.values.map((v): [string, string] => [v, label(v)])] };
  if (field.type === "boolean") return { type: "checkbox" };
  if (field.type === "integer") return { type: "number", min: field.min, max: field.max };
  return field.type === "time" ? { type: "datetime-local" } : { suggest: pathOfRef(field) };
}

/** ObjectList edits a list such as a dial plan, a row for each element. There is always an empty row to add one. */
function ObjectList({ field, value, disabled }: SettingProps) {
  const [rows, setRows] = useState((value ?? []) as Item[]);
  const whole = useRef<HTMLInputElement>(null);
  // The form reads the list from a hidden input, whose changes the browser does not announce.
  useLayoutEffect(() => {
    if (!disabled) whole.current!.dispatchEvent(new Event("input", { bubbles: true }));
  }, [rows]);
  const filled = rows.filter((row) => Object.values(row).some(Boolean));
  const edit = (i: number, member: Field, text: string) =>
    setRows(rows.toSpliced(i, 1, { ...rows[i], [member.name]: fromText(member, text) }));
  return (
    <div class="field" role="group" aria-label={label(field.flag)}>
      <label>{label(field.flag)}</label>
      <input
        ref={whole}
        type="hidden"
        name={field.name}
        disabled={disabled}
        value={filled.length ? JSON.stringify(filled) : ""}
      />
      {[...rows, {}].map((row, i) => (
        <div class="members">
          {field.members!.map((m) => (
            <input
              aria-label={m.name}
              placeholder={m.name}
              title={t(m.help)}
              disabled={disabled}
              value={toText(m, row[m.name])}
              onInput={(e) => edit(i, m, e.currentTarget.value)}
            />
          ))}
        </div>
      ))}
      <small>{t(field.help)}</small>
      {isDialPlan(field) && filled.length > 0 && <DialPlanTester rules={filled} />}
    </div>
  );
}
