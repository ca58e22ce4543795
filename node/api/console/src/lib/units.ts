// Durations and sizes in the units that people use. The API counts each value in one fixed unit, such as seconds.
import { t } from "./text";
import { plain, readDecimal } from "./typed";

/** Each scale lists its units from the smallest to the largest, with their sizes. */
const scales: Record<string, number>[] = [
  { ms: 1, s: 1000, min: 60_000, h: 3_600_000, days: 86_400_000 },
  { bytes: 1, kB: 1e3, MB: 1e6, GB: 1e9, TB: 1e12 },
];

const aliases: Record<string, string> = { seconds: "s", m: "min", minutes: "min", hours: "h", d: "days", day: "days" };
const symbol = (unit: string) => aliases[unit] ?? unit;
const scaleOf = (unit: string) => scales.find((scale) => symbol(unit) in scale) ?? {};

const isNumber = (text: string) => /^\d*\.?\d+$/.test(text);

/** unitsFrom returns a unit and the larger units of its scale. It returns none for a unit such as "calls". */
export function unitsFrom(unit = ""): string[] {
  const units = Object.keys(scaleOf(unit));
  return units.slice(units.indexOf(symbol(unit)));
}

/** convert expresses a value in another unit of the same scale. It rounds away the errors of binary fractions. */
const convert = (value: number, from: string, to: string) =>
  Number(((value * scaleOf(from)[symbol(from)]) / scaleOf(to)[symbol(to)]).toPrecision(15));

/** simplest expresses a value in the largest unit that keeps it whole: 30000 seconds are 500 min. */
export function simplest(value: string, unit: string): [value: string, unit: string] {
  const whole = (to: string) => Number.isInteger(convert(+value, unit, to));
  const best = isNumber(value) && +value > 0 && unitsFrom(unit).findLast(whole);
  return best ? [String(convert(+value, unit, best)), best] : [value, symbol(unit)];
}

/** quantity formats a setting exactly, with its unit. A word such as "None" is returned without a unit. */
export function quantity(value: string, unit = ""): string {
  if (!unit || !/\d$/.test(value)) return value;
  const [amount, best] = simplest(value, unit);
  return amount === "1" && best === "days" ? t("1 day") : `${amount} ${t(best)}`;
}

/** parseQuantity splits a default or an example such as "3600 s" or "500m". A plain number has the given unit. */
export function parseQuantity(text = "", unit = ""): [value: string, unit: string] | undefined {
  const [, value, own] = /^([\d.]+) ?([a-zA-Z]*)$/.exec(text) ?? [];
  return value && unitsFrom(own || unit).length ? simplest(value, own || unit) : undefined;
}

/** size formats a measured number of bytes, rounded to one decimal. */
export function size(bytes: number): string {
  const unit = unitsFrom("kB").findLast((to) => convert(bytes, "bytes", to) >= 1) ?? "kB";
  return `${convert(bytes, "bytes", unit).toFixed(1)} ${unit}`;
}

/**
 * readQuantity reads a duration or a size, such as 90, 1.5 h, 1h30m or 1:30, and returns it in the given unit. A plain number
 * has the unit that the user has chosen. 1:30 is one minute and 30 seconds, as in a list of calls, but one hour and 30
 * minutes if the chosen unit is hours or days.
 */
export function readQuantity(text: string, unit: string, chosen = unit): string {
  const scale = Object.keys(scaleOf(unit));
  const clock = plain(text).replace(/^\d+:\d\d$/, ["h", "days"].includes(chosen) ? "$&:00" : "$&");
  const typed = clock.replace(/^(?:(\d+):)?(\d+):([0-5]\d(?:\.\d+)?)$/, (_, h = 0, m, s) => `${h} h ${m} min ${s} s`);
  const terms = [...typed.matchAll(/([\d.,]+) ?([^\d\s.,]*) ?/gy)].map(([term, amount, word]) => ({
    term,
    amount,
    from: scale.find((u) => [u, t(u)].some((name) => name.toLowerCase() === symbol((word || chosen).toLowerCase()))),
    bare: !word,
  }));
  if (terms.map(({ term }) => term).join("") !== typed || terms.some(({ from, bare }) => !from || (bare && terms.length > 1)))
    throw new Error(t("Enter a number, with or without one of these units: {0}", scale.map((u) => t(u)).join(", ")));
  const sum = terms.reduce((sum, { amount, from }) => sum + convert(+readDecimal(amount), from!, unit), 0);
  return typed && String(Number(sum.toPrecision(15)));
}

/** withoutUnit removes a unit that has no scale, as in "30 calls" or "5 %". */
export const withoutUnit = (text: string, unit: string) =>
  plain(text).replace(/(?<=\d) ?(\D+)$/, (all, word) => ([unit, t(unit), unit === "percent" && "%"].includes(word) ? "" : all));
