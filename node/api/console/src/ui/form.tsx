// Forms, and buttons that ask before they change something.
import { useId, useRef, useState } from "preact/hooks";
import { newKey, Refusal } from "../lib/api";
import { useList, pace } from "../lib/data";
import { may } from "../lib/session";
import { t } from "../lib/text";
import { Failure, toast } from "./feedback";
import { type Content, Dialog } from "./layout";

/** Values has the fields of a form that are not empty. */
export type Values = Record<string, string>;

export const valuesOf = (form: HTMLFormElement) =>
  Object.fromEntries([...new FormData(form)].filter(([, value]) => value)) as Values;

type FormProps = {
  submit: string;
  /** run gets the same idempotency key until the cluster has said yes or no. */
  run: (values: Values, key: string) => unknown;
  onInput?: (form: HTMLFormElement) => void;
  inline?: boolean;
  danger?: boolean;
  disabled?: boolean;
  footer?: Content;
  children?: Content;
};

export function Form({ submit, run, onInput, inline, danger, disabled, footer, children }: FormProps) {
  const [state, setState] = useState<{ busy?: boolean; error?: Error }>({});
  const key = useRef(newKey());

  async function onSubmit(event: SubmitEvent) {
    event.preventDefault();
    setState({ busy: true });
    try {
      await run(valuesOf(event.target as HTMLFormElement), key.current);
      key.current = newKey();
      setState({});
    } catch (error) {
      if (error instanceof Refusal && error.decided) key.current = newKey();
      setState({ error: error as Error });
    }
  }

  return (
    <form class={inline ? "inline" : "stack"} onSubmit={onSubmit} onInput={(e) => onInput?.(e.currentTarget)}>
      {children}
      <div class="submit">
        <Failure error={state.error} />
        <button class={danger ? "danger" : "primary"} disabled={disabled || state.busy}>
          {state.busy ? t("Waiting for the cluster…") : submit}
        </button>
        {footer}
      </div>
    </form>
  );
}

export type InputProps = {
  name: string;
  title: string;
  value?: string;
  type?: "text" | "password" | "number" | "checkbox" | "datetime-local" | "textarea";
  help?: string;
  /** options are pairs of value and title to choose from. */
  options?: [string, string][];
  /** suggest is the path of a collection whose names are offered. */
  suggest?: string;
  required?: boolean;
  disabled?: boolean;
  placeholder?: string;
  autocomplete?: string;
  pattern?: string;
  min?: number;
  max?: number;
};

/** Input is a labelled field. The browser owns its value, so a refresh of the screen never disturbs typing. */
export function Input({ title, value = "", type = "text", help, options, suggest, ...rest }: InputProps) {
  const id = useId();
  const [initial] = useState(value);
  const common = { id, autocomplete: "off", "aria-describedby": help && `${id}-help`, ...rest };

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
    if (type === "checkbox") return <input {...common} type="checkbox" value="true" defaultChecked={initial === "true"} />;
    if (type === "textarea") return <textarea {...common} defaultValue={initial} />;
    return <input {...common} type={type as "text"} step="any" defaultValue={initial} list={suggest && `${id}-names`} />;
  }

  return (
    <div class={`field ${type}`}>
      <label for={id}>{title}</label>
      {control()}
      {suggest && <Names id={`${id}-names`} path={suggest} />}
      {help && <small id={`${id}-help`}>{help}</small>}
    </div>
  );
}

function Names({ id, path }: { id: string; path: string }) {
  const { data } = useList<Values>(may(`GET ${path}`) && path, { limit: 1000 }, pace.once);
  return (
    <datalist id={id}>
      {data?.items.map((item) => (
        <option value={item.id ?? item.number ?? item.name} />
      ))}
    </datalist>
  );
}

type ActionProps = Pick<FormProps, "run" | "danger" | "children"> & {
  title: string;
  subject?: string;
  needs: string;
  primary?: boolean;
};

/** Action is a button that opens a form, for users who may use the operation that it needs. */
export function Action({ title, subject, needs, primary, danger, run, children }: ActionProps) {
  // The action is fixed when it opens: a refresh behind the dialog must not change what is confirmed.
  const [opened, setOpened] = useState<Pick<ActionProps, "title" | "run" | "children">>();
  if (!may(needs)) return null;

  async function confirm(values: Values, key: string) {
    await opened!.run(values, key);
    toast(t("Done: {0}", opened!.title));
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
