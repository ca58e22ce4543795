// Texts that the server writes in English: errors, hints, alarms and the reasons for rejected calls.
import { settingNamed } from "./field-names";
import { catalogue, label, language, localTimes, t } from "./text";

/** commandLine matches the parts of a hint that apply only to the command line or the API. The console hides them. */
const commandLine = /(^|: )(tandem|systemctl|journalctl|chronyc|ip) .*$| \(--[^)]*\)/g;

/** verb matches a verb of a Go format string, such as %q or %.0f. */
const verb = /%[[\]\d.*]*[a-z%]/g;
const printed: Record<string, string> = { "%": "%", q: '("(?:[^"\\\\]|\\\\.)*"|\'.\')', d: "(-?\\d+)", f: "(-?[\\d.]+)" };

type Format = { pattern: RegExp; translation: string; weight: number };
const formats: Record<string, Format[]> = {};

/** compile returns the entries of the catalogue whose key is a Go format string, with the most specific first. */
function compile(): Format[] {
  const entries = [...catalogue()].filter(([key]) => key.search(verb) >= 0);
  const compiled = entries.map(([key, translation]) => {
    const verbs = key.match(verb)!.map((v) => printed[v.slice(-1)] ?? "(.*?)");
    const source = key.split(verb).map((literal, i) => literal.replace(/[^\w ]/g, "\\$&") + (verbs[i] ?? ""));
    return { pattern: new RegExp(`^${source.join("")}$`), translation, weight: key.replace(verb, "").length };
  });
  return compiled.sort((a, b) => b.weight - a.weight);
}

function translate(text: string): string {
  if (!text.includes(" ")) return text; // a name or a number
  const exact = catalogue().get(text);
  if (exact) return exact;
  for (const { pattern, translation } of (formats[language.value] ??= compile())) {
    const values = pattern.exec(text);
    if (values) return translation.replace(/\{(\d)\}/g, (_, i) => translate(values[Number(i) + 1]));
  }
  // The gateways that a call has skipped, as in ": a (is disabled), b (is closed)".
  if (/^: \S+ \(.*\)$/.test(text)) return text.replace(/(?<=\S \()(?:[^()]|\([^()]*\))*(?=\))/g, translateReason);
  const [, kind, name] = /^([A-Za-z ]+) ("[^"]*")$/.exec(text) ?? []; // an object, such as routing gateway "telco"
  if (kind && /[^ -~]/.test(label(kind))) return `${label(kind)} ${name}`;
  // An error often starts with the value that it is about, or with its context, as in "currency: is required".
  return text.replace(/^("(?:[^"\\]|\\.)*" |.*?: )(.+)/, (_, context, cause) => context + translate(cause));
}

/** translateReason also translates a single word, which cannot be a name here. */
export const translateReason = (text: string) =>
  text.includes(" ") || !/[^ -~]/.test(label(text)) ? translate(text) : label(text);

/** networkErrors rewords the errors of Go's network code, which the server passes on. */
const networkErrors = (): [RegExp, string][] => [
  [/\b(dial|read|write) (tcp|udp)[46]? |(?<=: )(connect|read|write): |\b(Get|Post|Put) (?=")/g, ""],
  [/context deadline exceeded( \(Client[^)]*\))?|i\/o timeout/g, t("no answer in time")],
  [/context canceled/g, t("the request was cancelled")],
  [/connection refused/g, t("connection refused")],
  [/connection reset by peer|broken pipe|(unexpected )?\bEOF$/g, t("the other side closed the connection")],
  [/no such host/g, t("the host name was not found")],
  [/no route to host|network is unreachable/g, t("the address cannot be reached")],
];

/** settingName matches a name such as no_rest, unless it is quoted or part of a longer term. */
const settingName = /(?<![\w"./=@-])[a-z]+(_[a-z]+)+(?![\w"/=@-]|\.\w)/g;

/**
 * serverText prepares a text from the server for display: in the user's language and time zone, and with the titles that
 * settings have in forms. Parts without a translation stay in English.
 */
export function serverText(text = ""): string {
  const translated = localTimes(translate(text.replace(commandLine, ""))).replace(settingName, (name) => {
    const setting = settingNamed(name);
    return setting ? `“${t(setting.label)}”` : name;
  });
  return networkErrors().reduce((result, [raw, words]) => result.replace(raw, words), translated);
}

/** sentence is like serverText, for a text that stands alone and so begins with a capital letter. */
export const sentence = (text = "") => serverText(text).replace(/^[a-z]/, (letter) => letter.toUpperCase());
