// The connection to the cluster: requests, their repetition, and the change to another node.
import { Store } from "./store";
import { t } from "./text";
import type { Identity, Problem } from "./types";

export type List<T> = { items: T[]; next?: string; partial?: boolean };

/** identity is who is signed in; null: nobody; undefined: not known yet. */
export const identity = new Store<Identity | null | undefined>(undefined);

/** commits counts the changes that this page knows of. */
export const commits = new Store(0);

/** refresh has everything on the screen read again. */
export const refresh = () => commits.set(commits.value + 1);

/** Refusal is a problem that the API has reported. Status 0 means that no node answered. */
export class Refusal extends Error {
  constructor(readonly problem: Pick<Problem, "status" | "code" | "detail" | "hint" | "errors" | "index">) {
    super(problem.detail);
  }

  /** decided: the cluster has said no for good. Other refusals leave open what became of an earlier attempt. */
  get decided() {
    return !!this.problem.index && this.problem.code !== "key-reused";
  }

  /** transient: another node, or this one a moment later, may do it. */
  get transient() {
    return [0, 421, 502, 503, 504].includes(this.problem.status);
  }
}

type Options = {
  body?: unknown;
  /** key makes the cluster carry out a change once, however often it is sent. */
  key?: string;
  /** etag is the revision that the user has seen; null: the object must not exist. */
  etag?: string | null;
  /** token is used in place of the session. */
  token?: string;
  timeout?: number;
};

const answerTimeout = 6_000; // a node waits four seconds for a leader before it says so
export const transferTimeout = 600_000;
const retryFor = 15_000; // several elections long
const retryPause = 300;

let origin = location.origin;

export const urlOf = (path: string) => `${origin}/api/v1${path}`;
export const newKey = () => crypto.getRandomValues(new BigUint64Array(2)).join("-");

/** send makes one request. If the node cannot answer, the next request goes to another. */
export async function send(method: string, path: string, options: Options = {}): Promise<Response> {
  const { body, timeout = body instanceof Blob ? transferTimeout : answerTimeout } = options;
  const asked = origin;
  const response = await fetch(urlOf(path), {
    method,
    headers: headersOf(method, options),
    body: body instanceof Blob ? body : JSON.stringify(body),
    signal: AbortSignal.timeout(timeout),
  }).catch(() => undefined);
  if (response?.ok) return response;

  const problem = await response?.json().catch(() => undefined);
  const refusal = new Refusal(problem ?? { status: 0, code: "unreachable", detail: t("{0} does not answer.", asked) });
  if (refusal.transient && asked === origin) nextNode();
  if (refusal.problem.status === 401) identity.set(null);
  throw refusal;
}

function headersOf(method: string, { body, key, etag, token = identity.value?.ticket }: Options): Headers {
  const headers = new Headers();
  if (token) headers.set("Authorization", `Bearer ${token}`);
  if (key) headers.set("Idempotency-Key", key);
  if (etag) headers.set("If-Match", etag);
  if (etag === null) headers.set("If-None-Match", "*");
  if (body instanceof Blob) headers.set("Content-Type", "application/octet-stream");
  else if (body) headers.set("Content-Type", method === "PATCH" ? "application/merge-patch+json" : "application/json");
  return headers;
}

function nextNode() {
  const origins = [...new Set([location.origin, ...(identity.value?.origins ?? [])])];
  origin = origins[(origins.indexOf(origin) + 1) % origins.length];
}

/** ask makes one request and returns its answer. */
export const ask = async <T>(method: string, path: string, options?: Options): Promise<T> =>
  (await send(method, path, options)).json();

/** change returns when a change is committed. Through a failover it repeats the request under one key. */
export async function change<T>(method: string, path: string, options: Options = {}): Promise<T> {
  const keyed = { key: newKey(), ...options };
  for (const deadline = Date.now() + retryFor; Date.now() < deadline;) {
    try {
      const answer = await ask<T>(method, path, keyed);
      refresh();
      return answer;
    } catch (error) {
      if (error instanceof Refusal && error.problem.code === "outdated") refresh();
      if (error instanceof Refusal && !error.transient) throw error;
      await new Promise((resume) => setTimeout(resume, retryPause));
    }
  }
  throw new Refusal({
    status: 0,
    code: "unconfirmed",
    detail: t("No node has confirmed this change. It may or may not have been made."),
    hint: t("Leave this form open and send it again: it will not be made twice."),
  });
}

/** download saves an answer of the API as a file. */
export async function download(path: string, name: string) {
  save(await (await send("GET", path, { timeout: transferTimeout })).blob(), name);
}

export function save(content: Blob, name: string) {
  const link = Object.assign(document.createElement("a"), { href: URL.createObjectURL(content), download: name });
  link.click();
  URL.revokeObjectURL(link.href);
}
