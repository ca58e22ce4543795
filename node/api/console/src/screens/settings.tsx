// Forms that follow from the description of an entity. No setting is known here by its name.
import { useLayoutEffect, useState } from "preact/hooks";
import { change, Refusal, submit } from "../lib/api";
import { commandOf } from "../lib/commands";
import { useGet, useList } from "../lib/data";
import { command, curl } from "../lib/export";
import { child, go, to, useRoute } from "../lib/route";
import {
  type Edit,
  entities,
  type Entity,
  type Field,
  fromText,
  idOf,
  type Item,
  patchOf,
  rolesOf,
  toDisplay,
  toText,
  valueOf,
} from "../lib/schema";
import { may, ownReseller } from "../lib/session";
import { contains, label, t } from "../lib/text";
import { readList } from "../lib/typed";
import type { Parameter, PlannedRequest } from "../lib/types";
import { unsavedEdits } from "../lib/unsaved";
import { Copy, reporting, toast } from "../ui/feedback";
import { Form, Input, type Values, valuesOf } from "../ui/form";
import { Card, type Content } from "../ui/layout";
import { SettingsPreview } from "./later";
import { Setting } from "./settings-controls";

/** editsOf returns the settings whose inputs differ from an object. */
function editsOf(entity: Entity, item: Item, values: Values): Edit[] {
  // A form has its times in RFC 3339.
  const normal = (field: Field, text = "") => (field.type === "time" ? toText(field, text) : text);
  return entity.fields
    .map((field) => ({ field, text: normal(field, values[field.name]) }))
    .filter(({ field, text }) => text !== toText(field, valueOf(item, field)));
}

export function Create({ entity }: { entity: Entity }) {
  // A link may say whose the new object is, but must not slip in settings that the user does not see.
  const { account } = useRoute().query;
  const reseller = ownReseller();

  const pathOf = (values: Values) => child(entity.path, values[entity.key]);
  const bodyOf = (values: Values) => patchOf({}, editsOf(entity, {}, values));

  async function create(values: Values, key: string) {
    const id = values[entity.key];
    await change("PUT", pathOf(values), { key, etag: null, body: bodyOf(values) }).catch((error) => {
      if (error.problem?.code !== "exists") throw error;
      throw new Refusal({ ...error.problem, errors: [{ location: entity.key, message: t("{0} exists already.", id) }] });
    });
    toast(t("Created {0}.", id));
    go(to(entity.path, { open: id }));
  }

  return (
    <Form submit={t("Create")} run={create}>
      <Groups
        entity={entity}
        item={{ account, reseller }}
        isNew
        preview={
          <SettingsPreview entity={entity} plan={(values) => [{ method: "PUT", path: pathOf(values), body: bodyOf(values) }]} />
        }
      >
        <Input
          name={entity.key}
          title={label(entity.key)}
          value={reseller && entity.key === "id" ? `${reseller}.` : ""}
          help={
            entity.name === "user"
              ? t("An email address in lower case, or a short name of letters, digits and . _ -")
              : entity.key === "id"
                ? t("A short name that cannot be changed later. Use letters, digits, dots, underscores and hyphens.")
                : t("Cannot be changed later.")
          }
          required
        />
      </Groups>
    </Form>
  );
}

type CreateAsProps = { entity: Entity; id: string; initial?: Item; onCreated?: () => Promise<unknown> };

