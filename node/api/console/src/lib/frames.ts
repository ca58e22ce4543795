// Unpacks the responses to long requests. Frame in node/client/progress.go describes the format.
import { Store } from "./store";
import type { Problem } from "./types";

export const framesType = "application/vnd.tandem.frames";

type Frame = {
  done?: number;
  total?: number;
  status?: number;
  header?: Record<string, string>;
  bytes?: number;
  problem?: Problem;
  end?: boolean;
};

/** working holds the finished share of each long request, from 0 to 1. It is 0 if the share is unknown. */
export const working = new Store(new Map<object, number>());

/** setWorking shows the progress of a job, or removes the job if share is undefined. */
export function setWorking(job: object, share?: number) {
  if (working.value.get(job) === share) return;
  const next = new Map(working.value);
  if (share === undefined) next.delete(job);
  else next.set(job, share);
  working.set(next);
}

/** Unframed is a response whose body fails if it is cut. Its problem then gives the reason, if the node sent one. */
export type Unframed = Response & { problem?: Problem };

/** unframe returns the response that the frames carry. It calls alive whenever the node sends something. */
export function unframe(outer: Response, alive: () => void): Promise<Unframed> {
  return new Promise((resolve, reject) => {
    let inner: Unframed;
    let rest = new Uint8Array();
    let frame: Frame = {};
    const { readable, writable } = new TransformStream<Uint8Array, Uint8Array>(
      {
        transform(chunk, body) {
          alive();
          const joined = new Uint8Array(rest.length + chunk.length);
          joined.set(rest);
          joined.set(chunk, rest.length);
          for (rest = joined; ;) {
            const part = rest.subarray(0, frame.bytes || rest.indexOf(10) + 1);
            if (!part.length) return;
            rest = rest.subarray(part.length);
            if (frame.bytes) {
              frame.bytes -= part.length;
              body.enqueue(part);
              continue;
            }
            frame = JSON.parse(new TextDecoder().decode(part));
            if (frame.status) resolve((inner = new Response(readable, { status: frame.status, headers: frame.header })));
            else if (frame.problem) inner.problem = frame.problem;
            else if (!frame.bytes && !frame.end) setWorking(outer, (frame.done ?? 0) / (frame.total ?? 1));
          }
        },
        flush() {
          if (!frame.end) throw new Error("the response was cut");
        },
      },
      {},
      { highWaterMark: 1 },
    );
    outer
      .body!.pipeTo(writable)
      .catch(reject)
      .finally(() => setWorking(outer));
  });
}
