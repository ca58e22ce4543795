// Plays the recording of a CDR, and the audio of a live call.
import { useEffect, useState } from "preact/hooks";
import { identity, save, send, transferTimeout } from "../lib/api";
import { get } from "../lib/data";
import { child, to } from "../lib/route";
import { may } from "../lib/session";
import { duration, t } from "../lib/text";
import type { Recording } from "../lib/types";
import { Failure, toast } from "../ui/feedback";
import { Card, Facts } from "../ui/layout";

/** Player fetches a recording only when the user asks for it, because each access is written to the audit trail. */
export function Player({ seq }: { seq: string }) {
  const [loaded, setLoaded] = useState<{ about: Recording; audio: Blob; url: string }>();
  const [busy, setBusy] = useState(false);
  const [error, setError] = useState<Error>();
  useEffect(() => () => loaded && URL.revokeObjectURL(loaded.url), [loaded]);

  async function load() {
    const path = `${child("/cdrs", seq)}/recording`;
    const about = await get<Recording>(path, {}, transferTimeout);
    const audio = await (await send("GET", `${path}/audio`, { timeout: transferTimeout })).blob();
    setLoaded({ about, audio, url: URL.createObjectURL(audio) });
  }

  function play() {
    setBusy(true);
    setError(undefined);
    load()
      .catch(setError)
      .finally(() => setBusy(false));
  }

  if (!may("GET /cdrs/{seq}/recording/audio")) {
    return (
      <Card title={t("Recording")}>
        <p>{t("This call was recorded. To play it, you need the permission to listen to calls.")}</p>
        {identity.value?.session && may("PATCH /users/{id}") ? (
          <a href={to("/users", { open: identity.value.name, tab: "settings", setting: "may_listen" })}>
            {t("Turn on this permission for your user")}
          </a>
        ) : (
          <p>{t("Ask an administrator for this permission.")}</p>
        )}
      </Card>
    );
  }
  const action = loaded ? (
    <button onClick={() => save(loaded.audio, `cdr-${seq}.wav`)}>{t("Download recording")}</button>
  ) : (
    <button disabled={busy} onClick={play}>
      {t("Play recording")}
    </button>
  );
  return (
    <Card title={t("Recording")} actions={action}>
      <Failure error={error} />
      <p>{t("The caller is on the left channel, and the callee is on the right. The audit trail records that you listened.")}</p>
      {loaded && <audio controls autoplay src={loaded.url} aria-label={t("Recording")} />}
      {loaded && <Losses of={loaded.about} />}
    </Card>
  );
}

const position = (seconds: number) => `${duration(Math.floor(seconds))}.${Math.floor((seconds % 1) * 10)}`;

function Losses({ of: r }: { of: Recording }) {
  return (
    <>
      {r.undecodable && (
        <p class="notice warn">
          {t("One party used a codec that cannot be decoded, so that party's audio is played as silence.")}
        </p>
      )}
      <Facts
        of={[
          [t("Gaps in the recording"), r.gaps.map((gap) => `${position(gap.from)} – ${position(gap.to)}`).join(", ")],
          [t("Not searched for parts"), r.gaps.length > 0 && r.unreachable.join(", ")],
        ]}
      />
    </>
  );
}

/** Listen is a button that plays a live call until it is pressed again, the call ends, or the screen is closed. */
export function Listen({ id }: { id: string }) {
  const [output, setOutput] = useState<AudioContext>();
  useEffect(() => {
    if (!output) return;
    stream(id, output)
      .catch((error) => toast(error.message))
      .finally(() => setOutput((current) => (current === output ? undefined : current)));
    return () => void output.close();
  }, [id, output]);
  return (
    may("GET /calls/{id}/audio") && (
      <button onClick={() => setOutput(output ? undefined : new AudioContext({ sampleRate }))}>
        {output ? t("Stop listening") : t("Listen")}
      </button>
    )
  );
}

const sampleRate = 8000;
const wavHeader = 44; // bytes
const sampleSize = 4; // bytes for both channels
const reserve = 0.3; // seconds of audio that are buffered against delays in the network
const longestListen = 31 * 60_000; // the node ends the stream after 30 minutes

/** stream plays the audio as it arrives. An audio element would first buffer many seconds. */
async function stream(id: string, output: AudioContext) {
  const reader = (await send("GET", `${child("/calls", id)}/audio`, { timeout: longestListen })).body!.getReader();
  let pending = new Uint8Array();
  let skip = wavHeader;
  let next = 0;
  for (let read = await reader.read(); !read.done && output.state !== "closed"; read = await reader.read()) {
    pending = Uint8Array.from([...pending, ...read.value.subarray(skip)]);
    skip = Math.max(skip - read.value.length, 0);
    const length = Math.floor(pending.length / sampleSize);
    if (!length) continue;
    const samples = new DataView(pending.buffer);
    const buffer = output.createBuffer(2, length, sampleRate);
    for (const channel of [0, 1]) {
      buffer
        .getChannelData(channel)
        .forEach((_, i, pcm) => (pcm[i] = samples.getInt16(i * sampleSize + 2 * channel, true) / 32768));
    }
    pending = pending.slice(length * sampleSize);
    if (next < output.currentTime) next = output.currentTime + reserve;
    const source = new AudioBufferSourceNode(output, { buffer });
    source.connect(output.destination);
    source.start(next);
    next += buffer.duration;
  }
  await reader.cancel();
}
