import { useState } from "preact/hooks";
import { dateTime } from "../lib/text";
import { Card } from "./layout";

/** A series has no value where there was nothing to measure. */
type Series = { name: string; values: (number | undefined)[] };

/** ceiling rounds up to a number whose half is round, too. */
function ceiling(value: number): number {
  const unit = 10 ** Math.floor(Math.log10(value || 1));
  return unit * ([1, 2, 3, 4, 6, 8].find((n) => n * unit >= value) ?? 10);
}

/** runs splits a series at its gaps into lists of points. A negative value lies on the axis; the legend has it. */
function runs({ values }: Series, top: number): [number, number][][] {
  const all: [number, number][][] = [[]];
  values.forEach((value, i) =>
    value === undefined ? all.push([]) : all.at(-1)!.push([i, 100 - (100 * Math.max(value, 0)) / top]),
  );
  return all.filter((run) => run.length);
}

/** Chart draws series over time. Its legend has the newest values, or those under the pointer. */
export function Chart({
  title,
  times,
  series,
  format,
}: {
  title: string;
  times: string[];
  series: Series[];
  format: (value: number) => string;
}) {
  const [pointed, setPointed] = useState<number>();
  const last = Math.max(times.length - 1, 1);
  const top = ceiling(Math.max(0, ...series.flatMap((s) => s.values.map((value) => value ?? 0))));
  const timeAt = (i: number) => dateTime(times[i]).slice(11, 16);

  function point(event: PointerEvent) {
    const box = (event.currentTarget as Element).getBoundingClientRect();
    setPointed(Math.round((last * (event.clientX - box.left)) / box.width));
  }

  const legend = series.map(({ name, values }, i) => {
    const value = values[pointed ?? last];
    return (
      <small class={`legend series-${i}`}>
        {name} <b>{value === undefined ? "–" : format(value)}</b>
      </small>
    );
  });
  return (
    <Card title={pointed === undefined ? title : timeAt(pointed)} actions={legend}>
      <div class="chart">
        <div class="axis-y">
          {[top, top / 2, 0].map((value) => (
            <small>{format(value)}</small>
          ))}
        </div>
        <svg
          role="img"
          aria-label={title}
          viewBox={`0 0 ${last} 100`}
          preserveAspectRatio="none"
          onPointerMove={point}
          onPointerLeave={() => setPointed(undefined)}
        >
          <path class="grid" d={`M0 0H${last}M0 50H${last}M0 100H${last}`} />
          {series.map((s, i) =>
            runs(s, top).map((run) => (
              <g class={`series-${i}`}>
                <path class="area" d={`M${run[0][0]} 100L${run.join(" ")}V100`} />
                <path class="line" d={`M${run.join(" ")}h0`} />
              </g>
            )),
          )}
          {pointed !== undefined && <path class="cursor" d={`M${pointed} 0V100`} />}
        </svg>
        <div class="axis-x">
          {[0, 1, 2, 3, 4].map((quarter) => (
            <small>{timeAt(Math.round((last * quarter) / 4))}</small>
          ))}
        </div>
      </div>
    </Card>
  );
}

/** Bar shows a share between 0 and 1 beside the figure that says it. */
export const Bar = ({ share }: { share: number }) => <span class="bar" style={{ "--share": `${Math.min(100 * share, 100)}%` }} />;
