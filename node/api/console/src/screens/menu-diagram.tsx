// A voice menu as a tree of the paths that a caller can take.
import { t } from "../lib/text";
import type { MenuStep } from "../lib/types";
import type { Content } from "../ui/layout";

/** casesOf returns the inputs of a branch step, each with the name of the step that it leads to. */
export const casesOf = (step: MenuStep) => (step.value?.match(/\S+/g) ?? []).map((text) => text.split("=") as [string, string]);

/** An exit without a step ends the call. */
type Exit = [condition: string, step?: string];

/** exitsOf draws the rules of Menu.after in fsm/menu, so that the diagram can follow unsaved changes. */
function exitsOf(step: MenuStep, following?: MenuStep): Exit[] {
  const next: Exit = ["", step.next ?? following?.name];
  switch (step.action) {
    case "hangup":
      return [];
    case "branch":
      return [...casesOf(step), [t("Anything else"), step.else]];
    case "dial":
      return step.next || step.else
        ? [
            [t("After the call"), step.next],
            [t("Not answered"), step.else],
          ]
        : [];
    case "ask":
      return [next, [t("Failed"), step.else]];
    case "collect":
    case "card":
    case "topup":
      return [next, [t("No valid input"), step.else ?? step.name]];
  }
  return [next];
}

function describe({ action, say, value = "…", next, else: otherwise }: MenuStep) {
  const actions = {
    play: "",
    collect: t("Wait for keys"),
    branch: t("Choose by the input"),
    ask: t("Request {0}", value),
    dial: next || otherwise ? t("Dial {0}", value) : t("Dial {0}, and hang up after that call", value),
    hangup: t("Hang up"),
    card: t("Sign in with a card"),
    balance: t("Say the balance"),
    topup: t("Top up from a card"),
    echo: t("Echo test"),
  };
  return [say && t("Play {0}", say), actions[action]].filter(Boolean).join(" · ");
}

/** MenuDiagram draws each step once, and highlights the step named by current. */
export function MenuDiagram({ steps, current }: { steps: MenuStep[]; current?: string }) {
  const drawn = new Set<MenuStep>();
  function draw(name?: string): Content {
    const step = steps.find((s) => name && s.name === name);
    if (!step || drawn.has(step)) return <small>{name ? t("Go to {0}", name) : t("Hang up")}</small>;
    drawn.add(step);
    const exits = exitsOf(step, steps[steps.indexOf(step) + 1]);
    return (
      <>
        <div class="step" aria-current={name === current && "step"}>
          <small>{name}</small> {describe(step)}
        </div>
        <ul>
          {exits.map(([condition, next]) => (
            <li>
              {condition && <b>{condition}</b>}
              {draw(next)}
            </li>
          ))}
        </ul>
      </>
    );
  }
  return <div class="menu-diagram">{draw(steps[0]?.name)}</div>;
}
