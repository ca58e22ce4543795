// Readers of typed values. Each accepts what the console prints, and returns the text that the API takes.
import { dateTime, t } from "./text";
import { timeOf, zone } from "./zone";

/** A Reader throws an error that tells the user what to type instead. */
export type Reader = (text: string) => string;

/** leniently returns the text itself if it cannot be read. */
export function leniently(read: Reader, text: string): string {
  try {
    return read(text);
  } catch {
    return text;
  }
}

/** plain replaces full-width characters, the minus sign and special spaces by their ASCII forms. */
export const plain = (text: string) => text.normalize("NFKC").replace(/[−–]/g, "-").replaceAll("。", ".").trim();

/** readDecimal reads a number such as +1,234.50. It rejects 1,234, which means different numbers in different countries. */
export function readDecimal(text: string): string {
  const [, sign, whole, fraction] = /^([+-]?) ?([1-9]\d{0,2}(?:,\d{3})+|\d*)(?:\.(\d*))?$/.exec(plain(text)) ?? [];
  if (!(whole || fraction) || (!fraction && whole.split(",").length === 2))
    throw new Error(t("Enter a number with a decimal point, such as 1000.50 or 1,000.50."));
  return (sign === "-" ? "-" : "") + (whole.replaceAll(",", "") || "0") + (fraction ? `.${fraction}` : "");
}

/** readAmount reads an amount of money. It accepts the code of a currency only if that is the given currency. */
export function readAmount(text: string, currency = ""): string {
  if (/[\p{Sc}\p{sc=Han}]/u.test(text)) throw new Error(t("Enter the amount without a currency sign or name."));
  const [, before, amount, after] = /^([a-z]{3}\b)?(.*?)([a-z]{3})?$/is.exec(plain(text))!;
  const [digits, code] = [readDecimal(amount), (before ?? after)?.toUpperCase()];
  if (code && code !== currency.toUpperCase())
    throw new Error(currency ? t("This amount must be in {0}.", currency) : t("Enter the amount without its currency."));
  return digits;
}

/** readCount reads a whole number such as 1,000. */
export function readCount(text: string, min = -Infinity, max = Infinity): string {
  if (!/^[+-]?([1-9]\d{0,2}(,\d{3})+|\d+)$/.test(plain(text))) throw new Error(t("Enter a whole number."));
  const n = Number(plain(text).replaceAll(",", ""));
  if (n < min) throw new Error(t("Enter {0} or more.", min));
  if (n > max) throw new Error(t("Enter {0} or less.", max));
  return String(n);
}

/** readTime reads a time in the console's zone, and returns it in the format of RFC 3339. */
export function readTime(text: string): string {
  const time = timeOf(text);
  if (isNaN(time))
    throw new Error(t("Enter a time that exists in {0}, such as {1}.", zone.value, dateTime(Date.now()).slice(0, 16)));
  return new Date(time).toISOString();
}

/** readDay reads a date, or takes the date of a time. It returns the date in the form 2027-01-04. */
export function readDay(text: string): string {
  const time = timeOf(text);
  if (isNaN(time)) throw new Error(t("Enter a date such as {0}.", dateTime(Date.now()).slice(0, 10)));
  return dateTime(time).slice(0, 10);
}

/** isGrouped is true for one telephone number that is written in groups, such as +44 (0)20 7946 0001. */
const isGrouped = (text: string) => /^(\+|(?=.*\())[\d ()-]+\*?$/.test(text);

/** readList splits a list at commas, line breaks and spaces, but not at the spaces inside a telephone number. */
export const readList = (text = "") =>
  text
    .split(/[,\n，、]/)
    .flatMap((part) => (isGrouped(plain(part)) ? plain(part) : part.split(/\s+/)))
    .filter(Boolean);

/** digitsOf returns the digits and keys of a typed telephone number, for a search or a call. */
export const digitsOf = (text = "") =>
  plain(text)
    .replace(/(?<=\d ?)\(0\)/, "")
    .replace(/[^\d*#]/g, "");

/** searched returns a filter without the separators of a telephone number or of an amount, if it is one of these. */
export function searched(filter = ""): string {
  const text = plain(filter);
  if (/^[+-]?[\d,]+\.\d+( +[A-Z]{3})?$/.test(text)) return leniently(readDecimal, text.replace(/^-| +[A-Z]{3}$/g, ""));
  return (isGrouped(text) && digitsOf(text)) || filter.trim();
}
