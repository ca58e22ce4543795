// Components that show the user whether an action has succeeded or failed.
import { useEffect, useRef } from "preact/hooks";
import { Refusal } from "../lib/api";
import { fieldTitle } from "../lib/field-names";
import { working } from "../lib/frames";
import { type Outcome, outcomesOf } from "../lib/outcome";
import { entities } from "../lib/schema";
import { serverText } from "../lib/server-text";
import { Store, useStore } from "../lib/store";
import { label, t } from "../lib/text";
import type { Gap } from "../lib/types";

const message = new Store<{ text: string; lasting?: boolean } | undefined>(undefined);
const toastTime = 5_000;

/** toast shows a message. A lasting message stays until the user's next click. */
export const toast = (text: string, lasting?: boolean) => message.set({ text, lasting });

/**
 * reporting runs a function that sends changes, and then shows what they have done. The text done appears only if something has
 * changed. A toast of the function itself is kept.
 */
export async function reporting(done: string, run: () => unknown) {
  const before = message.value;
  const outcomes = await outcomesOf(run);
  const own = message.value !== before && message.value?.text;
  const idle = outcomes.filter((outcome) => outcome.unchanged).length;
  const settings = [...new Set(outcomes.flatMap(labelsOf))].map((name) => `“${name}”`).join(", ");
  const parts =
    idle && idle === outcomes.length
      ? [t("Nothing was changed."), own || t("Everything was already as you asked.")]
      : [
          done,
          own || (settings && t("Changed settings: {0}", settings)),
          idle && t("{0} of {1} were already as you asked.", idle, outcomes.length),
        ];
  toast(
    parts
      .filter(Boolean)
      .join(" · ")
      .replace(/[.。] · /g, " · "),
    !!own && message.value?.lasting,
  );
}

function labelsOf({ path, settings }: Outcome) {
  const fields = entities.value.find((entity) => path.startsWith(`${entity.path}/`))?.fields;
  return settings.map((setting) => {
    const field = fields?.find((f) => f.name === setting.split(".").at(-1));
    return field ? t(field.label) : label(setting);
  });
}

/**
 * Toast shows a brief message, or the progress of a long request. It is a popover, because no other element can appear
 * above an open dialog.
 */
export function Toast() {
  const shown = useStore(message);
  const shares = [...useStore(working).values()];
  const busy = shares.length > 0;
  const box = useRef<HTMLDivElement>(null);
  useEffect(() => {
    box.current!.togglePopover(false);
    if (!shown && !busy) return;
    box.current!.showPopover();
    const hide = () => message.value === shown && message.set(undefined);
    if (shown?.lasting) return addEventListener("pointerdown", hide, { once: true });
    const timer = setTimeout(hide, toastTime);
    return () => clearTimeout(timer);
  }, [shown, busy]);
  return (
    <div ref={box} class="toast" popover="manual" role="status">
      {shown?.text ??
        (busy && (
          <label>
            {t("Searching")} <progress max={1} value={Math.max(...shares) || undefined} />
          </label>
        ))}
    </div>
  );
}

/** Failure shows an error: what failed, why, and what to do next. */
export function Failure({ error }: { error?: Error }) {
  if (!error) return null;
  const problem = error instanceof Refusal ? error.problem : undefined;
  if (problem?.gaps?.some((gap) => gap.problem === problem.detail))
    return (
      <div class="stack" role="alert">
        <Gaps of={problem.gaps} />
      </div>
    );
  const details = problem?.errors?.filter((e) => !error.message.includes(e.message));
  return (
    <div class="notice bad" role="alert">
      <strong>{error.message}</strong>
      {details?.map((e) => (
        <div>
          {fieldTitle(e.location)}: {e.message}
        </div>
      ))}
      <div>{problem?.hint}</div>
    </div>
  );
}

/** Gaps lists what an object lacks, with a link to each fix. */
export const Gaps = ({ of = [] }: { of?: Gap[] }) => (
  <>
    {[...Map.groupBy(of, (gap) => gap.blocks)].map(([blocks, gaps]) => (
      <div class={`notice gaps ${blocks ? "bad" : "warn"}`}>
        {gaps.map((gap) => (
          <p>
            {serverText(gap.problem)} {gap.link ? <a href={`#${gap.link}`}>{serverText(gap.fix)}</a> : serverText(gap.fix)}
          </p>
        ))}
      </div>
    ))}
  </>
);

/** Incomplete warns that a result is not based on the whole history. */
export const Incomplete = () => (
  <p class="notice warn">{t("The result may be incomplete, because this node could not read all of the history.")}</p>
);

/** Task is a button for an action that needs no confirmation. */
export function Task({ title, run, quiet }: { title: string; run: () => Promise<unknown>; quiet?: boolean }) {
  return (
    <button type="button" class={quiet ? "quiet" : ""} onClick={() => run().catch((error) => toast(error.message))}>
      {title}
    </button>
  );
}

export function Copy({ command, curl }: { command?: string; curl?: string }) {
  const copy = (text: string) => () => navigator.clipboard.writeText(text).then(() => toast(t("Copied: {0}", text)));
  return (
    <span class="copy">
      {command && <Task quiet title={t("Copy as command")} run={copy(command)} />}
      {curl && <Task quiet title={t("Copy as curl")} run={copy(curl)} />}
    </span>
  );
}
