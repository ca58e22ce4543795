// Translation, and how numbers, money and times are written.
import { preference, Store } from "./store";

const preferred = preference("language", navigator.language.startsWith("zh") ? "zh-CN" : "en");
const catalogues: Record<string, Map<string, string>> = { en: new Map() };

/** language is the one whose texts are loaded and shown. */
export const language = new Store("en");

/** setLanguage changes the language, by default to the one that this browser had last. */
export async function setLanguage(name = preferred.value) {
  catalogues[name] ??= new Map(Object.entries(await (await fetch(`/${name}.json`)).json()));
  preferred.set(name);
  language.set(name);
}

/** t translates an English text and fills in {0}, {1} and so on. */
export function t(text: string, ...values: unknown[]): string {
  return (catalogues[language.value].get(text) ?? text).replace(/\{(\d)\}/g, (_, i) => String(values[i]));
}

const acronyms = /\b(cps|ip|nat|pai|ppi|rpid|s?rtp|sdp|sip|dtmf|id|asr|acd|pdd|totp|tls|udp|tcp|uri|url|csv|pdf)(?=s?\b)/g;

/** label turns a name of the API into a translated heading: max_cps becomes "Max CPS". */
export function label(name: string): string {
  const words = name
    .replace(/[-_.]/g, " ")
    .replace("addrs", "addresses")
    .replace(acronyms, (word) => word.toUpperCase());
  return t(words.charAt(0).toUpperCase() + words.slice(1));
}

const grouped = new Intl.NumberFormat("en", { maximumFractionDigits: 2 });
const pad = (n: number) => String(Math.floor(n)).padStart(2, "0");

export const count = (n = 0) => grouped.format(n);
export const percent = (n: number) => `${n.toFixed(1)} %`;
export const delay = (seconds = 0) => (seconds < 1 ? `${Math.round(seconds * 1000)} ms` : `${seconds.toFixed(1)} s`);

/** duration writes seconds as 3:07 or 1:03:07. */
export function duration(seconds = 0): string {
  const minutes = Math.floor(seconds / 60);
  return `${minutes < 60 ? minutes : `${Math.floor(minutes / 60)}:${pad(minutes % 60)}`}:${pad(seconds % 60)}`;
}

/** money writes an amount with all its digits. It works on the text, so nothing is rounded. */
export function money(amount = "0", currency = ""): string {
  const [whole, fraction = ""] = amount.split(".");
  return `${whole.replace(/\B(?=(\d{3})+$)/g, ",")}.${fraction.replace(/0+$/, "").padEnd(2, "0")} ${currency}`.trim();
}

/** aligned is money for a column: spaces as wide as digits put the decimal points below each other. */
export const aligned = (amount?: string, currency?: string) =>
  money(amount, currency).replace(/\.\d+/, (fraction) => fraction.padEnd(7, "\u2007"));

/** dateTime writes a time in the browser's zone, as 2027-01-04 06:00:00. */
export function dateTime(time?: string | number): string {
  if (!time) return "";
  const d = new Date(time);
  return `${d.getFullYear()}-${pad(d.getMonth() + 1)}-${pad(d.getDate())} ${pad(d.getHours())}:${pad(d.getMinutes())}:${pad(d.getSeconds())}`;
}

/** clock is dateTime without today's date. */
export const clock = (time?: string | number) => dateTime(time).replace(dateTime(Date.now()).slice(0, 11), "");

/** instant turns the value of a datetime-local input into RFC 3339. */
export const instant = (local?: string) => (local ? new Date(local).toISOString() : undefined);

/** contains reports whether each word of a filter occurs in one of the values. */
export function contains(filter: string, ...values: unknown[]): boolean {
  const text = values.join(" ").toLowerCase();
  return filter
    .toLowerCase()
    .split(" ")
    .every((word) => text.includes(word));
}
