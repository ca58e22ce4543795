// Loads data from the API, and polls for updates while the screen is visible.
import { useLayoutEffect, useState } from "preact/hooks";
import { ask, commits, type List, Refusal, send } from "./api";
import { setWorking } from "./frames";
import { type Query, withQuery } from "./route";
import { Store, useStore } from "./store";
import type { Status } from "./types";

/** pace holds the polling intervals, in milliseconds. */
export const pace = { live: 2_000, normal: 10_000, once: Infinity };
const retryPause = 500;

/** status is the summary of the cluster's state. The frame around all screens polls it. */
export const status = new Store<Status | undefined>(undefined);

/** overdue maps each request that is currently failing to the time of its last success. */
export const overdue = new Store(new Map<string, number>());

function setOverdue(key: string, since?: number) {
  if (overdue.value.get(key) === since) return;
  const next = new Map(overdue.value);
  if (since) next.set(key, since);
  else next.delete(key);
  overdue.set(next);
}

/** rejected is the last rejection of a request that a screen has made to load its data. A search form marks the fields in it. */
export const rejected = new Store<Refusal | undefined>(undefined);

/** stale is true while the data still belongs to the previous request, for example to another period. */
export type Loaded<T> = { data?: T; error?: Error; stale?: boolean };

/**
 * useLoad calls load when key changes, after each commit, and at the interval given by every. If a request fails with a
 * transient error, the previous data stays on the screen. The signal tells load that its result is no longer needed,
 * and load can show a first part of its result.
 */
export function useLoad<T>(
  key: string | false,
  load: (signal: AbortSignal, show: (part: T) => void) => Promise<T>,
  every = pace.normal,
): Loaded<T> {
  const [loaded, setLoaded] = useState<Loaded<T> & { key?: string }>({});
  useLayoutEffect(() => {
    if (!key) return setLoaded({});
    let timer: number;
    let round: AbortController | undefined; // only the newest request counts
    let fresh = Date.now();
    let own: Refusal | undefined;
    const withdraw = () => own && rejected.value === own && rejected.set(undefined);

    const refresh = async () => {
      clearTimeout(timer);
      if (document.hidden) return;
      round?.abort();
      const { signal } = (round = new AbortController());
      const result: Loaded<T> = await load(signal, (data) => signal.aborted || setLoaded({ data, key })).then(
        (data) => ({ data }),
        (error) => ({ error }),
      );
      if (signal.aborted) return;
      const failing = result.error instanceof Refusal && result.error.transient;
      if (!failing) {
        fresh = Date.now();
        setLoaded({ ...result, key });
        withdraw();
        if (result.error instanceof Refusal && result.error.problem.errors) rejected.set((own = result.error));
      }
      setOverdue(key, failing ? fresh : undefined);
      if (failing || every !== pace.once) timer = setTimeout(refresh, failing ? retryPause : every);
    };

    refresh();
    document.addEventListener("visibilitychange", refresh);
    return () => {
      round?.abort();
      clearTimeout(timer);
      setOverdue(key);
      withdraw();
      document.removeEventListener("visibilitychange", refresh);
    };
  }, [key, every, useStore(commits)]);
  return { ...loaded, stale: !!key && loaded.key !== key };
}

// Without a quorum, a node cannot confirm that its data is current. The console then accepts stale data and shows a
// warning banner.
export const reading = (path: string, query?: Query) =>
  withQuery(path, { ...query, consistency: status.value?.health === "no-quorum" && "stale" });

export const get = <T>(path: string, query?: Query, timeout?: number, signal?: AbortSignal) =>
  ask<T>("GET", reading(path, query), { timeout, signal });

/** useGet polls a path of the API. If path is false, it loads nothing. */
export const useGet = <T>(path: string | false, query?: Query, every?: number) =>
  useLoad(path && withQuery(path, query), () => get<T>(path as string, query), every);

export const useList = <T>(path: string | false, query?: Query, every?: number) => useGet<List<T>>(path, query, every);

/** useObject polls an object, and returns it with its revision (ETag). */
export const useObject = <T>(path: string) =>
  useLoad(path, async () => {
    const response = await send("GET", reading(path));
    return { object: (await response.json()) as T, etag: response.headers.get("ETag") ?? undefined };
  });

// A node ends a page of a search after half a second, so the first short page already counts as slow.
const slowSearch = 400;

/**
 * getPages loads pages of a list until it has the wanted number of items or reaches the end. A search can return short
 * or empty pages for a long time, so show receives the items that have been found so far.
 */
export async function getPages<T>(
  path: string,
  query: Query,
  wanted: number,
  signal?: AbortSignal,
  show?: (part: List<T>) => void,
): Promise<List<T>> {
  let list: List<T> = { items: [] };
  const job = { began: Date.now() };
  try {
    do {
      if (Date.now() - job.began > slowSearch) {
        setWorking(job, 0);
        if (list.items.length) show?.({ ...list, next: undefined });
      }
      const page = await get<List<T>>(path, { ...query, cursor: list.next, limit: Math.min(wanted, 1000) }, undefined, signal);
      list = { ...page, items: list.items.concat(page.items), partial: list.partial || page.partial };
    } while (list.next && list.items.length < wanted);
  } finally {
    setWorking(job);
  }
  return list;
}

export type Paged<T> = Loaded<List<T>> & { more?: () => void };

/** usePages polls a list. The list grows by one page whenever the user asks for more. */
export function usePages<T>(path: string, query: Query = {}, size = 100, every?: number): Paged<T> {
  const [limit, setLimit] = useState(size);
  const loaded = useLoad<List<T>>(
    withQuery(path, { ...query, limit }),
    (signal, show) => getPages<T>(path, query, limit, signal, every === pace.once ? show : undefined),
    every,
  );
  return { ...loaded, more: loaded.data?.next ? () => setLimit(limit + size) : undefined };
}
