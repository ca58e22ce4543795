// Placing, testing and transferring calls, and playing sounds into them.
import { useRef } from "preact/hooks";
import { change } from "../lib/api";
import { pace, useList } from "../lib/data";
import { child, go, to } from "../lib/route";
import { may } from "../lib/session";
import { count, codecs, duration, label, money, t } from "../lib/text";
import type { Call, CDR, Origination, Placed } from "../lib/types";
import { Action, Input, type Values } from "../ui/form";
import { Card, Facts } from "../ui/layout";

async function originate(body: Origination, key: string) {
  go(to("/calls", { open: (await change<Placed>("POST", "/calls", { key, body })).call }));
}

const FirstParty = () => (
  <>
    <Input name="callee" title={t("Number to call")} required />
    <Input name="account" title={t("Paid by")} suggest="/accounts" required />
    <Input name="caller" title={t("Caller ID to show")} />
  </>
);

export function TestCall({ gateway }: { gateway: string }) {
  const run = ({ seconds, callee, ...rest }: Values, key: string) =>
    originate({ first: { ...rest, callee, gateway }, play: { sound: "tone", times: Number(seconds), hang_up: true } }, key);
  return (
    <Action title={t("Test call")} subject={gateway} needs="POST /calls" run={run}>
      <FirstParty />
      <Input
        name="seconds"
        apiNames="play.times"
        title={t("Seconds of tone")}
        type="number"
        value="5"
        min={1}
        max={30}
        required
      />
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
      <Input
        name="sound"
        title={t("Sound")}
        suggest="/sounds"
        help={t(
          "The sound is played to the party that is called first. If you enter no second number, the call ends after the sound.",
        )}
      />
      <Input name="second" apiNames="second.callee" title={t("Then connect with")} />
      <Input
        name="payer"
        apiNames="second.account"
        title={t("Second call paid by")}
        suggest="/accounts"
        placeholder={t("The same account")}
      />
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
        <Action title={t("Stop the sound")} needs="DELETE /calls/{id}/playback" run={() => change("DELETE", `${path}/playback`)}>
          <p>{t("The sound that is playing in this call stops.")}</p>
        </Action>
      )}
      <Action title={t("Transfer the call")} needs="POST /calls/{id}/transfer" run={transfer}>
        <Input name="callee" title={t("Number to call")} required />
        <Input name="keep" title={t("Who stays")} options={parties.filter(([party]) => party === (call.only_party ?? party))} />
        <Input name="account" title={t("Paid by")} suggest="/accounts" placeholder={call.account} />
        <Input name="blind" title={t("Hang up the other party at once (blind transfer)")} type="checkbox" />
      </Action>
    </>
  );
}

/** Outcome shows how a call went that has just ended. */
export function Outcome({ id }: { id: string }) {
  const from = useRef(new Date(Date.now() - 3_600_000).toISOString()).current;
  const record = useList<CDR>(may("GET /cdrs") && "/cdrs", { part: id, from, limit: 1 }, pace.once).data?.items[0];
  if (!record) return null;
  return (
    <Card>
      <Facts
        of={[
          [t("Outcome"), `${record.sip_status ?? ""} ${label(record.reason)}`],
          ["PDD", record.pdd && `${record.pdd} s`],
          [t("Duration"), duration(record.duration)],
          [t("Codec"), codecs(record)],
          [
            t("Packets from the callee"),
            record.media_b?.packets || record.media_b?.silence ? count(record.media_b.packets) : t("Unknown"),
          ],
          [t("Charged"), money(record.fee, record.currency)],
        ]}
      />
    </Card>
  );
}
