// Sends requests to the cluster's API, retries them, and fails over to another node.
import { fieldTitle } from "./field-names";
import { framesType, unframe, type Unframed } from "./frames";
import { acceptWarnings, noteOutcome } from "./outcome";
import { serverText } from "./server-text";
import { Store } from "./store";
import { t } from "./text";
import type { Identity, PlannedRequest, Problem, Totals } from "./types";

export type List<T> = { items: T[]; next?: string; partial?: boolean; totals?: Totals };

/** identity is the signed-in user. It is null if nobody is signed in, and undefined until that is known. */
export const identity = new Store<Identity | null | undefined>(undefined);

/** commits counts the changes that this page knows about. Each increment makes the screen reload its data. */
export const commits = new Store(0);

/** refresh reloads all data on the screen. */
export const refresh = () => commits.set(commits.value + 1);

/** Refusal is a problem that the API has reported. Status 0 means that no node answered. */
export class Refusal extends Error {
  /** advice is the hint, unless it is the same for all errors of a kind. */
  readonly advice: string;

  constructor(readonly problem: Pick<Problem, "status" | "code" | "detail"> & Partial<Problem>) {
    const [first] = problem.errors ?? [];
    const restates = first && /^(body|query|path)\b|^[\w.[\]]+: /.test(problem.detail); // the detail only names the field's error
    super(
      restates ? `${fieldTitle(first.location)}: ${serverText(first.message)}`.replace(/^: /, "") : serverText(problem.detail),
    );
    const general = /^(correct the request|check the spelling|nothing was changed; resolve)/.test(problem.hint ?? "");
    problem.hint = problem.hint?.includes("openapi.json") ? "" : serverText(problem.hint);
    this.advice = general ? "" : problem.hint;
    for (const e of problem.errors ?? []) e.message = serverText(e.message);
  }

  /** decided is true if the rejection is final. After any other error, an earlier attempt may have succeeded. */
  get decided() {
    return !!this.problem.index;
  }

  /** transient is true if a retry may succeed, either at another node or a moment later. */
  get transient() {
    return [0, 421, 502, 503, 504].includes(this.problem.status);
  }
}

type Options = {
  body?: unknown;
  /** key is the idempotency key. The cluster applies a change only once, however often it is sent with this key. */
  key?: string;
  /** etag is the revision that the user has seen. Null means that the object must not exist yet. */
  etag?: string | null;
  /** token is an API token that is used instead of the session cookie. */
  token?: string;
  /** timeout is in milliseconds. It starts again whenever a long request reports its progress. */
  timeout?: number;
  signal?: AbortSignal;
  /** quiet skips the refresh of the screen, so that the caller can refresh once after a series of changes. */
  quiet?: boolean;
  /** confirmed is false to get the warnings about a change as a rejection, and true once the user has accepted them. */
  confirmed?: boolean;
  /** accepted lists the warnings that the user has already accepted. */
  accepted?: string[];
  onAnswer?: (headers: Headers) => void;
};

const answerTimeout = 6_000; // a node waits four seconds for a leader before it returns an error
export const transferTimeout = 600_000;
const retryFor = 15_000; // long enough for several leader elections
const retryPause = 300;

let origin = location.origin;

export const urlOf = (path: string) => `${origin}/api/v1${path}`;
export const newKey = () => crypto.getRandomValues(new BigUint64Array(2)).join("-");

const unreachable = (node: string) => new Refusal({ status: 0, code: "unreachable", detail: t("{0} does not answer.", node) });

/** send makes one request. If the node cannot answer, the next request goes to another node. */
export async function send(method: string, path: string, options: Options = {}): Promise<Unframed> {
  const { body, timeout = body instanceof Blob ? Math.max(transferTimeout, body.size / 1000) : answerTimeout } = options;
  const asked = origin;
  const silence = new AbortController();
  let timer: number;
  const alive = () => {
    clearTimeout(timer);
    timer = setTimeout(() => silence.abort(), timeout);
  };
  alive();
  const response = await fetch(urlOf(path), {
    method,
    headers: headersOf(method, options),
    body: body instanceof Blob ? body : JSON.stringify(body),
    signal: AbortSignal.any([silence.signal, options.signal ?? []].flat()),
  })
    .then((r) => (r.headers.get("Content-Type") === framesType ? unframe(r, alive) : r))
    .catch(() => undefined);
  options.signal?.throwIfAborted();
  if (response?.ok) return response;

  const problem = await response?.json().catch(() => (response as Unframed).problem);
  const refusal = problem ? new Refusal(problem) : unreachable(asked);
  if (refusal.transient && asked === origin) nextNode();
  if (refusal.problem.status === 401) identity.set(null);
  throw refusal;
}

