import { useRef, useState } from "preact/hooks";
import { t } from "../lib/text";
import { leniently } from "../lib/typed";
import { readQuantity, simplest, unitsFrom } from "../lib/units";

type Props = { name: string; title: string; initial: string; unit: string; usualUnit?: string; disabled?: boolean };

/**
 * Quantity edits a duration or a size as a number and a choice of units. The form receives the value in the API's unit.
 * A unit in the text overrides the choice. Other text, such as "None", is passed on as it is.
 */
export function Quantity({ name, title, initial, unit, usualUnit, ...rest }: Props) {
  const [amount, chosen] = initial ? simplest(initial, unit) : ["", usualUnit];
  const [value, setValue] = useState(initial);
  const input = useRef<HTMLInputElement>(null);
  const select = useRef<HTMLSelectElement>(null);
  const hidden = useRef<HTMLInputElement>(null);

  function onInput() {
    const text = input.current!.value.trim();
    // The form reads the hidden input during this event, before the next render.
    hidden.current!.value = leniently((text) => readQuantity(text, unit, select.current!.value), text);
    setValue(hidden.current!.value);
  }

  return (
    <div class="quantity" onInput={onInput}>
      <input {...rest} ref={input} defaultValue={amount} />
      <select ref={select} aria-label={t("Unit of {0}", title)} disabled={rest.disabled}>
        {unitsFrom(unit).map((option) => (
          <option value={option} selected={option === chosen}>
            {t(option)}
          </option>
        ))}
      </select>
      <input ref={hidden} type="hidden" name={name} value={value} disabled={rest.disabled} />
    </div>
  );
}
