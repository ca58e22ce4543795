// What the API says about a change: its warnings before it is made, and its effect afterwards.
import { Store } from "./store";
import { t } from "./text";

/** Outcome is the effect of one request. Its settings are the names of the settings that have changed. */
export type Outcome = { path: string; unchanged: boolean; settings: string[] };

const recorders = new Set<Outcome[]>();

/** noteOutcome reads the response to a change. After a retry, the first attempt may have made the change. */
export function noteOutcome(path: string, headers: Headers, retried: boolean) {
  const unchanged = !retried && headers.get("X-Tandem-Outcome") === "unchanged";
  const settings = headers.get("X-Tandem-Changed")?.split(",") ?? [];
  for (const outcomes of recorders) outcomes.push({ path, unchanged, settings });
}

/** outcomesOf runs a function, and returns the outcomes of the changes that it has sent. */
export async function outcomesOf(run: () => unknown) {
  const outcomes: Outcome[] = [];
  recorders.add(outcomes);
  try {
    await run();
  } finally {
    recorders.delete(outcomes);
  }
  return outcomes;
}

/** question holds the warnings that wait for the user's decision. */
export const question = new Store<{ warnings: string[]; answer: (accepted: boolean) => void } | undefined>(undefined);

/** acceptWarnings asks the user whether to make a change in spite of its warnings. It throws an error if not. */
export async function acceptWarnings(warnings: string[]) {
  question.value?.answer(false);
  const accepted = await new Promise<boolean>((answer) => question.set({ warnings, answer }));
  if (question.value?.warnings === warnings) question.set(undefined);
  if (!accepted) throw new Error(t("You have cancelled this change."));
}
