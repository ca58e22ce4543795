// The period that charts show. In the URL, "minutes" is its length and "until" is its end, which defaults to now.
import { useState } from "preact/hooks";
import { pace } from "../lib/data";
import { go, here, useRoute } from "../lib/route";
import { dateTime, t } from "../lib/text";
import { FieldError } from "./field-errors";
import { Form, Input, type Values } from "./form";
import { Dialog } from "./layout";

const minute = 60_000;
const [shortest, longest] = [5, 5 * 366 * 1440];
const presets = { "15 min": 15, "1 h": 60, "6 h": 360, "24 h": 1440, "7 d": 10_080, "30 d": 43_200 };
/** steps chooses the resolution of a chart. Each pair is a maximum period and the step for it, both in minutes. */
const steps = [
  [180, 1],
  [720, 5],
  [2880, 15],
  [20_160, 60],
  [86_400, 360],
  [longest, 1440],
];

/** usePeriod returns the period that the URL names. Longer periods are polled less often. */
export function usePeriod() {
  const { query } = useRoute();
  const minutes = Math.min(Math.max(Math.round(Number(query.minutes)) || 60, shortest), longest);
  const end = Date.parse(query.until);
  const step = steps.find(([most]) => minutes <= most)![1];
  const to = end ? new Date(end).toISOString() : undefined;
  return { minutes, step, to, end: end || Date.now(), every: to ? pace.once : Math.min(step, 15) * pace.normal };
}

/**
 * linkTo returns the link to a period that is given in milliseconds. A period that ends now keeps moving with the
 * current time.
 */
function linkTo(from: number, to: number) {
  const end = Math.min(to, Date.now());
  return here({ minutes: Math.round((end - from) / minute), until: end === to && new Date(end).toISOString() });
}

export const zoom = (from: number, to: number) => go(linkTo(from, to));

export function Periods() {
  const { minutes, to, end } = usePeriod();
  const [choosing, setChoosing] = useState(false);
  const from = end - minutes * minute;
  const local = (time: number) => dateTime(time).slice(0, 16);
  const custom = !!to || !Object.values(presets).includes(minutes);

  function choose(values: Values) {
    const [start, stop] = [Date.parse(values.from), Date.parse(values.until)];
    if (start >= Math.min(stop, Date.now()))
      throw new FieldError("from", t("The period must start in the past, and its start must be before its end."));
    zoom(start, stop);
    setChoosing(false);
  }

  return (
    <div class="row">
      <div class="segments">
        {Object.entries(presets).map(([title, length]) => (
          <a href={here({ minutes: length, until: "" })} aria-current={!custom && length === minutes}>
            {t(title)}
          </a>
        ))}
      </div>
      <button onClick={() => setChoosing(true)}>{custom ? `${local(from)} – ${local(end)}` : t("Other period")}</button>
      {custom && <button onClick={() => zoom(from - minutes * minute, end + minutes * minute)}>{t("Zoom out")}</button>}
      {choosing && (
        <Dialog title={t("Period")} onClose={() => setChoosing(false)}>
          <Form query submit={t("Show")} run={choose}>
            <Input name="from" title={t("From")} type="datetime-local" value={local(from)} required />
            <Input name="until" title={t("Until")} type="datetime-local" value={local(end)} required />
          </Form>
        </Dialog>
      )}
    </div>
  );
}
