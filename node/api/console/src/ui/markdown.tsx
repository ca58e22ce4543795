// Renders the subset of Markdown that the manual uses. It builds elements instead of HTML, so no text can inject markup.
import { to } from "../lib/route";
import type { Content } from "./layout";

function inline(text: string): Content[] {
  return text
    .split(/(`[^`]+`|\*\*[^*]+\*\*|(?<![\w*])\*[a-zA-Z][^*`]*\*(?!\w)|\[[^\]]+\]\((?:https:[^)]+|[a-z0-9-]+\.md(?:#[\w-]+)?)\))/)
    .map((part, i) => {
      if (i % 2 === 0) return part;
      if (part.startsWith("**")) return <strong>{inline(part.slice(2, -2))}</strong>;
      if (part.startsWith("*")) return <em>{part.slice(1, -1)}</em>;
      if (part.startsWith("`")) {
        const topic = /^`tandem\shelp\s([a-z0-9-]+)`$/.exec(part)?.[1];
        return topic ? <a href={to("/help", { topic })}>{topic}</a> : <code>{part.slice(1, -1)}</code>;
      }
      const [title, url] = part.slice(1, -1).split("](");
      if (!url.startsWith("https:")) return <a href={to("/help", { topic: url.split(".md")[0] })}>{inline(title)}</a>;
      return (
        <a href={url} rel="noreferrer">
          {inline(title)}
        </a>
      );
    });
}

function table(text: string) {
  const [head, , ...rows] = text.split("\n").map((row) =>
    row
      .slice(1, -1)
      .split(/(?<!\\)\|/)
      .map((cell) => cell.replaceAll("\\|", "|")),
  );
  return (
    <div class="scroll" tabIndex={0}>
      <table>
        <thead>
          <tr>{head.map((cell) => (cell.trim() ? <th>{inline(cell)}</th> : <td />))}</tr>
        </thead>
        <tbody>
          {rows.map((row) => (
            <tr>
              {row.map((cell) => (
                <td>{inline(cell)}</td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

function listItem(text: string): Content {
  const [own, ...nested] = text.split(/^ +\* /m);
  return (
    <li>
      {inline(own)}
      {nested.length > 0 && <ul>{nested.map(listItem)}</ul>}
    </li>
  );
}

function block(text: string): Content {
  if (text.startsWith("#")) return text.startsWith("##") && <h2>{inline(text.replace(/^#+ /, ""))}</h2>;
  if (text.startsWith("|")) return table(text);
  const list = text.search(/^(\*|\d\d?\.) /m);
  if (list < 0) return <p>{inline(text)}</p>;
  if (list > 0) return [block(text.slice(0, list)), block(text.slice(list))];
  const items = text.split(/^(?:\*|\d+\.) /m).flatMap((item) => (item ? [listItem(item)] : []));
  return text.startsWith("*") ? <ul>{items}</ul> : <ol start={parseInt(text)}>{items}</ol>;
}

/** Markdown shows a page of the manual without its title. */
export function Markdown({ text }: { text: string }) {
  const parts = text.split(/^ *```.*\n/m).map((part, i) => {
    if (i % 2 === 0) return part.split(/\n\n+/).map((text) => text.trim() && block(text.trim()));
    const indent = /^ */.exec(part)![0];
    return <pre tabIndex={0}>{part.replace(new RegExp(`^${indent}`, "gm"), "")}</pre>;
  });
  return (
    <div class="manual" lang="en">
      {parts}
    </div>
  );
}
