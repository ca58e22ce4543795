// Testers that answer while a number is typed. The node does the matching, with the code that calls go through.
import { useState } from "preact/hooks";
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
};

function Tester({ subject, test, verdict }: TesterProps) {
  const [number, setNumber] = useState("");
  const { data, error } = useLoad(!!number && `${subject} ${number}`, () => test(number), pace.once);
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
        {data ? <Badge tone={data.matches ? "good" : "plain"}>{verdict(data)}</Badge> : <small>{error?.message}</small>}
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
      subject={path}
      test={(number) => get(child(`${child(path, idOf(set))}/test`, number))}
      verdict={(m) => (m.matches ? t("Contains {0}", m.number) : t("Does not contain {0}", m.number))}
    />
  ),
});
