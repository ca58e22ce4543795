// The question that the console asks before a change with a harmful effect.
import { question } from "../lib/outcome";
import { sentence } from "../lib/server-text";
import { useStore } from "../lib/store";
import { t } from "../lib/text";
import { Dialog } from "../ui/layout";

export function WarningQuestion() {
  const asked = useStore(question);
  if (!asked) return null;
  return (
    <Dialog title={t("Do you really want this?")} onClose={() => asked.answer(false)}>
      {asked.warnings.map((text) => (
        <p class="notice warn">{sentence(text)}</p>
      ))}
      <div class="submit">
        <button class="primary" onClick={() => asked.answer(false)}>
          {t("Do not make the change")}
        </button>
        <button class="danger" onClick={(event) => event.detail < 2 && asked.answer(true)}>
          {t("Make the change anyway")}
        </button>
      </div>
    </Dialog>
  );
}
