// Forms, and buttons that ask for confirmation before they make a change.
import { createContext } from "preact";
import { useContext, useEffect, useId, useLayoutEffect, useRef, useState } from "preact/hooks";
import { identity, newKey, Refusal } from "../lib/api";
import { rejected } from "../lib/data";
import { may } from "../lib/session";
import { useStore } from "../lib/store";
import { t } from "../lib/text";
import { readAmount, readCount, readDay, type Reader, readTime } from "../lib/typed";
import { readQuantity, unitsFrom, withoutUnit } from "../lib/units";
import { leaving } from "../lib/unsaved";
import { zone } from "../lib/zone";
import { Failure, reporting } from "./feedback";
import { marked, type Placed, placeErrors } from "./field-errors";
import { completeNames, readers, unreadable, type Values, valuesOf } from "./field-values";
import { type Content, Dialog } from "./layout";
import { type Choices, nameMeant, Picker } from "./picker";
import { Quantity } from "./quantity";
import { TimeInput, timeText } from "./time-input";

export { type Values, valuesOf };

type FormProps = {
  submit: string;
  /**
   * run submits the form. Retries get the same idempotency key until the cluster has accepted or rejected the change.
   */
  run: (values: Values, key: string) => unknown;
  onInput?: (form: HTMLFormElement) => void;
  inline?: boolean;
  /** query is set for a form that saves nothing, so that leaving it needs no confirmation. */
  query?: boolean;
  danger?: boolean;
  disabled?: boolean;
  footer?: Content;
  children?: Content;
};

/** FieldErrors holds the error messages of the last rejected request, by field name. */
const FieldErrors = createContext<Values>({});

const SetReady = createContext((_: boolean) => {});

/** usePrerequisite disables the submit button of the surrounding form until met is true. A form can have one prerequisite. */
export function usePrerequisite(met: boolean) {
  const setReady = useContext(SetReady);
  useLayoutEffect(() => setReady(met), [met]);
}

export function Form({ submit, run, onInput, inline, query, danger, disabled, footer, children }: FormProps) {
  const [state, setState] = useState<Placed & { busy?: boolean }>({});
  const latestRun = useRef(run);
  latestRun.current = run;
  const [ready, setReady] = useState(true);
  const key = useRef(newKey());
  const form = useRef<HTMLFormElement>(null);
  const saved = useRef("");
  const texts = (element: HTMLFormElement) => JSON.stringify(valuesOf(element));
  useLayoutEffect(() => void (saved.current = texts(form.current!)), []);
  // The fields show their errors only after this component has rendered, which is too late for a layout effect.
  useEffect(() => {
    const field = form.current!.querySelector(".field:has(.error)");
    field?.closest("details")?.setAttribute("open", "");
    // A field can have several controls, and its error may quote the value of one.
    const controls = [...(field?.querySelectorAll<HTMLInputElement>("input:not([type=hidden]), select, textarea") ?? [])];
    (
      controls.findLast(({ value }) => field!.querySelector(".error")!.textContent.includes(`"${value}"`)) ?? controls[0]
    )?.focus();
  }, [state.fields]);

  // Search forms and the sign-in form hold nothing that could be lost.
  const markUnsaved = (element: HTMLFormElement) =>
    element.toggleAttribute("data-unsaved", !inline && !query && !!identity.value && texts(element) !== saved.current);

  async function onSubmit(event: SubmitEvent) {
    event.preventDefault();
    const element = form.current!;
    const messages = unreadable(element);
    if (Object.keys(messages).length) return setState(marked(messages));
    setState({ busy: true });
    const ambiguous = await completeNames(element);
    if (Object.keys(ambiguous).length) return setState(marked(ambiguous));
    const sent = texts(element);
    element.removeAttribute("data-unsaved"); // run may navigate to another screen
    try {
      await latestRun.current(valuesOf(element), key.current);
      key.current = newKey();
      saved.current = sent;
      setState({});
    } catch (error) {
      if (error instanceof Refusal && error.decided) key.current = newKey();
      markUnsaved(element);
      setState(placeErrors(element, error as Error));
    }
  }

  function onEdit() {
    markUnsaved(form.current!);
    onInput?.(form.current!);
  }

  // A search form only changes the URL. Its errors arrive with the results.
  const failed = useStore(rejected);
  const fields = state.fields ?? ((inline || query) && failed && form.current && placeErrors(form.current, failed).fields);

  const question = useStore(leaving);
  return (
    <>
      <form ref={form} class={inline ? "inline" : "stack"} onSubmit={onSubmit} onInput={onEdit}>
        <FieldErrors.Provider value={fields || {}}>
          <SetReady.Provider value={setReady}>{children}</SetReady.Provider>
        </FieldErrors.Provider>
        <div class="submit">
          <Failure error={state.error} />
          <button class={danger ? "danger" : "primary"} onClick={ignoreSecondClick} disabled={disabled || !ready || state.busy}>
            {state.busy ? t("Waiting for the cluster…") : submit}
          </button>
          {footer}
        </div>
      </form>
      {question && question.form === form.current && <DiscardQuestion discard={question.proceed} />}
    </>
  );
}

