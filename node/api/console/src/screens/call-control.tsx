// Placing, testing and transferring calls, and the sounds that are played into them.
import { useId, useRef } from "preact/hooks";
import { change, download } from "../lib/api";
import { pace, useList, usePages } from "../lib/data";
import { command, curl } from "../lib/export";
import { child, go, to } from "../lib/route";
import { count, duration, label, money, t } from "../lib/text";
import type { Call, CDR, Origination, Placed, Sound } from "../lib/types";
import { Task } from "../ui/feedback";
import { Action, Input, type Values } from "../ui/form";
import { Card, Facts, Page } from "../ui/layout";
import { Table } from "../ui/table";

async function originate(body: Origination, key: string) {
  go(to("/calls", { open: (await change<Placed>("POST", "/calls", { key, body })).call }));
}

const FirstParty = () => (
  <>
    <Input name="callee" title={t("Number to call")} required />
    <Input name="account" title={t("Paid by")} suggest="/accounts" required />
    <Input name="caller" title={t("Number that is shown")} />
  </>
);

export function TestCall({ gateway }: { gateway: string }) {
  const run = ({ seconds, callee, ...rest }: Values, key: string) =>
    originate({ first: { ...rest, callee, gateway }, play: { sound: "tone", times: Number(seconds), hang_up: true } }, key);
  return (
    <Action title={t("Test call")} subject={gateway} needs="POST /calls" run={run}>
      <FirstParty />
      <Input name="seconds" title={t("Seconds of tone")} type="number" value="5" min={1} max={30} required />
    </Action>
  );
}

export function Originate() {
  const run = ({ callee, second, payer, sound, ...rest }: Values, key: string) =>
    originate(
      {
        first: { ...rest, callee },
        second: second ? { callee: second, account: payer } : undefined,
        play: sound ? { sound, hang_up: !second } : undefined,
      },
      key,
    );
  // More than a test call takes the same role as a transfer.
  return (
    <Action title={t("Place a call")} primary needs="POST /calls/{id}/transfer" run={run}>
      <FirstParty />
      <Input name="sound" title={t("Sound")} suggest="/sounds" help={t("Without a second number the call ends after it.")} />
      <Input name="second" title={t("Then connect with")} />
      <Input name="payer" title={t("Second call paid by")} suggest="/accounts" placeholder={t("The same account")} />
    </Action>
  );
}

/** Orders are what can be done with an answered call. */
export function Orders({ call }: { call: Call }) {
  const path = child("/calls", call.id);
  const parties: [string, string][] = [
    ["caller", `${t("Caller")} ${call.caller}`],
    ["callee", `${t("Callee")} ${call.callee}`],
  ];
  const play = ({ times, hang_up, ...rest }: Values, key: string) =>
    change("PUT", `${path}/playback`, { key, body: { ...rest, times: Number(times), hang_up: !!hang_up } });
  const transfer = ({ keep, blind, ...dial }: Values, key: string) =>
    change("POST", `${path}/transfer`, { key, body: { to: dial, keep, blind: !!blind } });
  return (
    <>
      <Action title={t("Play")} needs="PUT /calls/{id}/playback" run={play}>
        <Input name="sound" title={t("Sound")} suggest="/sounds" placeholder="tone" required />
        {!call.only_party && <Input name="to" title={t("Heard by")} options={[["both", t("Both parties")], ...parties]} />}
        <Input name="times" title={t("How often")} type="number" value="1" min={1} required />
        <Input name="hang_up" title={t("Hang up afterwards")} type="checkbox" />
      </Action>
      {call.playing && (
        <Action
          title={t("Stop the sound")}
          needs="DELETE /calls/{id}/playback"
          run={() => change("DELETE", `${path}/playback`)}
        />
      )}
      <Action title={t("Transfer the call")} needs="POST /calls/{id}/transfer" run={transfer}>
        <Input name="callee" title={t("Number to call")} required />
        <Input name="keep" title={t("Who stays")} options={parties.filter(([party]) => party === (call.only_party ?? party))} />
        <Input name="account" title={t("Paid by")} suggest="/accounts" placeholder={call.account} />
        <Input name="blind" title={t("Release the other party at once")} type="checkbox" />
      </Action>
    </>
  );
}

/** Outcome shows how a call went that has just ended. */
export function Outcome({ id }: { id: string }) {
  const from = useRef(new Date(Date.now() - 3_600_000).toISOString()).current;
  const record = useList<CDR>("/cdrs", { part: id, from, limit: 1 }, pace.once).data?.items[0];
  if (!record) return null;
  return (
    <Card>
      <Facts
        of={[
          [t("Outcome"), `${record.sip_status ?? ""} ${label(record.reason)}`],
          ["PDD", record.pdd && `${record.pdd} s`],
          [t("Duration"), duration(record.duration)],
          [t("Codec"), record.codec],
          [t("Packets from the callee"), record.media_b && count(record.media_b.packets)],
          [t("Charged"), money(record.fee, record.currency)],
        ]}
      />
    </Card>
  );
}

export function Sounds() {
  const id = useId();
  const upload = ({ name, file }: Values, key: string) => change("PUT", child("/sounds", name), { key, body: file });
  const actions = (
    <Action title={t("New")} primary needs="PUT /sounds/{id}" run={upload}>
      <Input name="name" title={t("Name")} required />
      <div class="field">
        <label for={id}>{t("WAV file: mono, 8,000 Hz, at most a minute")}</label>
        <input id={id} name="file" type="file" accept=".wav" required />
      </div>
    </Action>
  );
  const buttons = (sound: Sound) => (
    <div class="row">
      <Task title={t("Download")} run={() => download(child("/sounds", sound.id), `${sound.id}.wav`)} />
      <Action
        title={t("Delete")}
        subject={sound.id}
        needs="DELETE /sounds/{id}"
        danger
        run={(_, key) => change("DELETE", child("/sounds", sound.id), { key })}
      />
    </div>
  );
  return (
    <Page title={t("Sounds")} actions={actions} command={command("sound list")} curl={curl("/sounds")}>
      <Card>
        <Table
          list={usePages<Sound>("/sounds")}
          columns={[
            [t("Name"), (sound) => sound.id],
            [t("Duration"), (sound) => duration(sound.length), "number"],
            [t("Actions"), buttons],
          ]}
        />
      </Card>
    </Page>
  );
}
