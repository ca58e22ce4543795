// Ctrl-K: from a name, a number, an address or a Call-ID to the screen that knows about it.
import { useState } from "preact/hooks";
import { getPages, pace, useLoad } from "../lib/data";
import { go, type Query, to } from "../lib/route";
import { entities, idOf, type Item } from "../lib/schema";
import { may } from "../lib/session";
import { useStore } from "../lib/store";
import { contains, label, t } from "../lib/text";
import { Dialog } from "../ui/layout";
import { screens } from "./menu";

type Hit = { title: string; kind: string; link: string; keywords?: unknown };

const maxHits = 8;
const maxObjects = 5_000; // of each kind

async function loadObjects(): Promise<Hit[]> {
  const kinds = entities.value
    .filter((e) => may(`GET ${e.path}`))
    .map(async (entity) => {
      const { items } = await getPages<Item>(entity.path, {}, maxObjects);
      return items.map((item) => ({
        title: idOf(item),
        kind: label(entity.name),
        link: to(entity.path, { open: idOf(item) }),
        keywords: [item.name, item.addrs, item.host],
      }));
    });
  return (await Promise.all(kinds)).flat();
}

/** searches offers the screens that can look a text up, judging by its form. */
function searches(text: string): Hit[] {
  const on = (path: string, query: Query) =>
    screens()
      .filter((s) => s.path === path)
      .map((s) => ({ title: text, kind: s.title, link: to(path, query) }));
  const digits = text.replace(/[+ ()-]/g, "");
  if (/^[0-9a-f]{32}$/.test(text)) return on("/calls", { open: text });
  if (/^#\d+$/.test(text)) return on("/cdrs", { open: text.slice(1) });
  if (/^\d{3,}$/.test(digits))
    return [
      on("/cdrs", { part: digits }),
      on("/calls", { q: digits }),
      on("/simulator", { callee: digits }),
      on("/blacklist", { q: digits }),
    ].flat();
  return text.length < 3
    ? []
    : [
        on("/calls", { q: text }),
        on("/cdrs", { part: text }),
        ...["/payments", "/blacklist", "/params"].map((path) => on(path, { q: text })),
      ].flat();
}

export function Palette({ onClose }: { onClose: () => void }) {
  const [{ text, chosen }, setState] = useState({ text: "", chosen: 0 });
  const objects = useLoad(useStore(entities).length > 0 && "palette", loadObjects, pace.once).data ?? [];
  const known: Hit[] = [...screens().map((s) => ({ title: s.title, kind: t("Screen"), link: to(s.path) })), ...objects];
  const matching = known.filter((hit) => contains(text, hit.title, hit.keywords));
  matching.sort((a, b) => Number(b.title === text) - Number(a.title === text)); // "acme" before all that begin with it
  const hits = [...matching.slice(0, maxHits), ...searches(text)];

  function open(hit: Hit) {
    onClose();
    go(hit.link);
  }

  function onKeyDown(event: KeyboardEvent) {
    const step = { ArrowDown: 1, ArrowUp: -1, Enter: 0 }[event.key];
    if (step === undefined || event.isComposing || !hits.length) return;
    event.preventDefault();
    if (step) setState({ text, chosen: (chosen + step + hits.length) % hits.length });
    else open(hits[chosen]);
  }

  const hint = t("Screen, name, number, address or Call-ID");
  return (
    <Dialog title={t("Find anything")} onClose={onClose}>
      <input
        role="combobox"
        aria-expanded
        aria-controls="hits"
        aria-activedescendant={`hit-${chosen}`}
        aria-label={hint}
        placeholder={hint}
        onKeyDown={onKeyDown}
        onInput={(e) => setState({ text: e.currentTarget.value.trim(), chosen: 0 })}
      />
      <div id="hits" role="listbox" aria-label={t("Results")}>
        {hits.map((hit, i) => (
          <div id={`hit-${i}`} role="option" aria-selected={i === chosen} onClick={() => open(hit)}>
            {hit.title} <small>{hit.kind}</small>
          </div>
        ))}
      </div>
    </Dialog>
  );
}