function DiscardQuestion({ discard }: { discard: () => void }) {
  const stay = () => leaving.set(undefined);
  return (
    <Dialog title={t("Discard your changes?")} onClose={stay}>
      <p>{t("What you entered in this form has not been saved.")}</p>
      <div class="submit">
        <button class="primary" onClick={stay}>
          {t("Keep editing")}
        </button>
        <button onClick={discard}>{t("Discard changes")}</button>
      </div>
    </Dialog>
  );
}

export type InputProps = Choices & {
  name: string;
  title: string;
  value?: string;
  /** type selects the control and its reader. The form gets a "datetime-local" in RFC 3339, and a "number" as a whole number. */
  type?: "text" | "password" | "number" | "amount" | "checkbox" | "date" | "datetime-local" | "textarea";
  /** currency is that of an amount. The default is the value of the form's field "currency". */
  currency?: string;
  /** reader replaces the reader of the type. */
  reader?: Reader;
  /** apiNames lists the API's names for this field, if its errors come under another name. */
  apiNames?: string;
  help?: string;
  /** options are pairs of value and title to choose from. */
  options?: [string, string][];
  /** detail follows the help on a line of its own. */
  detail?: string;
  /** unit is the unit of the value. The user can enter a duration or a size in any larger unit. */
  unit?: string;
  /** usualUnit is selected while the field is empty. */
  usualUnit?: string;
  required?: boolean;
  disabled?: boolean;
  placeholder?: string;
  autocomplete?: string;
  pattern?: string;
  min?: number;
  max?: number;
};

