// What an object lacks and what uses it, as the server reports it.
import { useGet } from "../lib/data";
import { sentence } from "../lib/server-text";
import { may } from "../lib/session";
import { to } from "../lib/route";
import { clock, label, t } from "../lib/text";
import type { Readiness } from "../lib/types";
import { Gaps } from "../ui/feedback";
import { usePrerequisite } from "../ui/form";

export const useReadiness = (entity: string, id: string) =>
  useGet<Readiness>(may("GET /readiness") && "/readiness", { entity, id }).data;

export function ReadinessOf({ entity, id }: { entity: string; id: string }) {
  const r = useReadiness(entity, id);
  if (!r) return null;
  return (
    <>
      <Gaps of={r.gaps} />
      {r.used_by.length > 0 && (
        <details>
          <summary>{t("Used by ({0})", `${r.used_by.length}${r.more_users ? "+" : ""}`)}</summary>
          <Users of={r} />
        </details>
      )}
    </>
  );
}

const Users = ({ of }: { of: Readiness }) => (
  <div class="row">
    {of.used_by.map((user) => (
      <a href={to(user.path, { open: user.id })}>{`${label(user.entity)} ${user.id}`}</a>
    ))}
    {of.more_users && "…"}
  </div>
);

/** Deletion is the content of a dialog that deletes an object. If the object is in use, it says so and blocks the dialog. */
export function Deletion({ entity, id, effect }: { entity: string; id: string; effect: string }) {
  const r = useReadiness(entity, id);
  const used = !!r && (r.used_by.length > 0 || !!r.no_delete);
  usePrerequisite(!used);
  if (!used) return <p>{effect}</p>;
  const ofDID = entity === "DID" && r.no_delete?.replace(/\d{4}-[\d-]+T[\d:.]+Z/, (time) => clock(time));
  return (
    <>
      <p class="notice bad">
        {ofDID ? sentence(ofDID) : t("It cannot be deleted while these objects use it. Change or delete them first.")}
      </p>
      <Users of={r} />
    </>
  );
}
