// Where operators see what is wrong, take it on, and check that messages about it arrive.
import { ask, change, transferTimeout } from "../lib/api";
import { pace, useGet, useList, usePages } from "../lib/data";
import { command, curl } from "../lib/export";
import { child, to, useRoute } from "../lib/route";
import { serverText } from "../lib/server-text";
import { may } from "../lib/session";
import { clock, label, t } from "../lib/text";
import type { Alarm, AlarmEvent, AlarmRule, Channel, ChannelTest, Delivery, Symptom } from "../lib/types";
import { Failure, Task, toast } from "../ui/feedback";
import { Action, Input } from "../ui/form";
import { Badge, Card, Drawer, Facts, Page, Tabs, type Tone } from "../ui/layout";
import { type Column, Table } from "../ui/table";
import { type Extras, Ref } from "./entities";
import { AlarmRemedy } from "./remedy";

export function Alarms() {
  const { open } = useRoute().query;
  const { data, error } = useList<Alarm>("/alarms", {}, pace.live);
  return (
    <Page title={t("Alarms")} command={command("alarm list")} curl={curl("/alarms")}>
      <Failure error={error} />
      <Tabs
        tabs={[
          { name: "now", title: t("Not closed"), content: <AlarmList alarms={data?.items} /> },
          { name: "history", title: t("History"), content: <History /> },
          may("GET /deliveries") && { name: "undelivered", title: t("Undelivered"), content: <Undelivered /> },
        ]}
      />
      {open && <Details key={open} id={open} />}
    </Page>
  );
}

const subjects: [RegExp, string][] = [
  [/^(gateway|registration|quality|routing-.*)$/, "/gateways/routing"],
  [/^(no-ack|mapping-.*)$/, "/gateways/mapping"],
  [/^(balance|loss|spend|call-duration)$/, "/accounts"],
  [/^phone$/, "/phones"],
  [/^undelivered$/, "/channels"],
];

const tones: Record<string, Tone> = { critical: "critical", major: "bad", minor: "warn", warning: "plain" };

const severity = (y: Symptom) => <Badge tone={tones[y.severity]}>{label(y.severity)}</Badge>;

const sentence = (y: Symptom) => (
  <>
    <b>
      <Ref path={subjects.find(([kinds]) => kinds.test(y.kind))?.[1] ?? ""} id={y.subject} />
    </b>{" "}
    {serverText(y.text)}
  </>
);

const symptomColumns = (): Column<Symptom & Partial<Alarm>>[] => [
  [t("Severity"), (y) => (y.gone ? <Badge tone="good">{t("Resolved")}</Badge> : severity(y))],
  [
    t("What"),
    (y) => (
      <>
        {sentence(y)} {y.others && <i>{t("and {0} more", y.others.length)}</i>}
        <br />
        <small>{serverText(y.meaning)}</small>
      </>
    ),
    "wrap",
  ],
  [
    t("Next step"),
    (y) => (
      <>
        {serverText(y.next)}
        {!y.gone && <AlarmRemedy of={y} />}
      </>
    ),
    "wrap",
  ],
  [t("Since"), (y) => clock(y.since)],
];

export function AlarmList({ alarms, title }: { alarms?: Alarm[]; title?: string }) {
  const state = (a: Alarm) => (
    <>
      {label(a.state)} <small>{a.by}</small>
    </>
  );
  return (
    <Card title={title}>
      <Table<Alarm>
        rows={alarms}
        empty={t("No open alarms.")}
        link={(a) => to("/alarms", { open: a.id })}
        columns={[
          ...symptomColumns(),
          [t("State"), state],
          ["", (a) => a.state === "open" && <Move alarm={a} state="acknowledged" title={t("Acknowledge")} />, "number"],
        ]}
      />
    </Card>
  );
}

/** Move is the button that gives an alarm another state. */
function Move({ alarm, state, title }: { alarm: Alarm; state: Alarm["state"]; title: string }) {
  const effects: Record<string, string> = {
    open: t("The alarm is shown as needing attention again."),
    acknowledged: t("Your colleagues see that you are handling this alarm."),
    silenced: t("No messages about this alarm are sent during this time."),
    closed: t("The alarm moves to the history."),
  };
  return (
    <Action
      title={title}
      subject={alarm.group}
      needs="POST /alarms/{id}/state"
      run={({ note, seconds = "0" }, key) =>
        change("POST", `/alarms/${alarm.id}/state`, { key, body: { state, note, for: Number(seconds) } })
      }
    >
      <p>{effects[state]}</p>
      {state === "silenced" && (
        <Input name="seconds" title={t("Duration")} type="number" unit="s" value="3600" apiNames="for" required />
      )}
      <Input name="note" title={t("Note")} />
    </Action>
  );
}

