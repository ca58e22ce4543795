// The verdicts about a call's audio. The server decides them, and this file only words them.
import { count, delay, duration, percent, t } from "../lib/text";
import type { CDR, Media } from "../lib/types";
import { Input } from "../ui/form";
import { Badge, Card, Facts } from "../ui/layout";

/** verdicts returns the titles of the verdicts, the worst first. */
const verdicts = (): [string, string][] => [
  ["no-audio", t("No audio")],
  ["loss", t("Lost packets")],
  ["jitter", t("High jitter")],
  ["delay", t("Long delay")],
  ["unknown", t("Unknown")],
  ["good", t("Good audio")],
];

const sides = (): [string, string][] => [
  ["customer", t("Customer's side")],
  ["carrier", t("Carrier's side")],
  ["caller", t("Caller's side")],
  ["callee", t("Callee's side")],
];

type Direction = { verdict?: string; fault?: string; mos?: number; loss?: number; jitter?: number };

const directions = (r: CDR): Direction[] => [
  { verdict: r.audio_a, fault: r.audio_fault_a, mos: r.mos_a, loss: r.loss_a, jitter: r.jitter_a },
  { verdict: r.audio_b, fault: r.audio_fault_b, mos: r.mos_b, loss: r.loss_b, jitter: r.jitter_b },
];

const verdictText = ({ verdict = "", fault = "" }: Direction) =>
  [new Map(verdicts()).get(verdict), fault === "both" ? t("Both sides") : new Map(sides()).get(fault)]
    .filter(Boolean)
    .join(" · ");

const toneOf = (d: Direction) => (d.verdict === "no-audio" ? "bad" : d.fault ? "warn" : d.verdict === "good" ? "good" : "plain");

/** BadAudioMark keeps a call with bad audio from looking normal in a list. */
export const BadAudioMark = ({ of }: { of: CDR }) =>
  of.audio_fault_a || of.audio_fault_b ? <Badge tone="warn">{t("Bad audio")}</Badge> : null;

/** worst returns the directions with the worst verdict, without repetitions. It is empty for an unanswered call. */
function worst(r: CDR): Direction[] {
  const [verdict] = verdicts().find(([name]) => name === r.audio_a || name === r.audio_b) ?? [];
  const found = directions(r).filter((d) => verdict && d.verdict === verdict);
  return found.filter((d, i) => !i || d.fault !== found[0].fault);
}

export const audioSummary = (r: CDR) => worst(r).map(verdictText).join(", ");

export const AudioBadges = ({ of }: { of: CDR }) => (
  <>{worst(of).map((d) => [<Badge tone={toneOf(d)}>{verdictText(d)}</Badge>, " "])}</>
);

/** lowestMOS returns the MOS of the worse direction, or undefined if neither is known. */
export const lowestMOS = ({ mos_a, mos_b }: CDR) => (mos_a && mos_b ? Math.min(mos_a, mos_b) : (mos_a ?? mos_b));

export function AudioFilters({ audio, audio_fault, max_mos }: Record<string, string | undefined>) {
  const all: [string, string] = ["", t("All")];
  return (
    <>
      <Input name="audio" title={t("Audio")} value={audio} options={[all, ["bad", t("Bad audio")], ...verdicts()]} />
      <Input name="audio_fault" title={t("Side with bad audio")} value={audio_fault} options={[all, ...sides()]} />
      <Input name="max_mos" title={t("Maximum MOS")} value={max_mos} placeholder="3.5" />
    </>
  );
}

export function AudioCard({ of: r }: { of: CDR }) {
  const [toCallee, toCaller] = directions(r).map((d) => (
    <>
      <Badge tone={toneOf(d)}>{verdictText({ verdict: d.verdict })}</Badge> {verdictText({ fault: d.fault })}
      <div>
        {d.mos && `MOS ${d.mos.toFixed(2)}`}
        {d.loss !== undefined && t(", {0} lost, jitter {1}", percent(d.loss), delay(d.jitter))}
      </div>
    </>
  ));
  return (
    <Card title={t("Audio quality")}>
      <Facts
        of={[
          [t("From caller to callee"), toCallee],
          [t("From callee to caller"), toCaller],
          [t("One-way delay"), r.audio_delay === undefined ? t("Unknown") : delay(r.audio_delay)],
        ]}
      />
      {[r.audio_a, r.audio_b].includes("unknown") && (
        <small>{t("Audio is not measured in very short calls, with direct media, or before a node failover.")}</small>
      )}
    </Card>
  );
}

/** audioText describes the RTP from one party, and what the party has reported. It is empty if nothing was measured. */
export function audioText({ packets, lost, jitter, round_trip, silence = 0, reported_loss }: Media) {
  if (!packets) return silence ? t("No packets") : "";
  return [
    t("{0} packets, {1} lost, jitter {2}", count(packets), percent((100 * lost) / (packets + lost)), delay(jitter)),
    round_trip ? t(", round trip {0}", delay(round_trip)) : "",
    silence >= 1 ? t(", missing for {0}", duration(silence)) : "",
    reported_loss === undefined ? "" : t("; reports that {0} of our packets were lost", percent(reported_loss)),
  ].join("");
}
