import { useRef } from "preact/hooks";
import { dateTime, t } from "../lib/text";

type Props = { title: string; initial: string; type: "date" | "datetime-local"; disabled?: boolean };

/** timeText returns the text with which the field shows a time. */
export const timeText = (time: string) => dateTime(time).replace(/:00$/, "");

/** TimeInput edits a date or a time as text, so that any time on the screen can be pasted. Its button opens the browser's calendar. */
export function TimeInput({ title, initial, type, ...rest }: Props) {
  const length = type === "date" ? 10 : 16;
  const text = useRef<HTMLInputElement>(null);
  const calendar = useRef<HTMLInputElement>(null);
  function open() {
    calendar.current!.value = dateTime(text.current!.value).slice(0, length);
    calendar.current!.showPicker();
  }
  return (
    <div class="time">
      <input
        {...rest}
        ref={text}
        placeholder={type === "date" ? t("YYYY-MM-DD") : t("YYYY-MM-DD hh:mm")}
        defaultValue={type === "date" ? initial : timeText(initial)}
      />
      <button type="button" class="quiet" aria-label={t("Calendar for {0}", title)} disabled={rest.disabled} onClick={open}>
        ▾
      </button>
      <input
        ref={calendar}
        type={type as "date"}
        tabIndex={-1}
        aria-hidden="true"
        form="none" // or the browser would validate it
        onInput={(e) => (text.current!.value = e.currentTarget.value.replace("T", " "))}
      />
    </div>
  );
}