/** closedByHand reports whether alarms of a kind have no rule, and stay until an operator closes them. */
const closedByHand = (kind: string) => kind === "external" || kind === "rollback";

function Details({ id }: { id: string }) {
  const { data: a, error } = useGet<Alarm>(child("/alarms", id));
  const actions = a && a.state !== "closed" && (
    <>
      {a.state === "open" ? (
        <Move alarm={a} state="acknowledged" title={t("Acknowledge")} />
      ) : (
        <Move alarm={a} state="open" title={t("Reopen")} />
      )}
      <Move alarm={a} state="silenced" title={t("Silence")} />
      {(a.gone || closedByHand(a.kind)) && <Move alarm={a} state="closed" title={t("Close alarm")} />}
    </>
  );
  return (
    <Drawer title={`${t("Alarm")} ${id} · ${a?.group ?? ""}`} actions={actions}>
      <Failure error={error} />
      {a && (
        <>
          <Facts
            of={[
              [t("State"), label(a.state)],
              [t("Until"), clock(a.until ?? a.closed)],
              [t("By"), a.by],
              [t("Note"), a.note],
              [t("Rule"), !closedByHand(a.kind) && <Ref path="/alarm-rules" id={a.kind} />],
              [t("Seen by"), a.nodes.join(", ")],
            ]}
          />
          <Card title={t("Symptoms")}>
            <Table<Symptom & Partial<Alarm>>
              rows={[{ ...a, others: undefined }, ...(a.others ?? [])]}
              columns={symptomColumns()}
            />
          </Card>
          <History alarm={a.id} />
        </>
      )}
    </Drawer>
  );
}

function History({ alarm }: { alarm?: number }) {
  return (
    <Card title={alarm ? t("History") : undefined}>
      <Table
        list={usePages<AlarmEvent>("/alarm-events", { alarm }, 50)}
        link={alarm ? undefined : (e) => to("/alarms", { tab: "history", open: e.alarm.id })}
        columns={[
          [t("Time"), (e) => clock(e.at)],
          !alarm && [t("Alarm"), (e) => `${e.alarm.id} · ${e.alarm.group}`],
          [t("Change"), (e) => label(e.change)],
          [t("Severity"), (e) => severity(e.alarm)],
          [t("What"), (e) => sentence(e.alarm), "wrap"],
          [t("By"), (e) => [e.alarm.by, e.alarm.note].filter(Boolean).join(": "), "wrap"],
        ]}
      />
    </Card>
  );
}

function Undelivered() {
  const actions = ({ channel, error }: Delivery) =>
    error && (
      <>
        <Action
          title={t("Retry all")}
          subject={channel}
          needs="POST /channels/{id}/retry"
          run={(_, key) => change("POST", `${child("/channels", channel)}/retry`, { key })}
        >
          <p>{t("The undelivered messages of this channel are sent again.")}</p>
        </Action>{" "}
        <Action
          title={t("Discard all")}
          subject={channel}
          danger
          needs="DELETE /channels/{id}/deliveries"
          run={(_, key) => change("DELETE", `${child("/channels", channel)}/deliveries`, { key })}
        >
          <p>{t("The undelivered messages of this channel are deleted and never sent.")}</p>
        </Action>
      </>
    );
  return (
    <Card>
      <Table
        list={usePages<Delivery>("/deliveries")}
        empty={t("All messages have been delivered.")}
        columns={[
          [t("Time"), (d) => clock(d.at)],
          [t("Channel"), (d) => <Ref path="/channels" id={d.channel} />],
          [
            t("What"),
            (d) => (
              <>
                {label(d.change)}: {sentence(d.alarm)}
                <br />
                <small>{serverText(d.error)}</small>
              </>
            ),
            "wrap",
          ],
          [t("Tries"), (d) => d.attempts, "number"],
          [t("Next try"), (d) => (d.due ? clock(d.due) : <Badge tone="bad">{t("Given up")}</Badge>)],
          ["", actions, "number"],
        ]}
      />
    </Card>
  );
}

async function test(c: Channel) {
  const { node, error } = await ask<ChannelTest>("POST", `${child("/channels", c.id)}/test`, { timeout: transferTimeout });
  if (error) throw new Error(`${node}: ${serverText(error)}`);
  toast(t("The server accepted the test message that node {0} sent.", node));
}

export const alarmRules: Extras<AlarmRule> = {
  columns: () => [
    [t("Alarm threshold"), (r) => serverText(r.text) || t("Built-in check")],
    [t("Impact"), (r) => serverText(r.impact), "wrap"],
    [t("State"), (r) => (r.disabled ? t("Disabled") : t("Enabled"))],
  ],
};

export const channels: Extras<Channel> = {
  actions: (c) => may("POST /channels/{id}/test") && <Task title={t("Send a test")} run={() => test(c)} />,
};
