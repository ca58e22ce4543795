// Translation, and the formatting of numbers, money and times.
import { preference, Store } from "./store";
import { timeOf, wallText } from "./zone";

const preferred = preference("language", navigator.language.startsWith("zh") ? "zh-CN" : "en");
const catalogues: Record<string, Map<string, string>> = { en: new Map() };

/** language is the language in which the console is currently shown. */
export const language = new Store("en");

/** setLanguage changes the language. The default is the language that was last used in this browser. */
export async function setLanguage(name = preferred.value) {
  catalogues[name] ??= new Map(Object.entries(await (await fetch(`/${name}.json`)).json()));
  preferred.set(name);
  language.set(name);
}

/** catalogue returns the translations of the current language by their English text. */
export const catalogue = () => catalogues[language.value];

/** t translates an English text and fills in {0}, {1} and so on. */
export function t(text: string, ...values: unknown[]): string {
  return (catalogue().get(text) ?? text).replace(/\{(\d)\}/g, (placeholder, i) =>
    i < values.length ? String(values[i]) : placeholder,
  );
}

const acronyms =
  /\b(cps|ip|nats|nat|otlp|hep|pai|ppi|rpid|s?rtp|sdp|sip|dtmf|did|id|asr|acd|pdd|totp|tls|udp|tcp|uri|url|csv|pdf)(?=s?\b)/g;

/** label turns an API field name into a translated heading. For example, max_cps becomes "Max CPS". */
export function label(name: string): string {
  const words = name
    .replace(/[-_.]/g, " ")
    .replace("addrs", "addresses")
    .replace(acronyms, (word) => word.toUpperCase());
  return t(words.charAt(0).toUpperCase() + words.slice(1));
}

// A very small amount keeps its first digit, so that it is not shown as 0.
const grouped = new Intl.NumberFormat("en", {
  maximumFractionDigits: 2,
  maximumSignificantDigits: 1,
  roundingPriority: "morePrecision",
});
const pad = (n: number) => String(Math.floor(n)).padStart(2, "0");

export const count = (n = 0) => grouped.format(n);
export const percent = (n: number) => `${n.toFixed(1)} %`;
export const delay = (seconds = 0) => (seconds < 1 ? `${Math.round(seconds * 1000)} ms` : `${seconds.toFixed(1)} s`);

/** codecs names a call's codec, or the caller's and the callee's codec if the call is transcoded. */
export const codecs = ({ codec, caller_codec }: { codec?: string; caller_codec?: string }) =>
  caller_codec && caller_codec !== codec ? `${caller_codec} → ${codec}` : codec;

/** storedText formats the values that header rules have stored. */
export const storedText = (stored?: Record<string, string>) =>
  stored &&
  Object.entries(stored)
    .map(([name, value]) => `${name}=${value}`)
    .join(", ");

/** duration formats seconds as 3:07 or 1:03:07. */
export function duration(seconds = 0): string {
  const minutes = Math.floor(seconds / 60);
  return `${minutes < 60 ? minutes : `${Math.floor(minutes / 60)}:${pad(minutes % 60)}`}:${pad(seconds % 60)}`;
}

/** money formats an amount with all its digits. It works on the decimal string, so nothing is rounded. */
export function money(amount = "0", currency = ""): string {
  const [whole, fraction = ""] = amount.split(".");
  return `${whole.replace(/\B(?=(\d{3})+$)/g, ",")}.${fraction.replace(/0+$/, "").padEnd(2, "0")} ${currency}`.trim();
}

const twoDecimals = new Intl.NumberFormat("en", { minimumFractionDigits: 2, maximumFractionDigits: 2, signDisplay: "negative" });

/** cents formats a balance or a total, rounded to two decimals. Prices and call charges keep all their digits. */
export const cents = (amount = "0", currency = "") => `${twoDecimals.format(amount as `${number}`)} ${currency}`.trim();

/** plus adds two amounts exactly. */
export function plus(a: string, b: string): string {
  const micros = (amount: string, [whole, fraction = ""] = amount.split(".")) => BigInt(whole + fraction.padEnd(6, "0"));
  return String(micros(a) + micros(b)).replace(/\d+/, (digits) => digits.padStart(7, "0").replace(/\d{6}$/, ".$&"));
}

/** aligned formats an amount for a table column. It pads with digit-wide spaces so that the decimal points line up. */
export const aligned = (amount?: string, currency?: string) =>
  money(amount, currency).replace(/\.\d+/, (fraction) => fraction.padEnd(7, "\u2007"));

/** dateTime formats a time in the console's time zone, as 2027-01-04 06:00:00. A text that is not a time stays as it is. */
export function dateTime(time?: string | number): string {
  const at = typeof time === "string" ? timeOf(time) : time;
  return at ? wallText(at) : String(time || "");
}

/** localTimes moves the times in a text from the server, which are in UTC, to the console's time zone. */
export const localTimes = (text: string) =>
  text.replace(/\d{4}-\d\d-\d\d[T ]\d\d:\d\d(:[\d.]+)?(Z| UTC)\b/g, (time) => dateTime(time));

/** clock is like dateTime, but leaves out the date if it is today. */
export const clock = (time?: string | number) => dateTime(time).replace(dateTime(Date.now()).slice(0, 11), "");

/** instant turns a time in the console's time zone into RFC 3339. A text that is not a time stays, for the API to reject. */
export function instant(text?: string) {
  const time = timeOf(text ?? "");
  return isNaN(time) ? text || undefined : new Date(time).toISOString();
}

/** contains reports whether each word of a filter occurs in one of the values. */
export function contains(filter: string, ...values: unknown[]): boolean {
  const text = values.join(" ").toLowerCase();
  return filter
    .toLowerCase()
    .split(/\s/)
    .every((word) => text.includes(word));
}

/** protocolName returns the display name of a signalling protocol. A gateway without a protocol uses SIP. */
export const protocolName = (protocol?: string) =>
  protocol === "h323" ? "H.323" : protocol === "websocket" ? "WebSocket" : "SIP";