function headersOf(method: string, { body, key, etag, confirmed, token = identity.value?.ticket }: Options): Headers {
  const headers = new Headers({ "X-Tandem-Progress": "1" });
  if (token) headers.set("Authorization", `Bearer ${token}`);
  if (key) headers.set("Idempotency-Key", key);
  if (confirmed !== undefined) headers.set("X-Tandem-Confirm", `${confirmed}`);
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

/** ask makes one request and returns the parsed body of the response. */
export async function ask<T>(method: string, path: string, options?: Options): Promise<T> {
  const asked = origin;
  const response = await send(method, path, options);
  options?.onAnswer?.(response.headers);
  // The timeout can also expire while the body is arriving.
  return response.json().catch(() => Promise.reject(response.problem ? new Refusal(response.problem) : unreachable(asked)));
}

/** retrying repeats a request for as long as a failover can take, and then throws the last error. */
export async function retrying<T>(request: () => Promise<T>, mayRetry = (error: Refusal) => error.transient): Promise<T> {
  for (const deadline = Date.now() + retryFor; ;) {
    try {
      return await request();
    } catch (error) {
      if ((error instanceof Refusal && !mayRetry(error)) || Date.now() >= deadline) throw error;
      await new Promise((resume) => setTimeout(resume, retryPause));
    }
  }
}

/**
 * change sends a change and waits until it is committed. During a failover, it retries with the same idempotency key.
 * If the change has a harmful effect, it asks the user first.
 */
export async function change<T>(method: string, path: string, options: Options = {}): Promise<T> {
  let headers: Headers;
  const keyed: Options = { key: newKey(), confirmed: false, ...options, onAnswer: (got) => (headers = got) };
  let inDoubt = false;
  const mayRetry = (error: Refusal) => {
    inDoubt ||= error.transient;
    return error.transient;
  };
  try {
    const answer = await retrying(() => ask<T>(method, path, keyed), mayRetry);
    noteOutcome(path, headers!, inDoubt);
    if (!options.quiet) refresh();
    return answer;
  } catch (error) {
    if (error instanceof Refusal && error.problem.warnings) {
      if (error.problem.warnings.some((text) => !options.accepted?.includes(text))) await acceptWarnings(error.problem.warnings);
      return change(method, path, { ...keyed, confirmed: true });
    }
    if (error instanceof Refusal && error.problem.code === "outdated") refresh();
    if (error instanceof Refusal && (error.decided || !inDoubt)) throw error;
  }
  throw new Refusal({
    status: 0,
    code: "unconfirmed",
    detail: t("No node has confirmed this change. It may or may not have been made."),
    hint: t("Keep this form open and submit it again. The change will not be applied twice."),
  });
}

/** submit sends a request that a preview can also show. */
export const submit = <T>({ method, path, body, if_match }: PlannedRequest, key: string) =>
  change<T>(method, path, { key, body, etag: if_match });

/** download saves an API response as a file. With a body, the request is a POST. */
export async function download(path: string, name: string, body?: Options["body"]) {
  const response = await send(body ? "POST" : "GET", path, { body, timeout: transferTimeout });
  save(await forExcel(await response.blob(), name), name);
}

export const byteOrderMark = "\ufeff"; // Excel needs it to read UTF-8

/** forExcel puts a byte order mark before a CSV file from a node, unless the file has only ASCII characters. */
export async function forExcel(content: Blob, name: string) {
  const step = 1 << 20;
  for (let at = 0; name.endsWith(".csv") && at < content.size; at += step) {
    const bytes = new Uint8Array(await content.slice(at, at + step).arrayBuffer());
    if (bytes.some((byte) => byte >= 0x80)) return new Blob([byteOrderMark, content], { type: content.type });
  }
  return content;
}

export function save(content: Blob, name: string) {
  const link = Object.assign(document.createElement("a"), { href: URL.createObjectURL(content), download: name });
  link.click();
  URL.revokeObjectURL(link.href);
}
