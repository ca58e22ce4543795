// The editor for the steps of a voice menu. Each step shows only the settings that its action uses.
import { useState } from "preact/hooks";
import { type Field, fromText, type Item, toText } from "../lib/schema";
import { t } from "../lib/text";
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

export function MenuEditor({ field, items, value, ...group }: Composite & { field: Field; items: Item[] }) {
  const [edited, setEdited] = useState<Item[]>();
  const steps = edited ?? items;
  const members = field.members!;
  const uses = (step: Item, name: string) => `name action ${settingsOf[step.action as string]}`.split(" ").includes(name);

  function control(m: Field, step: Item, i: number) {
    const text = toText(m, step[m.name]);
    function set(text: string) {
      const next = { ...step, [m.name]: fromText(m, text) };
      const kept = Object.entries(next).filter(([name, v]) => v !== null && (m.name !== "action" || uses(next, name)));
      setEdited(steps.with(i, Object.fromEntries(kept)));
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
      return select([["", t(m.default!)], ...[...names].map((name) => [name])]);
    }
    if (m.type === "boolean")
      return <input type="checkbox" checked={!!text} onInput={(e) => set(e.currentTarget.checked ? "true" : "")} />;
    const hint = (m.name === "value" && examples[step.action as string]) || m.example || (m.default && t(m.default));
    return <input {...common} type={(m.type === "integer" ? "number" : "text") as "text"} placeholder={hint} />;
  }

  const button = (title: string, result: () => Item[], disabled = false) => (
    <button type="button" disabled={disabled} onClick={() => setEdited(result())}>
      {title}
    </button>
  );
  return (
    <Group {...group} value={!edited ? value : steps.length ? JSON.stringify(steps) : ""}>
      {steps.map((step, i) => (
        <div class="menu-step" role="group" aria-label={t("Step {0}", i + 1)}>
          {members
            .filter((m) => uses(step, m.name) || step[m.name])
            .map((m) => (
              <label key={m.name} title={t(m.help)}>
                <small>{t(m.label)}</small>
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
    </Group>
  );
}
