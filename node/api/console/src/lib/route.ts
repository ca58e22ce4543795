// The URL fragment (#/path?query) determines what a screen shows, so any view can be shared as a link.
import { Store, useStore } from "./store";
import { confirmLeaving, unsavedForm } from "./unsaved";

export type Query = Record<string, string | number | boolean | undefined>;

function parse(link = location.hash) {
  const [path, query] = link.slice(1).split("?");
  return { path: path || "/", query: Object.fromEntries(new URLSearchParams(query)) };
}

const route = new Store(parse());
addEventListener("hashchange", () => {
  if (!unsavedForm()) return route.set(parse());
  // The browser has already changed the URL. Restore it until the user has decided whether to discard the input.
  const link = location.hash || "#/";
  history.replaceState(null, "", here({}));
  confirmLeaving(() => go(link));
});

export const useRoute = () => useStore(route);

const currentPath = new Store(route.value.path);
route.subscribe(({ path }) => currentPath.set(path));

/** usePath returns the route's path. Unlike useRoute, it does not render again for each keystroke in a filter. */
export const usePath = () => useStore(currentPath);

/** withQuery appends the non-empty values to a path as query parameters. */
export function withQuery(path: string, query: Query = {}): string {
  const pairs = Object.entries(query).flatMap(([name, value]) => (value ? [[name, String(value)]] : []));
  return pairs.length ? `${path}?${new URLSearchParams(pairs)}` : path;
}

/** child is the path of one object in a collection. Names may come from a link, so they are escaped. */
export const child = (collection: string, name: string | number) => `${collection}/${encodeURIComponent(name)}`;

/** to returns the link to a screen. */
export const to = (path: string, query?: Query) => `#${withQuery(path, query)}`;

/** here returns the link to the current screen with some query parameters changed. */
export const here = (change: Query) => to(route.value.path, { ...route.value.query, ...change });

const typingPause = 250;
let unwritten: number | undefined; // timer for the pending update of the URL

function writeAddress() {
  if (unwritten) history.replaceState(null, "", here({}));
  forgetUnwritten();
}

function forgetUnwritten() {
  clearTimeout(unwritten);
  unwritten = undefined;
}

addEventListener("click", writeAddress, { capture: true });
addEventListener("popstate", forgetUnwritten);

export function go(link: string) {
  writeAddress();
  location.assign(link);
}

/**
 * refine changes query parameters without adding an entry to the browser's history, for example while typing.
 * Updating the URL is slow, so the update is delayed until the user pauses or clicks.
 */
export function refine(change: Query) {
  route.set(parse(here(change)));
  clearTimeout(unwritten);
  unwritten = setTimeout(writeAddress, typingPause);
}
