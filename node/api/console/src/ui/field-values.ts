// How a form gets its values: every field's text passes through the reader of that field.
import { t } from "../lib/text";
import { leniently, type Reader } from "../lib/typed";

/** Values holds the non-empty fields of a form. */
export type Values = Record<string, string>;

export type FieldReader = {
  read: Reader;
  /** complete replaces a name by the one that the user means. It may ask the API. */
  complete?: (text: string) => Promise<string>;
};

/** readers holds the reader of each element with the class "field". */
export const readers = new WeakMap<Element, FieldReader>();

function fieldsOf(form: HTMLFormElement) {
  return [...form.querySelectorAll<HTMLInputElement>(".field [name]:enabled")].flatMap((control) => {
    const reader = readers.get(control.closest(".field")!);
    return reader && control.value ? { control, ...reader } : [];
  });
}

/** valuesOf returns the values of a form as the API takes them. A text that cannot be read stays as it is. */
export function valuesOf(form: HTMLFormElement): Values {
  const values = Object.fromEntries(new FormData(form)) as Values;
  for (const { control, read } of fieldsOf(form)) values[control.name] = leniently(read, control.value);
  return Object.fromEntries(Object.entries(values).filter(([, value]) => value));
}

/** unreadable returns a message for each field whose text cannot be read. */
export function unreadable(form: HTMLFormElement): Values {
  const messages: Values = {};
  for (const { control, read } of fieldsOf(form)) {
    try {
      if (!read(control.value) && control.required) messages[control.name] = t("This field cannot be empty.");
    } catch (error) {
      messages[control.name] = (error as Error).message;
    }
  }
  return messages;
}

/**
 * completeNames corrects the names in a form as if the user had typed them, and waits until the screen has followed. It returns
 * a message for each field whose name is ambiguous.
 */
export async function completeNames(form: HTMLFormElement) {
  const messages: Values = {};
  for (const { control, complete } of fieldsOf(form)) {
    const typed = control.value;
    const name = await complete?.(typed).catch((error) => void (messages[control.name] = error.message));
    if (!name || name === typed || control.value !== typed) continue;
    control.value = name;
    control.dispatchEvent(new Event("input", { bubbles: true }));
    await new Promise((rendered) => setTimeout(rendered));
  }
  return messages;
}
