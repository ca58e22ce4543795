// The one time zone in which the console shows and reads all times.
import { preference } from "./store";

export const browserZone = new Intl.DateTimeFormat().resolvedOptions().timeZone ?? "UTC";

/** zone is the name of the time zone, such as Europe/Berlin. */
export const zone = preference("time-zone", browserZone);

const day = 86_400_000;
const quarterHour = 900_000; // all zones change their offset at a multiple of this
const formats: Record<string, Intl.DateTimeFormat> = {};
let last = { key: "", offset: 0 }; // long lists ask for nearly the same time again and again

function offsetIn(text: string) {
  const [, sign, hours = 0, minutes = 0] = /([+-])(\d\d):?(\d\d)/.exec(text) ?? [];
  return (sign === "-" ? -60_000 : 60_000) * (60 * +hours + +minutes);
}

function offsetAt(time: number): number {
  const key = zone.value + Math.floor(time / quarterHour);
  if (key === last.key) return last.offset;
  const format = (formats[zone.value] ??= new Intl.DateTimeFormat("en", { timeZone: zone.value, timeZoneName: "longOffset" }));
  last = { key, offset: offsetIn(format.format(time)) };
  return last.offset;
}

/** wallText formats a time in milliseconds as 2027-01-04 06:00:00. */
export const wallText = (time: number) => new Date(time + offsetAt(time)).toISOString().slice(0, 19).replace("T", " ");

/** startOf returns the start of the hour or day that contains a time. The length of the unit is in milliseconds. */
export function startOf(time: number, length: number): number {
  const wall = time + offsetAt(time);
  return length < day
    ? time - (wall % length)
    : (fromWall(wall - (wall % length)) ?? fromWall(wall - (wall % length) + 3_600_000)!);
}

/** fromWall returns the first time at which the clocks show a value, or undefined if they skip it. */
const fromWall = (wall: number) =>
  [wall - offsetAt(wall - day), wall - offsetAt(wall + day)].find((time) => time + offsetAt(time) === wall);

const syntax =
  /^(?:(\d{4})[-/.年](\d\d?)[-/.月](\d\d?)日?)?[ T]*(?:(\d\d?):(\d\d)(?::(\d\d)(\.\d+)?)? ?(Z|UTC|[+-]\d\d:?\d\d)?)?$/i;

/**
 * timeOf reads a date, a time of today, or both, and returns milliseconds. A text that ends with an offset or with UTC is
 * not in the console's zone. The result is NaN if the text is invalid, or if the clocks skip that time.
 */
export function timeOf(text: string): number {
  const parts = syntax.exec(text.normalize("NFKC").trim());
  if (!parts?.[0]) return NaN;
  const [, , , , hours, minutes = 0, seconds = 0, fraction = 0, offset] = parts;
  const [year, month, date] = (parts[1] ? parts.slice(1, 4) : wallText(Date.now()).split(/[- ]/)).map(Number);
  const wall = Date.UTC(year, month - 1, date, +(hours ?? 0), +minutes, +seconds, 1000 * +fraction);
  const check = new Date(wall);
  if (check.getUTCMonth() !== month - 1 || check.getUTCDate() !== date || +minutes > 59 || +seconds > 59) return NaN;
  if (offset) return wall - offsetIn(offset);
  return fromWall(wall) ?? (hours ? NaN : fromWall(wall + 3_600_000)!); // in some zones, a day can begin at 01:00
}