/** CreateAs creates the object with a fixed ID, for a settings page that is saved for the first time. */
export function CreateAs({ entity, id, initial = {}, onCreated }: CreateAsProps) {
  const disabled = !may(`PUT ${entity.path}/{id}`);

  async function create(values: Values, key: string) {
    await change("PUT", child(entity.path, id), { key, etag: null, body: patchOf({}, editsOf(entity, {}, values)) });
    await onCreated?.();
    toast(t("Saved."));
  }

  return (
    <Form submit={t("Save")} disabled={disabled} run={create}>
      <Groups entity={entity} item={initial} disabled={disabled} />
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
  const request: PlannedRequest | undefined = draft && {
    method: "PATCH",
    path,
    if_match: etag,
    body: patchOf(object, draft.edits),
  };
  useLayoutEffect(() => {
    unsavedEdits.set(request);
    return () => unsavedEdits.set(undefined);
  }, [draft]);

  function onInput(form: HTMLFormElement) {
    const edits = editsOf(entity, object, valuesOf(form));
    setDraft(edits.length ? { object, etag, edits } : undefined);
  }

  function reset() {
    setDraft(undefined);
    setResets(resets + 1);
  }

  async function save(_: Values, key: string) {
    await reporting(t("Saved."), () => submit(request!, key));
    reset();
  }

  const footer = draft && (
    <>
      <button type="button" onClick={reset}>
        {t("Discard")}
      </button>
      <small>{draft.edits.map(({ field }) => t(field.label)).join(", ")}</small>
      <CopyEdits entity={entity} item={object} edits={draft.edits} />
      {etag !== current.etag && (
        <p class="notice warn">
          {t("Someone else changed these settings while you were editing. Discard your edits to see the new values.")}
        </p>
      )}
    </>
  );
  return (
    <Form key={`${etag} ${resets}`} submit={t("Save")} disabled={!draft} run={save} onInput={onInput} footer={footer}>
      <Groups
        entity={entity}
        item={object}
        disabled={!may(`PATCH ${entity.path}/{id}`)}
        preview={<SettingsPreview entity={entity} id={idOf(object)} edited={!!draft} plan={() => (request ? [request] : [])} />}
      />
    </Form>
  );
}

function flagValue(field: Field, text: string): string {
  if (field.list) return readList(text).join();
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

type GroupsProps = { entity: Entity; item: Item; isNew?: boolean; disabled?: boolean; preview?: Content; children?: Content };

/**
 * Groups shows the basic settings, and folds the advanced settings away by group unless one of them is set. It leaves
 * out the settings that do not apply to the roles of the object, as far as they are empty.
 */
function Groups({ entity, item, isNew, disabled, preview, children }: GroupsProps) {
  const [typed, setTyped] = useState<Values>();
  const { setting } = useRoute().query; // a link can lead to one setting
  const sought = entity.fields.find((f) => f.name === setting && f.level !== "basic");
  const [search, setSearch] = useState(sought ? t(sought.label) : "");
  const texts =
    typed ?? Object.fromEntries(entity.fields.map((f) => [f.name, toText(f, valueOf(item, f))]).filter(([, text]) => text));
  const roles = rolesOf(entity, texts);
  const applies = (f: Field) => !roles.includes(f.except ?? "") && (!f.roles || f.roles.some((role) => roles.includes(role)));
  const fields = entity.fields.filter((f) => applies(f) || valueOf(item, f));
  const defaultsOf = useDefaults(entity, texts);
  const input = (f: Field) => <Setting key={f.name} field={f} value={valueOf(item, f)} disabled={disabled} {...defaultsOf(f)} />;
  const isBasic = (f: Field) => f.level === "basic" && !(isNew && f.name === "disabled"); // few objects begin turned off
  const advanced = fields.filter((f) => !isBasic(f));
  const matches = (f: Field) => contains(search, t(f.label), t(f.help), label(f.group ?? ""), f.name, f.vos);
  return (
    <div class="stack settings" onInput={(e) => disabled || setTyped(valuesOf(e.currentTarget.closest("form")!))}>
      <Card>
        <div class="fields">
          {children}
          {fields.filter(isBasic).map(input)}
        </div>
      </Card>
      {preview}
      {advanced.length > 0 && (
        <div class="heading">
          <h2>{t("Advanced settings")}</h2>
          <input
            type="search"
            defaultValue={search}
            aria-label={t("Search advanced settings")}
            placeholder={t("Search advanced settings")}
            onInput={(e) => setSearch(e.currentTarget.value.trim())}
            form="none" // or Enter would save the form
          />
        </div>
      )}
      {/* Settings that do not match are hidden and not removed, so that they keep their input. */}
      {[...Map.groupBy(advanced, (f) => f.group ?? "settings")].map(([group, members]) => (
        <details
          key={group}
          class="card"
          hidden={!members.some(matches)}
          open={!!search || members.some((f) => valueOf(item, f))}
        >
          <summary>
            <b>{label(group)}</b> <small>{members.map((f) => t(f.label)).join(" · ")}</small>
          </summary>
          <div class="fields">
            {members.map((f) => (
              <div key={f.name} class="setting" hidden={!matches(f)}>
                {input(f)}
              </div>
            ))}
          </div>
        </details>
      ))}
      {search && !advanced.some(matches) && (
        <div class="empty">
          {t("No advanced setting matches your search.")}
          {entities.value
            .filter((other) => other.name !== entity.name && may(`GET ${other.path}`))
            .flatMap((other) =>
              other.fields
                .filter((f) => t(f.label).toLowerCase().includes(search.toLowerCase()))
                .map((f) => (
                  <a href={to(other.path, { tab: "settings", setting: f.name })}>{`${label(other.name)}: ${t(f.label)}`}</a>
                )),
            )
            .slice(0, 5)}
        </div>
      )}
    </div>
  );
}

/** useDefaults returns a function that finds the parameter or the other object that supplies a setting's default. */
function useDefaults(entity: Entity, texts: Values) {
  const inherits = entity.fields.some((f) => f.inherit);
  const parameters = useList<Parameter>(inherits && may("GET /params") && "/params").data?.items;
  const ref = entity.fields.find((r) => entity.fields.some((f) => f.inherit === r.name));
  const path = entities.value.find((e) => e.name === ref?.ref)?.path;
  const owner = useGet<Item>(!!ref && !!path && may(`GET ${path}`) && !!texts[ref.name] && child(path, texts[ref.name])).data;
  return (f: Field) => ({
    parameter: parameters?.find((p) => p.name === f.inherit),
    inherited:
      owner && f.inherit === ref?.name
        ? ([toDisplay(f, valueOf(owner, f)) || t("none"), `${label(ref!.ref!)} ${idOf(owner)}`] as [string, string])
        : undefined,
  });
}
