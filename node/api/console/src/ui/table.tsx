import type { Paged } from "../lib/data";
import { go, here } from "../lib/route";
import { t } from "../lib/text";
import { Failure, Incomplete } from "./feedback";
import { Fitted } from "./fitted";
import type { Content } from "./layout";

/** A column has a title, a function that renders its cells, a style, and the API field that sorts and exports it. */
export type Column<T> = [title: string, cell: (row: T) => Content, style?: "number" | "wrap", field?: string];

/** Selection adds a checkbox to each row. It holds the IDs of the selected rows. */
export type Selection<T> = { idOf: (row: T) => string; ids: string[]; onChange: (ids: string[]) => void };

type Props<T> = {
  columns: (Column<T> | false)[];
  /** link returns the URL that a row opens. The first cell becomes a real link, so that it works with the keyboard. */
  link?: (row: T) => string;
  /** empty is shown in place of a table without rows. It should offer the action that creates the first row. */
  empty?: Content;
  /**
   * sort is the current order, such as "-balance". If it is set, clicking the title of a column with a field sorts by
   * that column.
   */
  sort?: string;
  selection?: Selection<T>;
};

function Heading<T>({ column: [title, , style, field], sort }: { column: Column<T>; sort?: string }) {
  if (!field || sort === undefined) return title;
  const first = style === "number" ? `-${field}` : field; // the largest numbers are usually the interesting ones
  const next = sort === field ? `-${field}` : sort === `-${field}` ? field : first;
  return <a href={here({ sort: next })}>{title}</a>;
}

function Checkbox<T>({ selection, rows, title }: { selection: Selection<T>; rows: T[]; title: string }) {
  const ids = rows.map(selection.idOf);
  const selected = new Set(selection.ids);
  const checked = ids.every((id) => selected.has(id));
  function toggle() {
    for (const id of ids) checked ? selected.delete(id) : selected.add(id);
    selection.onChange([...selected]);
  }
  return <input type="checkbox" class="select" aria-label={title} checked={checked} onChange={toggle} />;
}

export function Rows<T>({ rows, columns, link, sort, selection }: Props<T> & { rows: T[] }) {
  const shown = columns.filter((column) => column !== false);
  const wide = shown.length > (selection ? 2 : 4) || shown.some((column) => column[2] === "wrap");
  const follow = (row: T) => (event: MouseEvent) => {
    const onControl = (event.target as Element).closest("a, button, input, dialog");
    if (link && !onControl && getSelection()?.type !== "Range") go(link(row));
  };
  const order = (field?: string) =>
    !field ? undefined : sort === field ? "ascending" : sort === `-${field}` ? "descending" : undefined;
  return (
    <table class={`${link ? "linked" : ""} ${wide ? "wide-rows" : ""}`}>
      <thead>
        <tr>
          {shown.map((column, i) =>
            column[0] ? (
              <th class={column[2]} aria-sort={order(column[3])}>
                {selection && i === 0 && <Checkbox selection={selection} rows={rows} title={t("Select all rows shown")} />}
                <Heading column={column} sort={sort} />
              </th>
            ) : (
              <td class={column[2]} />
            ),
          )}
        </tr>
      </thead>
      <tbody>
        {rows.map((row) => (
          <tr onClick={follow(row)}>
            {shown.map(([title, cell, style], i) => (
              <td class={style} data-title={title}>
                {selection && i === 0 && (
                  <Checkbox selection={selection} rows={[row]} title={t("Select {0}", selection.idOf(row))} />
                )}
                {link && i === 0 ? <a href={link(row)}>{cell(row) || "–"}</a> : cell(row)}
              </td>
            ))}
          </tr>
        ))}
      </tbody>
    </table>
  );
}

export const Loading = () => (
  <p class="empty" aria-busy="true">
    {t("Loading…")}
  </p>
);

/**
 * Table shows either the given rows, or an API list with its loading, error and empty states. If both are given, the
 * rows must be a subset of the list.
 */
export function Table<T>({
  list,
  rows = list?.data?.items,
  empty = t("Nothing here yet."),
  ...rest
}: Props<T> & { list?: Paged<T>; rows?: T[] }) {
  if (list?.error) return <Failure error={list.error} />;
  if (!rows) return <Loading />;
  return (
    <>
      {list?.data?.partial && <Incomplete />}
      {rows.length ? (
        <Fitted>
          <Rows rows={rows} {...rest} />
        </Fitted>
      ) : (
        <div class="empty">{empty}</div>
      )}
      {list?.more && <button onClick={list.more}>{t("Load more")}</button>}
    </>
  );
}
