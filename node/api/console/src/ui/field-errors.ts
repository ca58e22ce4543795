// How an error finds the field that it is about.
import { Refusal } from "../lib/api";
import { isNamed, pathOf } from "../lib/field-names";
import { t } from "../lib/text";
import { readList } from "../lib/typed";
import { type Values, valuesOf } from "./field-values";

/** FieldError is an error that the console itself has found in the field with the given name. */
export class FieldError extends Error {
  constructor(
    readonly field: string,
    message: string,
  ) {
    super(message);
  }
}

/** Placed holds the messages for the fields by their names, and the error that is shown below the form. */
export type Placed = { error?: Error; fields?: Values };

export const marked = (fields: Values, hint?: string): Placed => ({
  fields,
  error: new Error([t("Correct the marked fields and try again."), hint].join(" ")),
});

/**
 * placeErrors assigns the errors of a rejected request to the fields of a form. An error belongs to the field that it names,
 * or else to the only field whose value it quotes. Other errors are shown below the form.
 */
export function placeErrors(form: HTMLFormElement, error: Error): Placed {
  const controls = [...form.querySelectorAll<HTMLInputElement>(".field [name]:enabled")];
  if (error instanceof FieldError && controls.some(({ name }) => name === error.field))
    return marked({ [error.field]: error.message });
  if (!(error instanceof Refusal)) return { error };

  const values = valuesOf(form);
  function holding(text: string, value?: string) {
    const quotes = (entry: string) => !!entry && (entry === value || text.includes(`"${entry}"`));
    const found = controls.filter(
      ({ name, type }) => type !== "password" && [values[name], ...readList(values[name])].some(quotes),
    );
    return found.length === 1 ? found[0] : undefined;
  }

  const { errors = [], code, status } = error.problem;
  if (!errors.length) {
    const control =
      ([404, 422].includes(status) || ["exists", "conflict"].includes(code)) && !error.problem.gaps && holding(error.message);
    return control ? marked({ [control.name]: error.message }, error.advice) : { error };
  }
  const fields: Values = {};
  const unplaced = errors.filter(({ location, message, value }) => {
    const [path, index] = pathOf(location);
    const control =
      controls.find(({ name }) => name === path) ??
      controls.find((c) => c.closest<HTMLElement>(".field")!.dataset.for?.split(" ").includes(path)) ??
      controls.find(({ name }) => isNamed(name, path)) ??
      holding(message, value);
    if (control) fields[control.name] ??= index ? t("Entry {0}: {1}", Number(index) + 1, message) : message;
    return !control;
  });
  if (!unplaced.length) return marked(fields, error.advice);
  return { fields, error: unplaced.length < errors.length ? new Refusal({ ...error.problem, errors: unplaced }) : error };
}
