import { useState } from "preact/hooks";
import { Store, useStore } from "../lib/store";
import { dateTime, t } from "../lib/text";
import { zone } from "../lib/zone";
import { Card } from "./layout";

/** A series has no value where there was nothing to measure. */
type Series = { name: string; values: (number | undefined)[] };

/** ceiling rounds up to a round number whose half is also round, for the labels of the axis. */
function ceiling(value: number): number {
  const unit = 10 ** Math.floor(Math.log10(value || 1));
  return unit * ([1, 2, 3, 4, 6, 8].find((n) => n * unit >= value) ?? 10);
}

/**
 * runs splits a series at its gaps into lists of points. A negative value is drawn as zero, but the legend shows the
 * real value.
 */
function runs({ values }: Series, top: number): [number, number][][] {
  const all: [number, number][][] = [[]];
  values.forEach((value, i) =>
    value === undefined ? all.push([]) : all.at(-1)!.push([i, 100 - (100 * Math.max(value, 0)) / top]),
  );
  return all.filter((run) => run.length);
}

/** cursor is the time, in milliseconds, that the user points at. All charts on the screen show it. */
const cursor = new Store<number | undefined>(undefined);

const day = 86_400_000;

type Props = {
  title: string;
  /** times are the starts of the steps, in milliseconds. */
  times: number[];
  series: Series[];
  format: (value: number) => string;
  /** zoom is called with the period that the user has selected. */
  zoom: (from: number, to: number) => void;
};

/** usePointing moves the cursor and selects a period, by pointer or by keyboard. Positions are indexes of times. */
function usePointing({ times, zoom }: Props) {
  const time = useStore(cursor);
  const [anchor, setAnchor] = useState<number>(); // where the selection began
  const last = times.length - 1;
  const step = times[1] - times[0];
  const inside = time !== undefined && time >= times[0] && time < times[last] + step;
  const pointed = inside ? times.findLastIndex((start) => start <= time) : undefined;

  function moveTo(position: number) {
    const i = Math.min(Math.max(Math.round(position), 0), last);
    cursor.set(times[i]);
    return i;
  }

  function follow(event: PointerEvent) {
    const box = (event.currentTarget as Element).getBoundingClientRect();
    return moveTo((last * (event.clientX - box.left)) / box.width);
  }

  function clear() {
    setAnchor(undefined);
    cursor.set(undefined);
  }

  function finish(end?: number) {
    setAnchor(undefined);
    if (anchor !== undefined && end !== undefined && anchor !== end)
      zoom(times[Math.min(anchor, end)], times[Math.max(anchor, end)] + step);
  }

  const handlers = {
    onPointerDown(event: PointerEvent) {
      if (event.button) return;
      (event.currentTarget as Element).setPointerCapture(event.pointerId);
      setAnchor(follow(event));
    },
    onPointerMove: follow,
    onPointerUp: (event: PointerEvent) => finish(follow(event)),
    onPointerLeave: clear,
    onBlur: clear,
    onKeyDown(event: KeyboardEvent) {
      if (event.key === "Enter") return finish(pointed);
      const at = pointed ?? last;
      const next = { ArrowLeft: at - 1, ArrowRight: at + 1, PageUp: at - 10, PageDown: at + 10, Home: 0, End: last }[event.key];
      if (next === undefined || event.altKey) return;
      event.preventDefault();
      setAnchor(event.shiftKey ? (anchor ?? at) : undefined);
      moveTo(next);
    },
  };
  return { pointed, anchor, handlers };
}

/** Chart draws series over time. Its legend has the newest values, or the values under the cursor. */
export function Chart(props: Props) {
  const { title, times, series, format } = props;
  const { pointed, anchor, handlers } = usePointing(props);
  const last = times.length - 1;
  const width = Math.max(last, 1);
  const top = ceiling(series.flatMap((s) => s.values).reduce((most: number, value) => Math.max(most, value ?? 0), 0));
  const span = times[last] - times[0];
  // The daily steps of traffic begin at midnight UTC, which is another time in most zones.
  const wholeDays = times[1] - times[0] > day / 2 && dateTime(times[0]).endsWith("00:00:00");
  const timeAt = (i: number) => dateTime(times[i]).slice(span > day ? 5 : 11, wholeDays ? 10 : 16);
  const shown = pointed ?? last;
  const valueOf = ({ values }: Series) => (values[shown] === undefined ? "–" : format(values[shown]));
  return (
    <Card title={title} actions={<small title={zone.value}>{timeAt(shown)}</small>}>
      <div class="row">
        {series.map((s, i) => (
          <small class={`legend series-${i % 5}`}>
            {s.name} <b>{valueOf(s)}</b>
          </small>
        ))}
      </div>
      <div class="chart">
        <div class="axis-y">
          {[top, top / 2, 0].map((value) => (
            <small>{format(value)}</small>
          ))}
        </div>
        <div
          class="plot"
          role="slider"
          tabIndex={0}
          title={t("To zoom, drag across the chart, or select with Shift and the arrow keys and press Enter.")}
          aria-label={title}
          aria-valuemin={0}
          aria-valuemax={last}
          aria-valuenow={shown}
          aria-valuetext={[timeAt(shown), ...series.map((s) => `${s.name} ${valueOf(s)}`)].join(", ")}
          {...handlers}
        >
          <svg viewBox={`0 0 ${width} 100`} preserveAspectRatio="none" aria-hidden="true">
            <path class="grid" d={`M0 0H${width}M0 50H${width}M0 100H${width}`} />
            {series.map((s, i) =>
              runs(s, top).map((run) => (
                <g class={`series-${i % 5}`}>
                  <path class="area" d={`M${run[0][0]} 100L${run.join(" ")}V100`} />
                  <path class="line" d={`M${run.join(" ")}h0`} />
                </g>
              )),
            )}
            {anchor !== undefined && <path class="selection" d={`M${anchor} 0H${shown}V100H${anchor}`} />}
            {pointed !== undefined && <path class="cursor" d={`M${pointed} 0V100`} />}
          </svg>
        </div>
        <div class="axis-x">
          {(span > day || last < 4 ? [0, 0.5, 1] : [0, 0.25, 0.5, 0.75, 1]).map((share) => (
            <small>{timeAt(Math.round(last * share))}</small>
          ))}
        </div>
      </div>
    </Card>
  );
}

/** Bar shows a fraction between 0 and 1 as a bar next to its numeric value. */
export const Bar = ({ share }: { share: number }) => <span class="bar" style={{ "--share": `${Math.min(100 * share, 100)}%` }} />;
