// All that a screen shows follows from the address, #/path?query, so every state can be sent to a colleague.
import { Store, useStore } from "./store";

export type Query = Record<string, string | number | boolean | undefined>;

function parse(link = location.hash) {
  const [path, query] = link.slice(1).split("?");
  return { path: path || "/", query: Object.fromEntries(new URLSearchParams(query)) };
}

const route = new Store(parse());
addEventListener("hashchange", () => route.set(parse()));

export const useRoute = () => useStore(route);

/** withQuery appends the values that are not empty. */
export function withQuery(path: string, query: Query = {}): string {
  const pairs = Object.entries(query).flatMap(([name, value]) => (value ? [[name, String(value)]] : []));
  return pairs.length ? `${path}?${new URLSearchParams(pairs)}` : path;
}

/** child is the path of one object in a collection. Names may come from a link, so they are escaped. */
export const child = (collection: string, name: string | number) => `${collection}/${encodeURIComponent(name)}`;

/** to is the link to a screen. */
export const to = (path: string, query?: Query) => `#${withQuery(path, query)}`;

/** here is the link to this screen with some values changed. */
export const here = (change: Query) => to(route.value.path, { ...route.value.query, ...change });

const typingPause = 250;
let unwritten: number | undefined; // the timer that brings the address in line with the route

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
 * refine changes values without a new entry in the browser's history, as typing should.
 * Writing the address is slow, so that waits for a pause or a click.
 */
export function refine(change: Query) {
  route.set(parse(here(change)));
  clearTimeout(unwritten);
  unwritten = setTimeout(writeAddress, typingPause);
}
