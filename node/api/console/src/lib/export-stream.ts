// Exports that a node sends as one stream.
import { byteOrderMark, forExcel, Refusal, save, send, transferTimeout } from "./api";
import { reading } from "./data";
import { line } from "./export";
import type { Query } from "./route";
import { t } from "./text";

/**
 * exportStream saves an export of any size: the given columns as CSV, or else the node's own file, which has JSON
 * lines unless the query names a format. It saves nothing unless the export is complete. The result is true if
 * a part of the data is lost. The function keep selects the items that the given columns show.
 */
export async function exportStream<T>(
  path: string,
  query: Query,
  name: string,
  columns?: [string, (item: T) => unknown][],
  keep: (item: T) => boolean = () => true,
) {
  const response = await send("GET", reading(path, { format: "ndjson", ...query }), { timeout: transferTimeout });
  let rest = "";
  const csv =
    columns &&
    new TransformStream<string, string>({
      start: (out) => out.enqueue(byteOrderMark + line(columns.map(([title]) => title))),
      transform(text, out) {
        const lines = (rest + text).split("\n");
        rest = lines.pop()!;
        const items = lines.map((json): T => JSON.parse(json)).filter(keep);
        out.enqueue(items.map((item) => line(columns.map(([, value]) => value(item)))).join(""));
      },
    });
  const body = csv
    ? response.body!.pipeThrough(new TextDecoderStream()).pipeThrough(csv).pipeThrough(new TextEncoderStream())
    : response.body;
  const file = await new Response(body).blob().catch(() => {
    throw response.problem
      ? new Refusal(response.problem)
      : new Error(t("The export was interrupted, so no file was saved. Try again."));
  });
  save(csv ? file : await forExcel(file, name), name);
  return response.headers.get("X-Tandem-Partial") === "true";
}
