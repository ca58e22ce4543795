import type { Paged } from "../lib/data";
import { go } from "../lib/route";
import { t } from "../lib/text";
import { Failure } from "./feedback";
import type { Content } from "./layout";

/** A column is its title, its cell, and how the cell is set. */
export type Column<T> = [title: string, cell: (row: T) => Content, style?: "number" | "wrap"];

type Props<T> = {
  columns: (Column<T> | false)[];
  /** link is where a row leads. Its first cell becomes a real link, for keyboards. */
  link?: (row: T) => string;
  empty?: string;
};

export function Rows<T>({ rows, columns, link }: Props<T> & { rows: T[] }) {
  const shown = columns.filter((column) => column !== false);
  const follow = (row: T) => (event: MouseEvent) => {
    if (link && !(event.target as Element).closest("a, button, dialog") && getSelection()?.type !== "Range") go(link(row));
  };
  return (
    <table class={link ? "linked" : ""}>
      <thead>
        <tr>{shown.map(([title, , style]) => (title ? <th class={style}>{title}</th> : <td />))}</tr>
      </thead>
      <tbody>
        {rows.map((row) => (
          <tr onClick={follow(row)}>
            {shown.map(([, cell, style], i) => (
              <td class={style}>{link && i === 0 ? <a href={link(row)}>{cell(row) || "–"}</a> : cell(row)}</td>
            ))}
          </tr>
        ))}
      </tbody>
    </table>
  );
}

/** Table shows rows, or a list of the API in all its states. Given both, the rows are a selection of the list. */
export function Table<T>({
  list,
  rows = list?.data?.items,
  empty = t("Nothing here yet."),
  ...rest
}: Props<T> & { list?: Paged<T>; rows?: T[] }) {
  if (list?.error) return <Failure error={list.error} />;
  if (!rows)
    return (
      <p class="empty" aria-busy="true">
        {t("Loading…")}
      </p>
    );
  return (
    <>
      {list?.data?.partial && <p class="notice warn">{t("This node is still fetching records: some may be missing.")}</p>}
      {rows.length ? (
        <div class="scroll" tabIndex={0}>
          <Rows rows={rows} {...rest} />
        </div>
      ) : (
        <p class="empty">{empty}</p>
      )}
      {list?.more && <button onClick={list.more}>{t("Load more")}</button>}
    </>
  );
}
