// Ctrl-K: from a name, a number, an address or a Call-ID to the screen that knows about it.
import { useEffect, useState } from "preact/hooks";
import { pace, useList } from "../lib/data";
import { go, type Query, to } from "../lib/route";
import { entities } from "../lib/schema";
import { may } from "../lib/session";
import { contains, label, language, t } from "../lib/text";
import { digitsOf, plain } from "../lib/typed";
import type { Parameter, SearchHit } from "../lib/types";
import { Failure } from "../ui/feedback";
import { Dialog } from "../ui/layout";
import { useScreens } from "../ui/navigation";
import { useSettled } from "./entity-list";

type Hit = { title: string; kind: string; link: string };
type Screens = ReturnType<typeof useScreens>;

const maxScreens = 8;
const maxTranslated = 10;

function hitOf({ kind, entity = "", id, title = "", screen }: SearchHit): Hit {
  switch (kind) {
    case "screen":
      return { title: t(title), kind: t("Screen"), link: to(screen) };
    case "object":
      return { title: title && title !== id ? `${id} · ${title}` : id!, kind: label(entity), link: to(screen, { open: id }) };
    case "setting":
      return { title: t(title), kind: `${label(entity)} · ${t("Settings")}`, link: to(screen, { tab: "settings", setting: id }) };
    case "parameter":
      return { title: t(title), kind: t("Parameters"), link: to(screen, { q: id }) };
    case "manual":
      return { title, kind: t("Manual"), link: to(screen, { topic: id }) };
  }
}

/** searches offers the screens that can look a text up, judging by its form. */
function searches(text: string, screens: Screens): Hit[] {
  const on = (path: string, query: Query) =>
    screens.filter((s) => s.path === path).map((s) => ({ title: text, kind: s.title, link: to(path, query) }));
  const digits = /^[\d+ ()-]+$/.test(plain(text)) ? digitsOf(text) : "";
  if (/^[0-9a-f]{32}$/.test(text)) return on("/calls", { open: text });
  if (/^#\d+$/.test(text)) return on("/cdrs", { open: text.slice(1) });
  if (/^\d{3,}$/.test(digits))
    return [
      on("/cdrs", { part: digits }),
      on("/calls", { q: digits }),
      on("/simulator", { callee: digits }),
      on("/blacklist", { q: digits }),
    ].flat();
  return text.length < 3 && !/\p{sc=Han}/u.test(text)
    ? []
    : [
        on("/calls", { q: text }),
        text.length < 3 ? [] : on("/cdrs", { part: text }),
        ...["/accounts", "/payments", "/blacklist", "/params"].map((path) => on(path, { q: text })),
      ].flat();
}

/** useTranslated finds settings and parameters by their translated texts, which the server does not have. */
function useTranslated(text: string): SearchHit[] {
  const wanted = language.value !== "en";
  const parameters = useList<Parameter>(wanted && may("GET /params") && "/params", {}, pace.once).data?.items ?? [];
  if (!wanted || !text) return [];
  const described = [
    ...parameters.map((p) => ({ kind: "parameter" as const, id: p.name, title: p.label, screen: "/params", help: p.about })),
    ...entities.value.flatMap(({ name: entity, path: screen, fields }) =>
      fields.map((f) => ({ kind: "setting" as const, entity, id: f.name, title: f.label, screen, help: f.help })),
    ),
  ];
  const byTitle = described.filter((d) => contains(text, t(d.title))).sort((a, b) => t(a.title).length - t(b.title).length);
  const byHelp = described.filter((d) => contains(text, t(d.title), t(d.help)));
  return [...new Set([...byTitle, ...byHelp])];
}

export function Palette({ onClose }: { onClose: () => void }) {
  const [{ text, chosen }, setState] = useState({ text: "", chosen: 0 });
  const [entered, setEntered] = useState(false); // Enter was pressed before the results arrived
  const screens = useScreens();
  const q = useSettled(text);
  const { data, error, stale } = useList<SearchHit>(!!q && "/search", { q }, pace.once);
  const waiting = q !== text || !!stale;
  // Screens are also matched here, so that they are found at once and by their translated titles.
  const named = screens
    .filter((s) => contains(text, s.title))
    .slice(0, maxScreens)
    .map((s) => hitOf({ kind: "screen", title: s.title, screen: s.path }));
  const reachable = (hits: SearchHit[] = []) => hits.filter((hit) => screens.some((s) => s.path === hit.screen));
  const served = reachable(data?.items);
  const leading = served.filter(({ kind }) => kind === "object" || kind === "screen");
  const translated = reachable(useTranslated(text)).slice(0, maxTranslated);
  const found = [...(translated.length ? leading : []), ...translated, ...served]
    .map(hitOf)
    .filter((hit, i, all) => ![...named, ...all.slice(0, i)].some(({ link }) => link === hit.link));
  const hits = waiting ? named : [...named, ...found, ...searches(text, screens)];
  useEffect(() => void document.getElementById(`hit-${chosen}`)?.scrollIntoView({ block: "nearest" }), [chosen]);
  useEffect(() => {
    if (!entered || waiting) return;
    setEntered(false);
    if (hits.length) open(hits[0]);
  }, [entered, waiting]);

  function open(hit: Hit) {
    onClose();
    go(hit.link);
  }

  function onKeyDown(event: KeyboardEvent) {
    const step = { ArrowDown: 1, ArrowUp: -1, Enter: 0 }[event.key];
    if (step === undefined || event.isComposing || (!hits.length && (step || !waiting))) return;
    event.preventDefault();
    if (step) setState({ text, chosen: (chosen + step + hits.length) % hits.length });
    else if (chosen < named.length || !waiting) open(hits[chosen] ?? hits[0]);
    else setEntered(true);
  }

  const hint = t("Name, number, invoice, setting or topic");
  return (
    <Dialog title={t("Find anything")} onClose={onClose}>
      <input
        role="combobox"
        aria-expanded
        maxLength={100}
        aria-controls="hits"
        aria-activedescendant={hits[chosen] && `hit-${chosen}`}
        aria-label={hint}
        placeholder={hint}
        onKeyDown={onKeyDown}
        onInput={(e) => setState({ text: e.currentTarget.value.trim(), chosen: 0 })}
      />
      <div id="hits" role="listbox" tabIndex={0} aria-busy={waiting || undefined} aria-label={t("Results")}>
        {hits.map((hit, i) => (
          <div id={`hit-${i}`} role="option" aria-selected={i === chosen} onClick={() => open(hit)}>
            {hit.title} <small>{hit.kind}</small>
          </div>
        ))}
      </div>
      {waiting && <small>{t("Searching")}…</small>}
      {!waiting && data?.partial && (
        <small>{t("Very long lists were searched only by ID. Open a list to search all its fields.")}</small>
      )}
      <Failure error={error} />
    </Dialog>
  );
}
