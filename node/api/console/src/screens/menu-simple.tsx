// The editor for a simple voice menu: a greeting, and a number to dial for each key.
import { useId } from "preact/hooks";
import { change } from "../lib/api";
import { baseName, listen, toWAV } from "../lib/audio";
import { getPages, pace, useList, usePages } from "../lib/data";
import { child, withQuery } from "../lib/route";
import { t } from "../lib/text";
import type { MenuStep, Prompt, Sound } from "../lib/types";
import { Task, toast } from "../ui/feedback";
import { casesOf } from "./menu-diagram";

export const keypad = [..."123456789*0#"];

export type SimpleMenu = { greeting?: string; keys: [key: string, number?: string][] };

export function stepsOf({ greeting, keys }: SimpleMenu): MenuStep[] {
  const nameOf = (key: string) => `key-${key.replace("*", "star").replace("#", "hash")}`;
  return [
    { name: "greeting", action: "collect", say: greeting, digits: 1 },
    { name: "keys", action: "branch", value: keys.map(([key]) => `${key}=${nameOf(key)}`).join(" "), else: "greeting" },
    ...keys.map(([key, value]): MenuStep => ({ name: nameOf(key), action: "dial", value })),
  ];
}

/** simplified is the inverse of stepsOf. It returns undefined if the simple editor would lose a part of the steps. */
export function simplified(steps: MenuStep[]): SimpleMenu | undefined {
  if (steps.length < 3) return;
  const simple: SimpleMenu = { greeting: steps[0].say, keys: casesOf(steps[1]).map(([key], i) => [key, steps[i + 2]?.value]) };
  const canonical = (list: MenuStep[]) =>
    JSON.stringify(
      list.map((step) =>
        Object.entries(step)
          .filter(([, v]) => v)
          .sort(),
      ),
    );
  return simple.keys.every(([key]) => keypad.includes(key)) && canonical(stepsOf(simple)) === canonical(steps)
    ? simple
    : undefined;
}

/** useSounds returns the names of the uploaded sounds and of the built-in prompts. */
export const useSounds = () => ({
  uploads: usePages<Sound>("/sounds", {}, 1000, pace.once).data?.items.map((sound) => sound.id) ?? [],
  prompts: useList<Prompt>("/prompts", {}, pace.once).data?.items.map((prompt) => prompt.name) ?? [],
});

/** upload stores a greeting under a new name. An existing name would change what other calls hear. */
async function upload(file: File) {
  const { items } = await getPages<Sound>("/sounds", {}, Infinity);
  const base = ["menu", ...(baseName(file).match(/\w+/g) ?? [])].join("-").slice(0, 48);
  let name = base;
  for (let n = 2; items.some((sound) => sound.id === name); n++) name = `${base}-${n}`;
  await change("PUT", child("/sounds", name), { body: await toWAV(file), etag: null });
  return name;
}

function Greeting({ value = "", onChange }: { value?: string; onChange: (sound: string) => void }) {
  const id = useId();
  const { uploads, prompts } = useSounds();
  const options = (names: string[]) => names.map((name) => <option selected={name === value}>{name}</option>);
  const choose = (file?: File) => file && upload(file).then(onChange, (error) => toast(error.message));
  return (
    <div class="menu-row">
      <div class="field">
        <label for={id}>{t("Greeting")}</label>
        <select id={id} required onInput={(e) => onChange(e.currentTarget.value)}>
          {![...uploads, ...prompts].includes(value) && (
            <option value={value} selected>
              {value || t("Choose a sound")}
            </option>
          )}
          <optgroup label={t("Uploaded sounds")}>{options(uploads)}</optgroup>
          <optgroup label={t("Prompts")}>{options(prompts)}</optgroup>
        </select>
      </div>
      {value && (
        <Task title={t("Listen now")} run={() => listen(withQuery("/prompts/audio", { phrase: value.replaceAll(" ", ",") }))} />
      )}
      <div class="field">
        <label for={`${id}-file`}>{t("Or upload an audio file")}</label>
        <input id={`${id}-file`} type="file" accept="audio/*" onChange={(e) => choose(e.currentTarget.files?.[0])} />
      </div>
    </div>
  );
}

/** onChange receives only the changed part, because the keys can be edited while a greeting is being uploaded. */
type Props = { menu: SimpleMenu; onChange: (part: Partial<SimpleMenu>) => void };

export function SimpleEditor({ menu: { greeting, keys }, onChange }: Props) {
  const id = useId();
  const free = keypad.filter((key) => !keys.some(([used]) => used === key));
  return (
    <>
      <Greeting value={greeting} onChange={(greeting) => onChange({ greeting })} />
      {keys.map(([key, number], i) => (
        <div class="menu-row">
          <select
            aria-label={t("Telephone key")}
            value={key}
            onInput={(e) => onChange({ keys: keys.with(i, [e.currentTarget.value, number]) })}
          >
            {keypad.map((other) => (
              <option disabled={other !== key && !free.includes(other)}>{other}</option>
            ))}
          </select>
          <div class="field">
            <label for={`${id}-${i}`}>{t("Key {0} dials", key)}</label>
            <input
              id={`${id}-${i}`}
              type="tel"
              value={number ?? ""}
              placeholder="442079460001"
              required
              onInput={(e) => onChange({ keys: keys.with(i, [key, e.currentTarget.value || undefined]) })}
            />
          </div>
          <button type="button" disabled={keys.length === 1} onClick={() => onChange({ keys: keys.toSpliced(i, 1) })}>
            {t("Remove")}
          </button>
        </div>
      ))}
      <div class="row">
        <button type="button" disabled={!free.length} onClick={() => onChange({ keys: [...keys, [free[0]]] })}>
          {t("Add a key")}
        </button>
      </div>
    </>
  );
}
