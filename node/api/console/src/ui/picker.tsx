// A text field that offers matching choices while the user types.
import { useRef, useState } from "preact/hooks";
import type { List } from "../lib/api";
import { get, pace, useLoad } from "../lib/data";
import { may } from "../lib/session";
import { contains, t } from "../lib/text";
import { readList, searched } from "../lib/typed";

/** Choice is a value with an optional explanation. */
export type Choice = [value: string, note?: string];

export type Choices = {
  /** suggest is the path of a collection whose names are searched on the server. */
  suggest?: string;
  /** where limits that search, for example to "type=carrier". */
  where?: string;
  /** choices are offered instead of a collection. */
  choices?: Choice[];
  /** multiple makes the value a list, separated by commas. */
  multiple?: boolean;
};

const shown = 50;

async function search(path: string, q: string, where?: string): Promise<Choice[]> {
  type Page = List<Record<string, string>>;
  // A collection that cannot be searched on the server is small enough to be read whole.
  const { items } = await get<Page>(path, { q, where, limit: shown }).catch(() => get<Page>(path, { limit: 1000 }));
  return items.map((item) => [item.id ?? item.number ?? item.name, item.name]);
}

/**
 * nameMeant returns the choice that a text stands for, although it differs in case or is the choice's full name. The text stays
 * as it is if no choice fits, and is an error if several do. In a list, a text that looks like an ID is not looked up.
 */
export async function nameMeant(text: string, { suggest, where, choices, multiple }: Choices): Promise<string> {
  async function one(typed: string) {
    const name = typed.trim().split(" · ")[0];
    const asked = suggest && (!multiple || /[^a-z\d._-]/.test(name)) && may(`GET ${suggest}`);
    const found = asked ? await search(suggest, searched(name), where).catch(() => []) : (choices ?? []);
    const fitting = (i: number) => found.filter((choice) => choice[i]?.toLowerCase() === searched(name).toLowerCase());
    const fits = [found.filter(([value]) => value === name), fitting(0), fitting(1)].find((list) => list.length);
    const ids = [...new Set(fits?.map(([value]) => value))];
    if (ids.length > 1) throw new Error(t("This name is ambiguous. Enter one of these IDs: {0}", ids.join(", ")));
    return fits?.length === 1 && found.length !== shown ? fits[0][0] : typed;
  }
  if (!multiple) return one(text);
  const typed = readList(text);
  const names = await Promise.all(typed.map(one));
  return names.join() === typed.join() ? text : names.join(", ");
}

type Props = Choices & { id: string; title: string; defaultValue: string };

/** Picker is a combobox. It also accepts a value that it does not offer, which the API then checks. */
export function Picker({ id, title, suggest, where, choices, multiple, ...rest }: Props) {
  const input = useRef<HTMLInputElement>(null);
  const [typed, setTyped] = useState<string>(); // undefined while the list is closed
  const [active, setActive] = useState(-1);
  const open = typed !== undefined;
  const key = open && !!suggest && may(`GET ${suggest}`) && `${suggest} ${where} ${typed}`;
  const found = useLoad(key, () => search(suggest!, searched(typed), where), pace.once).data ?? choices;
  const chosen = multiple && open ? input.current!.value.split(/[\s,]+/).slice(0, typed ? -1 : undefined) : [];
  const offered = (open && found?.filter((c) => contains(searched(typed), ...c) && !chosen.includes(c[0])).slice(0, shown)) || [];

  function show(text?: string) {
    setTyped(text);
    setActive(-1);
  }

  function pick(value: string) {
    input.current!.value = [...chosen.filter(Boolean), value].join(", ");
    input.current!.dispatchEvent(new Event("input", { bubbles: true }));
    show();
  }

  function onInput() {
    const text = input.current!.value;
    if (document.activeElement === input.current) show(multiple ? text.split(/[\s,]+/).at(-1) : text);
  }

  function onKeyDown(event: KeyboardEvent) {
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (step && !open) show("");
    else if (step) setActive(Math.max(0, Math.min(offered.length - 1, active + step)));
    else if (event.key === "Enter" && offered[active]) pick(offered[active][0]);
    else if (event.key === "Escape" && open && found) show();
    else return void (event.key === "Enter" && show()); // or the list would cover the field's error
    event.preventDefault();
  }

  return (
    <div class="picker">
      <input
        {...rest}
        {...{ id, onInput, onKeyDown }}
        ref={input}
        role="combobox"
        aria-autocomplete="list"
        aria-expanded={offered.length > 0}
        aria-controls={`${id}-choices`}
        aria-activedescendant={offered[active] && `${id}-${active}`}
        onClick={() => show(open ? undefined : "")}
        onBlur={() => show()}
      />
      {/* Pressing the mouse on the list must not take the focus from the field, which would close the list. */}
      <div class="choices" hidden={!open || !found} onMouseDown={(e) => e.preventDefault()}>
        <div id={`${id}-choices`} role="listbox" aria-label={title} hidden={!offered.length}>
          {offered.map(([value, note], i) => (
            <div
              id={`${id}-${i}`}
              role="option"
              aria-selected={i === active}
              ref={(option) => void (i === active && option?.scrollIntoView({ block: "nearest" }))}
              onClick={() => pick(value)}
            >
              {value} <small>{note !== value && note}</small>
            </div>
          ))}
        </div>
        {!offered.length && <small>{t("No matches")}</small>}
      </div>
    </div>
  );
}
