import { download, Refusal } from "../lib/api";
import { pace, useGet } from "../lib/data";
import { child } from "../lib/route";
import { may, seesNumbers } from "../lib/session";
import { t } from "../lib/text";
import { Failure, Task } from "../ui/feedback";
import { Card } from "../ui/layout";

type Message = { at: string; from: string; to: string; summary: string; text: string };

/** Ladder draws the SIP and H.323 messages of a call or record as arrows. Each opens to its text, SDP included. */
export function Ladder({ id }: { id: string }) {
  const path = may("GET /traces/{id}") && child("/traces", id);
  const { data: messages, error } = useGet<Message[]>(path, { form: "json" }, pace.once);
  if (!path) return null;

  const expired = error instanceof Refusal && error.problem.status === 404;
  const parties = [...new Set(messages?.flatMap((m) => [m.from, m.to]))];
  return (
    <Card
      title={t("Signalling messages")}
      actions={
        messages &&
        seesNumbers() && <Task title={t("Download pcap")} run={() => download(`${path}?form=pcap`, `call-${id}.pcap`)} />
      }
    >
      {expired ? (
        <p class="empty">{t("No signalling messages found. They may have expired, or their node may be down.")}</p>
      ) : (
        <Failure error={error} />
      )}
      <div class="ladder" style={{ "--parties": parties.length }}>
        <div class="parties">
          {parties.map((party) => (
            <code>{party}</code>
          ))}
        </div>
        {messages?.map((m) => {
          const [from, to] = [parties.indexOf(m.from), parties.indexOf(m.to)];
          return (
            <details>
              <summary title={`${m.from} → ${m.to}`}>
                <small>{((Date.parse(m.at) - Date.parse(messages[0].at)) / 1000).toFixed(3)}</small>
                <span
                  class="arrow"
                  data-left={from > to}
                  data-class={m.summary[0]}
                  style={{ gridColumn: `${2 * from + 2} / ${2 * to + 2}` }}
                >
                  {m.summary}
                </span>
              </summary>
              <pre>{m.text}</pre>
            </details>
          );
        })}
      </div>
    </Card>
  );
}
