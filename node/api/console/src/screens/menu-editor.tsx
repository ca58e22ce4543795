// The editor for the steps of a voice menu. Each step shows only the settings that its action uses.
import { useId, useState } from "preact/hooks";
import { type Field, fromText, type Item, toText } from "../lib/schema";
import { t } from "../lib/text";
import type { MenuStep } from "../lib/types";
import { MenuDiagram } from "./menu-diagram";
import { SimpleEditor, type SimpleMenu, simplified, stepsOf, useSounds } from "./menu-simple";
import { type Composite, Group } from "./settings-controls";

const settingsOf: Record<string, string> = {
  play: "say next",
  collect: "say digits timeout secret tries next else",
  branch: "value else tries",
  ask: "say value timeout tries next else",
  dial: "say value tries next else",
  hangup: "say",
  card: "say timeout tries next else",
  balance: "say next",
  topup: "say timeout tries next else",
  echo: "say timeout next",
};

const examples: Record<string, string> = { ask: "https://crm.example.com/route?caller={caller}", dial: "442079460000" };

/** MenuEditor shows the simple editor if it can express the menu, and otherwise all steps. */
export function MenuEditor({ field, items, value, ...group }: Composite & { field: Field; items: Item[] }) {
  const [edited, setEdited] = useState(items.length ? undefined : stepsOf({ keys: [["1"]] }));
  const steps = edited ?? (items as MenuStep[]);
  const simple = simplified(steps);
  const [detailed, setDetailed] = useState(!simple);
  const changeSimple = (part: Partial<SimpleMenu>) =>
    setEdited((latest = steps) => {
      const menu = simplified(latest);
      return menu ? stepsOf({ ...menu, ...part }) : latest;
    });
  return (
    <Group {...group} value={!edited ? value : steps.length ? JSON.stringify(steps) : ""}>
      <div class="stack">
        {simple && !detailed ? (
          <SimpleEditor menu={simple} onChange={changeSimple} />
        ) : (
          <StepEditor members={field.members!} steps={steps} onChange={(next) => setEdited(next as MenuStep[])} />
        )}
        <MenuDiagram steps={steps} />
        {simple && (
          <div class="row">
            <button type="button" onClick={() => setDetailed(!detailed)}>
              {detailed ? t("Edit as a table of keys") : t("Edit the individual steps")}
            </button>
          </div>
        )}
      </div>
    </Group>
  );
}

/** titleOf names the setting "value" by its meaning for the step's action. */
function titleOf(m: Field, step: Item) {
  const values: Record<string, string> = {
    branch: t("Inputs and their steps"),
    ask: t("URL to request"),
    dial: t("Number to dial"),
  };
  return (m.name === "value" && values[step.action as string]) || t(m.label);
}

function StepEditor({ members, steps, onChange }: { members: Field[]; steps: Item[]; onChange: (steps: Item[]) => void }) {
  const soundList = useId();
  const { uploads, prompts } = useSounds();
  const uses = (step: Item, name: string) => `name action ${settingsOf[step.action as string]}`.split(" ").includes(name);

  function control(m: Field, step: Item, i: number) {
    const text = toText(m, step[m.name]);
    function set(text: string) {
      const next = { ...step, [m.name]: fromText(m, text) };
      const kept = Object.entries(next).filter(([name, v]) => v !== null && (m.name !== "action" || uses(next, name)));
      onChange(steps.with(i, Object.fromEntries(kept)));
    }
    const common = { value: text, onInput: (e: Event) => set((e.target as HTMLInputElement).value) };
    const select = (options: string[][]) => (
      <select {...common}>
        {options.map(([v, caption]) => (
          <option value={v}>{caption ?? v}</option>
        ))}
      </select>
    );
    if (m.values) return select(m.values.map((v, n) => [v, t(m.captions![n])]));
    if (m.name === "next" || m.name === "else") {
      const names = new Set([...steps.map((s) => String(s.name ?? "")), text].filter(Boolean));
      return select([["", step.action === "dial" ? t("Hang up") : t(m.default!)], ...[...names].map((name) => [name])]);
    }
    if (m.type === "boolean")
      return <input type="checkbox" checked={!!text} onInput={(e) => set(e.currentTarget.checked ? "true" : "")} />;
    const hint = (m.name === "value" && examples[step.action as string]) || m.example || (m.default && t(m.default));
    if (m.name === "say") return <input {...common} list={soundList} placeholder={hint} />;
    return <input {...common} type={(m.type === "integer" ? "number" : "text") as "text"} placeholder={hint} />;
  }

  const button = (title: string, result: () => Item[], disabled = false) => (
    <button type="button" disabled={disabled} onClick={() => onChange(result())}>
      {title}
    </button>
  );
  return (
    <>
      <datalist id={soundList}>
        {[...uploads, ...prompts].map((name) => (
          <option value={name} />
        ))}
      </datalist>
      {steps.map((step, i) => (
        <div class="menu-step" role="group" aria-label={t("Step {0}", i + 1)}>
          {members
            .filter((m) => uses(step, m.name) || step[m.name])
            .map((m) => (
              <label key={m.name} title={t(m.help)}>
                <small>{titleOf(m, step)}</small>
                {control(m, step, i)}
              </label>
            ))}
          <div class="row">
            {button(t("Move up"), () => steps.toSpliced(i - 1, 2, step, steps[i - 1]), i === 0)}
            {button(t("Remove step"), () => steps.toSpliced(i, 1))}
          </div>
        </div>
      ))}
      <div class="row">{button(t("Add a step"), () => [...steps, { name: `step${steps.length + 1}`, action: "play" }])}</div>
    </>
  );
}
