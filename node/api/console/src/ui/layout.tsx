// Layout components for screens.
import type { ComponentChildren } from "preact";
import { useEffect, useId, useLayoutEffect, useRef } from "preact/hooks";
import { go, here, refine, useRoute } from "../lib/route";
import { isStaff } from "../lib/session";
import { t } from "../lib/text";
import { confirmLeaving, unsavedForm } from "../lib/unsaved";
import { Copy } from "./feedback";
import { ManualLink } from "./manual-link";
import { EntryTabs } from "./navigation";

export type Content = ComponentChildren;
type Section = { title: string; actions?: Content; children?: Content };

/** ofObject marks the page of one object, which has its own tabs instead of those of the menu entry. */
type PageProps = Section & { command?: string; curl?: string; ofObject?: boolean };

/** Page is the frame of a screen. It offers the command line and the API request that return the same data. */
export function Page({ title, actions, command, curl, ofObject, children }: PageProps) {
  useEffect(() => void (document.title = `${title} · Tandem`), [title]);
  return (
    <>
      {!ofObject && <EntryTabs />}
      <div class="heading">
        <h1>{title}</h1>
        <ManualLink />
        {isStaff() && <Copy command={command} curl={curl} />}
        {actions}
      </div>
      {children}
    </>
  );
}

export const ObjectPage = (props: Section) => <Page {...props} ofObject />;

export function Card({ title, actions, children }: Partial<Section>) {
  return (
    <section class="card">
      {title && (
        <div class="heading">
          <h2>{title}</h2>
          {actions}
        </div>
      )}
      {children}
    </section>
  );
}

/** Dialog is modal: the browser keeps the focus inside and closes it on Escape. It asks before it discards input. */
export function Dialog({ title, actions, kind, onClose, children }: Section & { kind?: "drawer"; onClose: () => void }) {
  const dialog = useRef<HTMLDialogElement>(null);
  const id = useId();
  useLayoutEffect(() => {
    const opener = document.activeElement as HTMLElement;
    dialog.current!.showModal();
    // The first button might hang up a call, so the focus goes to the first field or the title.
    (dialog.current!.querySelector<HTMLElement>("input, select") ?? document.getElementById(id))?.focus();
    return () => queueMicrotask(() => opener.focus());
  }, []);
  const close = () => confirmLeaving(onClose, dialog.current!);
  // Browsers ignore a prevented cancel event on the second Escape, so the key itself is intercepted.
  function onKeyDown(event: KeyboardEvent) {
    const own = (event.target as Element).closest("dialog") === dialog.current;
    if (event.key !== "Escape" || event.defaultPrevented || !own || !unsavedForm(dialog.current!)) return;
    event.preventDefault();
    close();
  }
  // The dialog does not get the key if the focused element has been removed. The browser then closes it without asking.
  function onClosed() {
    if (unsavedForm(dialog.current!)) dialog.current!.showModal();
    close();
  }
  return (
    <dialog ref={dialog} class={kind} aria-labelledby={id} onClose={onClosed} onKeyDown={onKeyDown}>
      <div class="heading">
        <h2 id={id} tabIndex={-1}>
          {title}
        </h2>
        {actions}
        <button class="quiet close" aria-label={t("Close")} onClick={close}>
          ✕
        </button>
      </div>
      {children}
    </dialog>
  );
}

/** Drawer shows the object that the URL's query parameter "open" names. */
export const Drawer = ({ title, actions, children }: Section) => (
  <Dialog
    kind="drawer"
    title={title}
    actions={[<ManualLink target="_blank" />, actions]}
    onClose={() => go(here({ open: "", tab: "", create: "" }))}
  >
    {children}
  </Dialog>
);

/** Tabs with the same group appear as one tab with that title, and are chosen in a second row. */
export type Tab = { name: string; title: string; group?: string; content: Content };

/** Tabs shows the tab that the URL names, or else the first tab. */
export function Tabs({ tabs }: { tabs: (Tab | false)[] }) {
  const { query } = useRoute();
  const offered = tabs.filter((tab) => tab !== false);
  const current = offered.find((tab) => tab.name === query.tab) ?? offered[0];
  if (!current) return null;
  const groups = [...Map.groupBy(offered, (tab) => tab.group ?? tab.name).values()];
  const siblings = groups.find((group) => group.includes(current))!;
  return (
    <>
      <div class="tabs">
        {groups.map((group) => (
          <a href={here({ tab: group[0].name })} aria-current={group === siblings}>
            {group.length > 1 ? group[0].group : group[0].title}
          </a>
        ))}
      </div>
      {siblings.length > 1 && (
        <div class="segments subtabs">
          {siblings.map((tab) => (
            <a href={here({ tab: tab.name })} aria-current={tab === current}>
              {tab.title}
            </a>
          ))}
        </div>
      )}
      <div class="stack" key={current.name}>
        {current.content}
      </div>
    </>
  );
}

/** Facts lists names with their values. It leaves out names that have no value. */
export function Facts({ of }: { of: [string, Content][] }) {
  return (
    <dl class="facts">
      {of
        .filter(([, value]) => value)
        .map(([name, value]) => (
          <div>
            <dt>{name}</dt>
            <dd>{value}</dd>
          </div>
        ))}
    </dl>
  );
}

/** Tile shows one figure. before is the same figure for the previous period. */
export function Tile({ title, value, note, before }: { title: string; value: Content; note?: Content; before?: string }) {
  return (
    <div class="card tile">
      <span>{title}</span>
      <strong>{value}</strong>
      <small>{note}</small>
      {before && <small>{t("Previous period: {0}", before)}</small>}
    </div>
  );
}

export type Tone = "good" | "warn" | "bad" | "critical" | "plain";

export const Badge = ({ tone, children }: { tone: Tone; children: Content }) => <span class={`badge ${tone}`}>{children}</span>;

/** Filter updates a query parameter of the URL as the user types. Pressing "/" moves the focus to it. */
export function Filter({ hint = t("Filter"), name = "q" }: { hint?: string; name?: string }) {
  const value = useRoute().query[name] ?? "";
  return (
    <input
      type="search"
      aria-label={hint}
      placeholder={`${hint}  /`}
      value={value}
      onInput={(e) => refine({ [name]: e.currentTarget.value })}
    />
  );
}
