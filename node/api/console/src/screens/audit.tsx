import { change } from "../lib/api";
import { get, usePages } from "../lib/data";
import { command, curl, exportList } from "../lib/export";
import { settingNamed } from "../lib/field-names";
import { go, type Query, to, useRoute, withQuery } from "../lib/route";
import { captionOf, entities, type Field } from "../lib/schema";
import { serverText } from "../lib/server-text";
import { may } from "../lib/session";
import { clock, count, label, localTimes, t } from "../lib/text";
import type { AuditChain, AuditedChange } from "../lib/types";
import { Task, toast } from "../ui/feedback";
import { Action, Form, Input } from "../ui/form";
import { Card, Page } from "../ui/layout";
import { type Choice } from "../ui/picker";
import { Table } from "../ui/table";

async function verify() {
  const chain = await get<AuditChain>("/audit/chain");
  toast(t("The audit trail is intact: {0} changes were verified. The newest hash is {1}.", count(chain.changes), chain.hash));
}

export function Audit() {
  const { by, kind, id } = useRoute().query;
  const search = { by, kind, id };
  const kinds = [...entities.value.map((e) => e.name), "parameter", "token", "node"].map((name): Choice => [name, label(name)]);
  const path = withQuery("/audit", search);
  const actions = (
    <>
      {may("GET /audit/chain") && <Task title={t("Verify")} run={verify} />}
      <Task title={t("Export CSV")} run={() => exportList("/audit", search, "audit.csv")} />
    </>
  );
  return (
    <Page title={t("Audit trail")} actions={actions} command={command("user audit search", [], search)} curl={curl(path)}>
      <Form key={path} inline submit={t("Search")} run={(values) => go(to("/audit", values))}>
        <Input name="id" title="ID" value={id} />
        <Input name="kind" title={t("Kind")} value={kind} choices={kinds} />
        <Input name="by" title={t("By")} value={by} />
      </Form>
      <History search={search} />
    </Page>
  );
}

/** History lists changes with who made them, before and after. */
export function History({ search }: { search: Query }) {
  return (
    <Card>
      <Table
        list={usePages<AuditedChange>("/audit", search, 50)}
        columns={[
          [t("Time"), (c) => clock(c.at)],
          [
            t("By"),
            (c) => (
              <>
                {c.by} <small>{c.from}</small>
              </>
            ),
          ],
          [t("Action"), (c) => label(c.action)],
          !(search.kind && search.id) && [
            t("What"),
            (c) => (
              <>
                <small>{label(c.kind)}</small> {c.id}
              </>
            ),
          ],
          [
            t("Change"),
            (c) => [<Difference of={c} />, c.no_undo && <small>{t("No undo: {0}", serverText(c.no_undo))}</small>],
            "wrap",
          ],
          ["", (c) => c.undoable && <Undo of={c} />, "number"],
        ]}
      />
    </Card>
  );
}

/** valueText shows a value of the audit trail, which has the notation of the command line, in the console's words. */
function valueText(field: string, value: string, setting?: Field) {
  if (value === "true") return t("Yes");
  if (setting?.values?.includes(value)) return captionOf(setting, value);
  if (!setting && ["list", "method", "status", "state"].includes(field)) return label(value);
  return value === "(changed, hidden)" ? t("(changed, hidden)") : localTimes(value);
}

function Difference({ of }: { of: AuditedChange }) {
  return (
    <div class="difference">
      {of.changes.map(({ field, before, after }) => {
        const setting = settingNamed(field, of.kind);
        const shown = (value: string) => valueText(field, value, setting);
        return (
          <span>
            <small>{setting ? t(setting.label) : label(field)}</small> {before && <del>{shown(before)}</del>}{" "}
            {after && <ins>{shown(after)}</ins>}
          </span>
        );
      })}
      {of.reason && <i>{serverText(of.reason)}</i>}
    </div>
  );
}

function Undo({ of }: { of: AuditedChange }) {
  const effects: Record<string, string> = {
    create: t("Undoing this change deletes the object that it created."),
    remove: t("Undoing this change restores the deleted object with these settings:"),
  };
  return (
    <Action
      title={t("Undo")}
      subject={of.id}
      needs="POST /audit/{seq}/undo"
      run={(_, key) => change("POST", `/audit/${of.seq}/undo`, { key })}
    >
      <p>{effects[of.action] ?? t("Undoing this change restores the previous values of these settings:")}</p>
      <Difference of={{ ...of, changes: of.changes.map((c) => ({ ...c, before: c.after, after: c.before })) }} />
    </Action>
  );
}
