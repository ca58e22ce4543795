// Choosing the console's time zone, and pointing out the zone in which an account is billed.
import { useState } from "preact/hooks";
import { t } from "../lib/text";
import { confirmLeaving } from "../lib/unsaved";
import { browserZone, zone } from "../lib/zone";
import { FieldError } from "../ui/field-errors";
import { Form, Input, type Values } from "../ui/form";
import { Dialog } from "../ui/layout";
import { choicesOf } from "./settings-controls";

/** known returns the browser's name for a time zone, or undefined if there is no such zone. */
function known(timeZone: string) {
  try {
    return new Intl.DateTimeFormat("en", { timeZone }).resolvedOptions().timeZone;
  } catch {
    return undefined;
  }
}

/** A change of the zone draws the whole console again. */
const switchTo = (name: string) => confirmLeaving(() => zone.set(name));

/** TimeZone names the console's time zone, and lets the user choose another. */
export function TimeZone() {
  const [open, setOpen] = useState(false);
  function choose({ zone: typed = browserZone }: Values) {
    const name = known(typed);
    if (!name) throw new FieldError("zone", t("Enter a time zone such as Europe/Berlin or UTC."));
    setOpen(false);
    switchTo(name);
  }
  return (
    <>
      <button class="quiet" title={t("Time zone")} onClick={() => setOpen(true)}>
        {zone.value}
      </button>
      {open && (
        <Dialog title={t("Time zone")} onClose={() => setOpen(false)}>
          <Form query submit={t("Use this time zone")} run={choose}>
            <p>
              {t("All screens, fields and charts in this browser use this time zone. Invoices and statements do not change.")}
            </p>
            <Input
              name="zone"
              title={t("Time zone")}
              value={zone.value}
              choices={choicesOf("time-zone")}
              help={t("Leave empty for the time zone of this browser, {0}.", browserZone)}
            />
          </Form>
        </Dialog>
      )}
    </>
  );
}

/** BillingZone appears if an account's days begin at another time than those of the console. */
export function BillingZone({ name }: { name?: string }) {
  const other = name && known(name);
  if (!other || other === known(zone.value)) return null;
  return (
    <p class="notice plain">
      {t("This account's statements and invoices use the time zone {0}, and the console uses {1}.", name, zone.value)}{" "}
      <button onClick={() => switchTo(other)}>{t("Use {0}", name)}</button>
    </p>
  );
}