/** Input is a labelled field. The browser owns its value, so a refresh of the screen never disturbs typing. */
export function Input({ title, value = "", type = "text", help, detail, options, ...others }: InputProps) {
  const { suggest, where, choices, multiple, unit, usualUnit, currency, reader, apiNames, min, max, ...rest } = others;
  const id = useId();
  const [initial] = useState(value);
  const invalid = !!useContext(FieldErrors)[rest.name];
  const common = { id, autocomplete: "off", "aria-describedby": `${id}-help`, "aria-invalid": invalid, ...rest };

  const scaled = !!unit && unitsFrom(unit).length > 0;

  function control() {
    if (options)
      return (
        <select {...common}>
          {options.map(([v, text]) => (
            <option value={v} selected={v === initial}>
              {text}
            </option>
          ))}
        </select>
      );
    if (scaled) return <Quantity {...common} {...{ title, initial, unit, usualUnit }} />;
    if (type === "date" || type === "datetime-local") return <TimeInput {...common} {...{ title, initial, type }} />;
    if (suggest || choices)
      return <Picker {...common} {...{ title, suggest, where, choices, multiple }} defaultValue={initial} />;
    if (type === "checkbox") return <input {...common} type="checkbox" value="true" defaultChecked={initial === "true"} />;
    if (type === "textarea") return <textarea {...common} defaultValue={initial} />;
    return <input {...common} type={(type === "password" ? type : "text") as "text"} defaultValue={initial} />;
  }

  function read(text: string, field: Element): string {
    const bare = unit && !scaled ? withoutUnit(text, unit) : text.trim();
    if (!bare) return "";
    if (reader) return reader(bare);
    // The text of a time is ambiguous in the hour that repeats in autumn, so an untouched field keeps its instant.
    if (type === "datetime-local") return readTime(initial && bare === timeText(initial) ? initial : bare);
    if (type === "date") return readDay(bare);
    if (type === "amount") {
      const amount = readAmount(
        bare,
        currency ?? field.closest("form")?.querySelector<HTMLInputElement>("[name=currency]")?.value,
      );
      if (min === 0 && amount.startsWith("-")) throw new Error(t("This amount cannot be negative."));
      return amount;
    }
    if (type !== "number") return text === initial ? text : bare;
    return scaled ? readCount(readQuantity(bare, unit), min, max) : readCount(bare, min, max);
  }

  function register(field: HTMLElement | null) {
    if (!field) return;
    if (options || ["password", "checkbox", "textarea"].includes(type)) return void readers.delete(field);
    const complete = (text: string) => (text === initial ? Promise.resolve(text) : nameMeant(text, others));
    readers.set(field, { read: (text) => read(text, field), complete: suggest || choices ? complete : undefined });
  }

  return (
    <div class={`field ${type}`} ref={register} data-for={apiNames}>
      <label for={id}>
        {title}
        {type === "datetime-local" && <small data-zone={zone.value} />}
      </label>
      {control()}
      <Notes id={`${id}-help`} name={rest.name} help={help} detail={detail} />
    </div>
  );
}

/** Notes shows the error and the help of the field with the given name. */
export function Notes({ id, name, help, detail }: { id?: string; name: string; help?: string; detail?: string }) {
  const error = useContext(FieldErrors)[name];
  return (
    <div id={id} class="notes">
      {error && <small class="error">{error}</small>}
      {help && <small>{help}</small>}
      {detail && <small class="detail">{detail}</small>}
    </div>
  );
}

type ActionProps = Pick<FormProps, "run" | "danger"> & {
  /** children say what will happen, and ask for the values that the change needs. */
  children: Content;
  title: string;
  subject?: string;
  needs: string;
  primary?: boolean;
};

/** Action is a button that opens a form. It is shown only to users who may use the API operation that it needs. */
export function Action({ title, subject, needs, primary, danger, run, children }: ActionProps) {
  // Keep the action as it was when the dialog opened. A background refresh must not change what the user confirms.
  const [opened, setOpened] = useState<Pick<ActionProps, "title" | "run" | "children">>();
  if (!may(needs)) return null;

  async function confirm(values: Values, key: string) {
    await reporting(t("Done: {0}", opened!.title), () => opened!.run(values, key));
    setOpened(undefined);
  }

  return (
    <>
      <button
        class={primary ? "primary" : ""}
        onClick={() => setOpened({ title: subject ? `${title} · ${subject}` : title, run, children })}
      >
        {title}
      </button>
      {opened && (
        <Dialog title={opened.title} onClose={() => setOpened(undefined)}>
          <Form submit={t("Confirm")} danger={danger} run={confirm}>
            {opened.children}
          </Form>
        </Dialog>
      )}
    </>
  );
}

/** ignoreSecondClick keeps a double click on a preview's button from also confirming what the preview shows. */
function ignoreSecondClick(event: MouseEvent) {
  if (event.detail > 1) event.preventDefault();
}
