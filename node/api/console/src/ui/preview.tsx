// Previews and trials. Each shows the server's answer for the present values of a form, and never one for other values.
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { Refusal } from "../lib/api";
import { t } from "../lib/text";
import { Failure } from "./feedback";
import { completeNames, unreadable, type Values, valuesOf } from "./field-values";
import type { Content } from "./layout";

type Outcome<T> = { shown?: T; busy?: boolean; outdated?: boolean };

/**
 * usePreview holds the result of a form that tries something. Call outdate whenever the form changes. That removes the result,
 * and also drops an answer that is still on its way.
 */
export function usePreview<T>() {
  const [state, setState] = useState<Outcome<T>>({});
  const round = useRef<AbortController>(undefined);
  useEffect(() => () => round.current?.abort(), []);

  /** show returns the result of load, or undefined if the form has changed meanwhile. */
  async function show(load: (signal: AbortSignal) => Promise<T>) {
    round.current?.abort();
    const { signal } = (round.current = new AbortController());
    setState({ busy: true });
    try {
      const shown = await load(signal);
      if (signal.aborted) return;
      setState({ shown });
      return shown;
    } catch (error) {
      if (signal.aborted) return;
      setState({});
      throw error;
    }
  }

  function drop(outdated: boolean) {
    round.current?.abort();
    setState((old) => ({ outdated: outdated && (old.shown !== undefined || old.busy || old.outdated) }));
  }

  return { ...state, show, outdate: () => drop(true), clear: () => drop(false) };
}

/** Outdated says why the result of a form is gone. */
export function Outdated({ of }: { of: { outdated?: boolean } }) {
  return of.outdated ? (
    <p class="notice plain" role="status">
      {t("The form has changed, so the earlier result is not shown.")}
    </p>
  ) : null;
}

export type PreviewProps<T> = {
  /** title is the text of the button that starts the preview. */
  title: string;
  /** load sends the dry run of what the form would send with these values. */
  load: (values: Values, signal: AbortSignal) => Promise<T>;
  view: (result: T) => Content;
  /** auto starts the preview by itself whenever the form is complete. */
  auto?: boolean;
  /** guard makes the preview a step of submitting the form. If guard returns true, the user must submit the form again. */
  guard?: (result: T) => boolean;
};

const typingPause = 400;

/** Preview shows what the form around it would do. */
export function Preview<T>(props: PreviewProps<T>) {
  const preview = usePreview<T>();
  const [{ error, held }, setNote] = useState<{ error?: Error; held?: boolean }>({});
  const box = useRef<HTMLDivElement>(null);
  const latest = useRef(props);
  latest.current = props;
  /** asked holds the values of the newest preview, and whether the user has seen its outcome. */
  const asked = useRef<{ values: string; seen?: boolean; submitting?: boolean }>(undefined);
  const formOf = () => box.current!.closest("form")!;
  const isCurrent = () => asked.current?.values === JSON.stringify(valuesOf(formOf()));

  async function start(submitting?: boolean) {
    const form = formOf();
    if (submitting) await completeNames(form); // as the form does before it sends its values
    const values = valuesOf(form);
    const mine: typeof asked.current = (asked.current = { values: JSON.stringify(values), submitting });
    setNote({});
    const outcome: { result?: T; error?: Error } = await preview
      .show((signal) => latest.current.load(values, signal))
      .then(
        (result) => ({ result }),
        (error) => ({ error }),
      );
    if (asked.current !== mine || !box.current) return;
    const { result, error } = outcome;
    // If the change itself is wrong, the real request fails too, and shows the error at its field.
    const invalid = !!error && (!(error instanceof Refusal) || [403, 422].includes(error.problem.status));
    const held = mine.submitting && (error ? !invalid : latest.current.guard?.(result!));
    mine.seen = true;
    if (mine.submitting && !held) {
      preview.clear();
      form.requestSubmit();
      mine.seen = !error;
    } else setNote({ error, held });
  }

  useLayoutEffect(() => {
    const form = formOf();
    let timer: number;
    const startIfComplete = () => latest.current.auto && form.checkValidity() && !Object.keys(unreadable(form)).length && start();
    function onInput() {
      if (isCurrent()) return;
      asked.current = undefined;
      preview.outdate();
      setNote({});
      clearTimeout(timer);
      timer = setTimeout(startIfComplete, typingPause);
    }
    function onSubmit(event: Event) {
      if (!latest.current.guard || (isCurrent() && asked.current!.seen)) return;
      event.preventDefault();
      event.stopImmediatePropagation();
      if (!isCurrent() || !asked.current!.submitting || asked.current!.seen === false) start(true);
    }
    form.addEventListener("input", onInput);
    form.addEventListener("submit", onSubmit, true);
    timer = setTimeout(startIfComplete);
    return () => {
      clearTimeout(timer);
      form.removeEventListener("input", onInput);
      form.removeEventListener("submit", onSubmit, true);
    };
  }, []);
  useEffect(() => void (held && box.current!.scrollIntoView({ block: "center" })), [held]);

  const { shown, busy } = preview;
  return (
    <div ref={box} class="stack preview" aria-live="polite">
      {held && <p class="notice warn">{t("Nothing has been changed yet. Check the preview, and submit the form again.")}</p>}
      {busy && <p aria-busy="true">{t("Working out the effect of this change…")}</p>}
      <Failure error={error} />
      {shown !== undefined && props.view(shown)}
      {!props.auto && <Outdated of={preview} />}
      {!props.auto && !busy && shown === undefined && (
        <div class="row">
          <button type="button" onClick={() => formOf().reportValidity() && start()}>
            {props.title}
          </button>
        </div>
      )}
    </div>
  );
}
