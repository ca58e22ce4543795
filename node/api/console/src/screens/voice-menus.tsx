// Creating a voice menu together with its number, and trying it.
import { useRef, useState } from "preact/hooks";
import { change } from "../lib/api";
import { listen } from "../lib/audio";
import { pace, useList } from "../lib/data";
import { child, go, to, withQuery } from "../lib/route";
import { entities, type Field } from "../lib/schema";
import { t } from "../lib/text";
import type { AccessNumber, Menu, MenuEvent } from "../lib/types";
import { Failure, Gaps, Task } from "../ui/feedback";
import { Action, Form, Input, type Values } from "../ui/form";
import { Card } from "../ui/layout";
import { Entities, Ref } from "./entities";
import { MenuDiagram } from "./menu-diagram";
import { MenuEditor } from "./menu-editor";
import { keypad } from "./menu-simple";
import { useReadiness } from "./readiness";
import { Steps } from "../lib/steps";

export function VoiceMenus() {
  const entity = entities.value.find((e) => e.path === "/menus");
  if (!entity) return null;
  return (
    <Entities<Menu>
      entity={entity}
      extras={{
        title: t("Voice menus"),
        create: { title: t("New voice menu"), form: <NewMenu field={entity.fields.find((f) => f.name === "steps")!} /> },
        columns: () => [
          [t("Paying account"), (m) => <Ref path="/accounts" id={m.account} />, undefined, "account"],
          [t("Number to dial"), (m) => m.steps.flatMap((s) => (s.action === "dial" ? s.value : [])).join(", ")],
          [t("Memo"), (m) => m.memo],
        ],
        tabs: (m) => [{ name: "summary", title: t("Summary"), content: [<Numbers of={m} />, <Trial of={m} />] }],
      }}
    />
  );
}

const numberPath = (number: string) => child("/access-numbers", number.replace(/[+ ]/g, ""));

const NumberInput = ({ required }: { required?: boolean }) => (
  <Input
    name="number"
    title={t("Number that callers dial")}
    help={t(
      "Your customers can call this number, unless it is a rented DID. To use a DID, send its calls to this access number.",
    )}
    placeholder="442079460000"
    pattern="\+?[0-9*# ]+"
    required={required}
  />
);

function NewMenu({ field }: { field: Field }) {
  const requests = useRef(new Steps()).current;
  const [created, setCreated] = useState<string>();
  async function create({ id = created!, number, account, steps = "[]" }: Values) {
    await requests.send("PUT", child("/menus", id), { account, steps: JSON.parse(steps) });
    setCreated(id);
    if (number) await requests.send("PUT", numberPath(number), { service: "menu", menu: id });
    go(to("/menus", { open: id }));
  }
  return (
    <Form submit={t("Create")} run={create}>
      <Card>
        <div class="fields">
          <Input
            name="id"
            title="ID"
            help={t("A short name that cannot be changed later. Example: {0}", "reception")}
            disabled={!!created}
            required
          />
          <NumberInput />
          <Input
            name="account"
            title={t("Paying account")}
            help={t("This customer pays for the calls that the menu dials.")}
            suggest="/accounts"
            where="type=customer,is_card=false"
          />
        </div>
      </Card>
      <Card>
        <MenuEditor field={field} items={[]} name="steps" title={t(field.label)} help="" value="" />
      </Card>
    </Form>
  );
}

function Numbers({ of: { id } }: { of: Menu }) {
  const numbers = useList<AccessNumber>("/access-numbers", { where: `menu=${id}` }).data?.items;
  const add = ({ number }: Values, key: string) =>
    change("PUT", numberPath(number), { key, etag: null, body: { service: "menu", menu: id } });
  return (
    <Card
      title={t("Access numbers")}
      actions={
        <Action title={t("Add a number")} subject={id} needs="PUT /access-numbers/{id}" run={add}>
          <NumberInput required />
        </Action>
      }
    >
      {numbers?.length === 0 && <p class="notice warn">{t("Nobody can call this menu until you add a number.")}</p>}
      {numbers?.map(({ number }) => (
        <MenuNumber key={number} number={number} />
      ))}
    </Card>
  );
}

const MenuNumber = ({ number }: { number: string }) => (
  <>
    <Ref path="/access-numbers" id={number} />
    <Gaps of={useReadiness("access number", number)?.gaps} />
  </>
);

function Event({ of: { say, then, value = "" } }: { of: MenuEvent }) {
  const sounds = say
    ?.split(",")
    .filter((item) => !item.startsWith("pause:"))
    .join(" ");
  const texts = {
    continue: "",
    read: `${t("Wait for keys")} ${value}`,
    ask: t("Request {0}", value),
    dial: t("Dial {0}", value),
    echo: t("Echo test"),
    hangup: t("The call ends."),
  };
  return (
    <li>
      {sounds && <Task title={t("Play {0}", sounds)} run={() => listen(withQuery("/prompts/audio", { phrase: say }))} />}{" "}
      {texts[then]}
    </li>
  );
}

/** Trial lets the user act as a caller. The server runs the menu with the same code as in a real call. */
function Trial({ of: menu }: { of: Menu }) {
  const [inputs, setInputs] = useState<string[]>([]);
  const { data, error, stale } = useList<MenuEvent>(`${child("/menus", menu.id)}/trial`, { inputs: inputs.join() }, pace.once);
  const last = data?.items.at(-1);
  const enter = (input: string) => setInputs([...inputs, input]);
  const button = (input: string, title = input) => (
    <button disabled={stale} onClick={() => enter(input)}>
      {title}
    </button>
  );
  return (
    <div class="columns">
      <Card title={t("Diagram")}>
        <MenuDiagram steps={menu.steps} current={last?.step} />
      </Card>
      <Card
        title={t("Try the menu")}
        actions={
          <button disabled={!inputs.length} onClick={() => setInputs([])}>
            {t("Start again")}
          </button>
        }
      >
        <small>{t("Nothing is dialled or charged. Rates, routes and PINs are not checked.")}</small>
        <Failure error={error} />
        <ol class="stack" aria-live="polite">
          {data?.items.map((event) => (
            <Event of={event} />
          ))}
        </ol>
        {last?.then === "read" && (
          <div class="keypad">
            {keypad.map((key) => button(key))}
            {button("timeout", t("Press nothing"))}
          </div>
        )}
        {last?.then === "dial" && (
          <div class="row">
            {button("answered", t("Callee answers and hangs up"))}
            {button("busy", t("Busy"))}
            {button("no-answer", t("No answer"))}
          </div>
        )}
        {last?.then === "ask" && (
          <Form inline submit={t("Continue")} disabled={stale} run={({ response = "timeout" }) => enter(response)}>
            <Input name="response" title={t("HTTP response")} placeholder={t("No answer")} pattern="[^,]*" />
          </Form>
        )}
      </Card>
    </div>
  );
}
