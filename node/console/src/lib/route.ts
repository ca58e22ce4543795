// All that a screen shows follows from the address, #/path?query, so every state can be sent to a colleague.
import { Store, useStore } from "./store";

export type Query = Record<string, string | number | boolean | undefined>;

function parse() {
  const [path, query] = location.hash.slice(1).split("?");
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

export const go = (link: string) => location.assign(link);

/** refine changes values without a new entry in the browser's history, as typing should. */
export function refine(change: Query) {
  history.replaceState(null, "", here(change));
  route.set(parse());
}
