// Testers that answer while a number is typed. The node does the matching, with the code that calls go through.
import { useState } from "preact/hooks";
import { ask, transferTimeout } from "../lib/api";
import { get, pace, useLoad } from "../lib/data";
import { child } from "../lib/route";
import { type Field, idOf, type Item } from "../lib/schema";
import { may } from "../lib/session";
import { useStore } from "../lib/store";
import { t } from "../lib/text";
import type { NumberMatch } from "../lib/types";
import { unsavedEdits } from "../lib/unsaved";
import { Badge } from "../ui/layout";

type TesterProps = {
  /** subject changes whenever the same number could get another answer. */
  subject: string;
  test: (number: string, signal: AbortSignal) => Promise<NumberMatch>;
  verdict: (match: NumberMatch) => string;
};

function Tester({ subject, test, verdict }: TesterProps) {
  const [number, setNumber] = useState("");
  const { data, error, stale } = useLoad(!!number && `${subject} ${number}`, (signal) => test(number, signal), pace.once);
  return (
    <div class="row">
      <input
        type="search"
        aria-label={t("Try a number")}
        placeholder={t("Try a number")}
        onInput={(e) => setNumber(e.currentTarget.value.trim())}
        form="none" // or Enter would save the form around it
      />
      <output>
        {stale ? null : data ? (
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

const typingPause = 400;

/** SetTester tries a number list or number group with the edits that its form would save. */
function SetTester({ path }: { path: string }) {
  const edits = useStore(unsavedEdits);
  async function test(number: string, signal: AbortSignal) {
    const address = child(`${path}/test`, number);
    if (!edits) return get<NumberMatch>(address);
    await new Promise((paused) => setTimeout(paused, typingPause)); // each preview copies the node's state
    return ask<NumberMatch>("POST", address, { body: { requests: [edits] }, timeout: transferTimeout, signal });
  }
  return (
    <Tester
      subject={path + JSON.stringify(edits)}
      test={test}
      verdict={(m) => (m.matches ? t("Contains {0}", m.number) : t("Does not contain {0}", m.number))}
    />
  );
}

/** numberSets gives number lists and number groups their tester. */
export const numberSets = (path: string) => ({ summary: (set: Item) => <SetTester path={child(path, idOf(set))} /> });
