// Protects input that has not been saved. A form marks itself with the attribute data-unsaved.
import { Store } from "./store";
import type { PlannedRequest } from "./types";

/** unsavedEdits holds the request that the open settings form would send, if that form has edits. */
export const unsavedEdits = new Store<PlannedRequest | undefined>(undefined);

/** leaving is set while the user is asked whether to discard the input of a form. */
export const leaving = new Store<{ form: Element; proceed: () => void } | undefined>(undefined);

export const unsavedForm = (within: ParentNode = document) => within.querySelector("form[data-unsaved]");

/** confirmLeaving calls proceed at once if nothing is unsaved, and otherwise after the user has agreed. */
export function confirmLeaving(proceed: () => void, within?: ParentNode) {
  const form = unsavedForm(within);
  if (!form) return proceed();
  leaving.set({
    form,
    proceed() {
      form.removeAttribute("data-unsaved");
      leaving.set(undefined);
      confirmLeaving(proceed, within);
    },
  });
}

addEventListener("beforeunload", (event) => unsavedForm() && event.preventDefault());
