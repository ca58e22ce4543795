// Testers that answer while a number is typed. The node does the matching, with the code that calls go through.
import { useEffect, useRef, useState } from "preact/hooks";
import { ask } from "../lib/api";
import { get, pace, useLoad } from "../lib/data";
import { child } from "../lib/route";
import { type Field, idOf, type Item } from "../lib/schema";
import { may } from "../lib/session";
import { t } from "../lib/text";
import type { NumberMatch } from "../lib/types";
import { Badge } from "../ui/layout";

type TesterProps = {
  /** subject changes whenever the same number could get another answer. */
  subject: string;
  test: (number: string) => Promise<NumberMatch>;
  verdict: (match: NumberMatch) => string;
  /** saved is true if the test uses the saved object. It then gives no verdict while the object's form has unsaved edits. */
  saved?: boolean;
};

/** useUnsaved reports whether a form on the screen of the given element has unsaved edits. */
function useUnsaved(element: { current: Element | null }) {
  const [unsaved, setUnsaved] = useState(false);
  useEffect(() => {
    const screen = element.current!.closest("dialog, main")!;
    const watcher = new MutationObserver(() => setUnsaved(!!screen.querySelector("form[data-unsaved]")));
    watcher.observe(screen, { subtree: true, childList: true, attributeFilter: ["data-unsaved"] });
    return () => watcher.disconnect();
  }, []);
  return unsaved;
}

function Tester({ subject, test, verdict, saved }: TesterProps) {
  const [number, setNumber] = useState("");
  const box = useRef<HTMLDivElement>(null);
  const unsaved = useUnsaved(box) && saved;
  const { data, error, stale } = useLoad(!!number && `${subject} ${number}`, () => test(number), pace.once);
  return (
    <div class="row" ref={box}>
      <input
        type="search"
        aria-label={t("Try a number")}
        placeholder={t("Try a number")}
        onInput={(e) => setNumber(e.currentTarget.value.trim())}
        form="none" // or Enter would save the form around it
      />
      <output>
        {unsaved ? (
          number && <small>{t("Save your changes to try a number.")}</small>
        ) : stale ? null : data ? (
          <Badge tone={data.matches ? "good" : "plain"}>{verdict(data)}</Badge>
        ) : (
          <small>{error?.message}</small>
        )}
      </output>
    </div>
  );
}

export const isDialPlan = (field: Field) => field.name.endsWith("_plan") && may("POST /dial-plans/test");

/** DialPlanTester tries rules as they stand in the form, saved or not. */
export function DialPlanTester({ rules }: { rules: Item[] }) {
  const complete = rules.map(({ from, to }) => ({ from: from ?? "", to: to ?? "" }));
  return (
    <Tester
      subject={JSON.stringify(complete)}
      test={(number) => ask("POST", "/dial-plans/test", { body: { rules: complete, number } })}
      verdict={(m) => (m.matches ? `${m.number} → ${m.result ?? ""}` : t("No rule applies"))}
    />
  );
}

/** numberSets gives number lists and number groups their tester. */
export const numberSets = (path: string) => ({
  summary: (set: Item) => (
    <Tester
      saved
      subject={path}
      test={(number) => get(child(`${child(path, idOf(set))}/test`, number))}
      verdict={(m) => (m.matches ? t("Contains {0}", m.number) : t("Does not contain {0}", m.number))}
    />
  ),
});
