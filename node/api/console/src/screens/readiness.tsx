// What an object lacks and what uses it, as the server reports it.
import { useGet } from "../lib/data";
import { may } from "../lib/session";
import { to } from "../lib/route";
import { label, t } from "../lib/text";
import type { Readiness } from "../lib/types";
import { Gaps } from "../ui/feedback";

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
          <div class="row">
            {r.used_by.map((user) => (
              <a href={to(user.path, { open: user.id })}>{`${label(user.entity)} ${user.id}`}</a>
            ))}
          </div>
        </details>
      )}
    </>
  );
}
