// The frame around all screens: navigation, banners and keys.
import { cloneElement, isValidElement } from "preact";
import { useEffect, useLayoutEffect, useState } from "preact/hooks";
import { identity } from "../lib/api";
import { overdue, pace, status, useGet, useList, useLoad } from "../lib/data";
import { go, to, usePath, useRoute } from "../lib/route";
import { type Entity, entities } from "../lib/schema";
import { followRights, may, signOut } from "../lib/session";
import { preference, useStore } from "../lib/store";
import { clock, label, language, setLanguage, t } from "../lib/text";
import type { Identity, Status } from "../lib/types";
import { zone } from "../lib/zone";
import { Task, Toast } from "../ui/feedback";
import { Badge, type Content, Page } from "../ui/layout";
import { Entries } from "../ui/navigation";
import { Loading } from "../ui/table";
import { healthTone, isSingle } from "./cluster";
import { Palette, TimeZone, WarningQuestion } from "./later";
import { menu, unlisted } from "./menu";
import { SignIn } from "./sign-in";

const theme = preference("theme", "light dark");

export function App() {
  const user = useStore(identity);
  const resetting = usePath() === "/reset-password";
  const [lang, scheme] = [useStore(language), useStore(theme)];
  useLayoutEffect(() => {
    document.documentElement.lang = lang;
    document.documentElement.style.colorScheme = scheme;
  }, [lang, scheme]);
  useLayoutEffect(() => {
    // Without this part of index.html, the page would be blank until the scripts and the session have arrived.
    if (user !== undefined || resetting) document.getElementById("starting")?.remove();
  }, [user, resetting]);
  return (
    <div key={`${lang} ${useStore(zone)}`}>
      {user && !resetting && <Frame user={user} />}
      {(user === null || resetting) && (
        <SignIn resetting={resetting}>
          <Preferences />
        </SignIn>
      )}
      <WarningQuestion />
      <Toast />
    </div>
  );
}

function Frame({ user }: { user: Identity }) {
  const path = usePath();
  const [palette, setPalette] = useState(false);
  const [menuOpen, setMenuOpen] = useState(false);
  const described = useList<Entity>("/schemas", {}, pace.once).data;
  useStore(entities);
  useLayoutEffect(() => entities.set(described?.items ?? []), [described]);
  useLoad(!!user.session && "rights", followRights);
  useKeys(() => setPalette(true));

  const groups = menu();
  const entries = [...unlisted(), ...groups.flatMap(([, items]) => items)];
  const screen = entries.flat().find((s) => s.path === path);
  const missing = described ? <Page title={t("This page does not exist, or your role cannot open it.")} /> : <Loading />;
  return (
    <div class="frame">
      <nav class={menuOpen ? "open" : ""} onClick={() => setMenuOpen(false)}>
        <a class="brand" href={to("/")}>
          <img src="/icon.svg" alt="" /> Tandem
        </a>
        <a href={to("/")} aria-current={path === "/" && "page"}>
          {t("Overview")}
        </a>
        {groups.map(([title, items]) => (
          <details hidden={!items.length} open>
            <summary onClick={(e) => e.stopPropagation()}>{title}</summary>
            {items.map((entry) => (
              <a href={to(entry[0].path)} aria-current={entry.some((s) => s === screen) && "page"}>
                {entry[0].title}
              </a>
            ))}
          </details>
        ))}
      </nav>
      <header>
        <button class="menu" aria-expanded={menuOpen} onClick={() => setMenuOpen(!menuOpen)}>
          {t("Menu")}
        </button>
        <button class="find" onClick={() => setPalette(true)}>
          {t("Find anything")} <kbd>Ctrl K</kbd>
        </button>
        <Health />
        <TimeZone />
        <Preferences />
        <a href={to("/help")}>{t("Help")}</a>
        <a href={to("/profile")}>{user.name}</a>
        <Task quiet title={t("Sign out")} run={signOut} />
      </header>
      <Entries.Provider value={entries}>
        <main class="stack" key={path}>
          <Banners />
          <Routed content={screen?.content ?? missing} />
        </main>
        {palette && <Palette onClose={() => setPalette(false)} />}
      </Entries.Provider>
    </div>
  );
}

/** Routed renders a screen again when the query changes, because the screen's links contain the query. */
function Routed({ content }: { content: Content }) {
  useRoute();
  return isValidElement(content) ? cloneElement(content) : content; // Preact would skip an identical element
}

/** Health shows the cluster's status, and keeps it fresh for all screens. */
function Health() {
  const { data } = useGet<Status>(may("GET /status") && "/status", {}, pace.live);
  const unknown = useStore(overdue).has("/status");
  useLayoutEffect(() => status.set(data), [data]);
  if (!data) return null;
  const alone = data.health === "healthy" && isSingle(data);
  return (
    <a href={may("GET /nodes") ? to("/cluster") : undefined}>
      <Badge tone={unknown ? "plain" : alone ? "warn" : healthTone[data.health]}>
        {unknown ? t("No answer") : t("{0} · via {1}", alone ? t("No standby") : label(data.health), data.node)}
      </Badge>
    </a>
  );
}

function Banners() {
  const cluster = useStore(status);
  const late = useStore(overdue);
  return (
    <div class="banners" role="status">
      {late.size > 0 && (
        <p class="notice warn">
          {t(
            "The node is not responding. This page was last updated at {0}. Trying the other nodes…",
            clock(Math.min(...late.values())),
          )}
        </p>
      )}
      {cluster?.health === "no-quorum" && (
        <p class="notice bad">
          {t(
            "The cluster has no quorum, so you cannot make changes. This page shows the data of node {0} as of {1}.",
            cluster.node,
            clock(cluster.at),
          )}
        </p>
      )}
      {cluster?.game && (
        <p class="notice warn">{t("Faults are being injected by {0}: {1}", cluster.game.by, cluster.game.faults.join(", "))}</p>
      )}
    </div>
  );
}

function Preferences() {
  const english = language.value === "en";
  return (
    <span class="row">
      <select class="quiet" aria-label={t("Theme")} value={theme.value} onChange={(e) => theme.set(e.currentTarget.value)}>
        <option value="light dark">{t("Auto")}</option>
        <option value="light">{t("Light")}</option>
        <option value="dark">{t("Dark")}</option>
      </select>
      <Task quiet title={english ? "中文" : "English"} run={() => setLanguage(english ? "zh-CN" : "en")} />
    </span>
  );
}

/** useKeys handles the keys that the help screen lists. */
function useKeys(openPalette: () => void) {
  useEffect(() => {
    function onKey(event: KeyboardEvent) {
      const scope = [...document.querySelectorAll("main, dialog[open]")].at(-1)!;
      const stepRow = (by: number) => {
        const rows = [...scope.querySelectorAll<HTMLElement>(".linked td:first-child a")];
        rows[rows.indexOf(document.activeElement as HTMLElement) + by]?.focus();
      };
      const keys: Record<string, () => void> = {
        "Ctrl-k": openPalette,
        "/": () => scope.querySelector<HTMLElement>("input[type=search], form input")?.focus(),
        "?": () => go(to("/help")),
        j: () => stepRow(1),
        k: () => stepRow(-1),
      };
      const control = event.ctrlKey || event.metaKey;
      const action = keys[control ? `Ctrl-${event.key}` : event.key];
      if (!action || (!control && (event.target as Element).matches("input, select, textarea"))) return;
      event.preventDefault();
      action();
    }
    addEventListener("keydown", onKey);
    return () => removeEventListener("keydown", onKey);
  }, []);
}
