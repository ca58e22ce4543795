// The limits of the dynamic blacklist, tried on the last day before they are put in force.
import { ask, change, transferTimeout } from "../lib/api";
import { useList } from "../lib/data";
import { command, curl } from "../lib/export";
import { child, to } from "../lib/route";
import { may } from "../lib/session";
import { clock, count, label, t } from "../lib/text";
import type { BlacklistDryRun, Parameter } from "../lib/types";
import { quantity, unitsFrom } from "../lib/units";
import { Copy, Failure, Incomplete } from "../ui/feedback";
import { Action, Form, Input, type Values } from "../ui/form";
import { Card, Drawer, Facts, Tile } from "../ui/layout";
import { Outdated, usePreview } from "../ui/preview";
import { Table } from "../ui/table";

const prefix = /^SS_BLACK_LIST_(CALLER_)?/;
const path = "/blacklist/dry-run";
const titleOf = (name: string) => label(name.replace(prefix, "").toLowerCase());
const limitsFirst = (a: string, b: string) => Number(b.endsWith("_LIMIT")) - Number(a.endsWith("_LIMIT"));

type Trial = { parameters: Values; run: BlacklistDryRun };

export function BlacklistRules() {
  const { data, error } = useList<Parameter>("/params");
  const trial = usePreview<Trial>();
  const rules = data?.items.filter((p) => prefix.test(p.name)).sort((a, b) => limitsFirst(a.name, b.name)) ?? [];

  async function dryRun(values: Values) {
    const parameters = Object.fromEntries(
      rules.filter((p) => values[p.name] !== p.value).map((p) => [p.name, values[p.name] ?? p.default]),
    );
    await trial.show(async (signal) => ({
      parameters,
      run: await ask("POST", path, { body: { parameters }, timeout: transferTimeout, signal }),
    }));
  }

  return (
    <Drawer title={t("Rules and dry run")}>
      <Failure error={error} />
      <Card>
        <Form submit={t("Test on recent calls")} disabled={!may(`POST ${path}`)} run={dryRun} onInput={trial.outdate}>
          {[...Map.groupBy(rules, (p) => p.name.replace(prefix, "").split("_")[0]).values()].map((ofOneList) => (
            <div class="fields">
              {ofOneList.map((p) => (
                <Input
                  name={p.name}
                  title={titleOf(p.name) + (p.unit && !unitsFrom(p.unit).length ? ` (${t(p.unit)})` : "")}
                  value={p.value}
                  unit={p.unit}
                  help={t(p.about)}
                />
              ))}
            </div>
          ))}
        </Form>
      </Card>
      <Outdated of={trial} />
      {trial.shown && <Outcome {...trial.shown} rules={rules} />}
    </Drawer>
  );
}

function Outcome({ parameters, run, rules }: Trial & { rules: Parameter[] }) {
  const changes = Object.entries(parameters);

  async function save() {
    // Limits go last, so that none is in force with the old window.
    for (const [name, value] of changes.toSorted(([a], [b]) => limitsFirst(b, a)))
      await change("PUT", child("/params", name), { body: { value } });
  }

  const actions = (
    <>
      <Copy
        command={command(
          "blacklist dry-run",
          changes.map((pair) => pair.join("=")),
        )}
        curl={curl(path, "POST", { parameters })}
      />
      {changes.length > 0 && (
        <Action title={t("Put in force")} primary needs="PUT /params/{id}" run={save}>
          <p>{t("These values apply to new calls on all nodes at once.")}</p>
          <Facts
            of={changes.map(([name, value]) => [titleOf(name), quantity(value, rules.find((p) => p.name === name)?.unit)])}
          />
        </Action>
      )}
    </>
  );
  return (
    <>
      {run.partial && <Incomplete />}
      <div class="tiles">
        <Tile title={t("Numbers blocked")} value={count(run.numbers)} note={`${t("Since")} ${clock(run.since)}`} />
        <Tile title={t("Calls refused")} value={count(run.refused)} note={t("{0} attempts", count(run.cdrs))} />
        <Tile title={t("Answered calls lost")} value={count(run.answered)} />
      </div>
      <Card title={t("Would have been blocked")} actions={actions}>
        <Table
          rows={run.listings}
          empty={t("No entries.")}
          link={(l) => to("/cdrs", { part: l.number })}
          columns={[
            [t("Number"), (l) => l.number],
            [t("List"), (l) => label(l.list)],
            [t("Applies to"), (l) => l.account ?? t("All")],
            [t("Since"), (l) => clock(l.at)],
            [t("Refused"), (l) => count(l.refused), "number"],
            [t("Answered"), (l) => count(l.answered), "number"],
          ]}
        />
      </Card>
    </>
  );
}
