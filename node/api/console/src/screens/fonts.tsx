// The fonts that an operator has uploaded for invoices and statements.
import { useRef } from "preact/hooks";
import { change } from "../lib/api";
import { useList } from "../lib/data";
import { child } from "../lib/route";
import { t } from "../lib/text";
import type { Font } from "../lib/types";
import { size } from "../lib/units";
import { Action, type Values } from "../ui/form";
import { Card } from "../ui/layout";
import { Table } from "../ui/table";

export function Fonts() {
  const input = useRef<HTMLInputElement>(null);

  function upload(_: Values, key: string) {
    const body = input.current!.files![0];
    const id = body.name.replace(/\.\w+$|[^\w-]/g, "").slice(0, 60) || `font-${body.size}`;
    return change("PUT", child("/fonts", id), { key, body });
  }

  const add = (
    <Action title={t("Upload a font")} needs="PUT /fonts/{id}" run={upload}>
      <p>
        {t("Choose a TrueType or OpenType file, such as Noto Sans CJK or Noto Sans Thai. All fonts together can have 48 MB.")}
      </p>
      <input ref={input} type="file" accept=".ttf,.otf,.ttc" aria-label={t("Upload a font")} required />
    </Action>
  );
  const remove = (f: Font) => (
    <Action
      title={t("Delete")}
      subject={f.id}
      needs="DELETE /fonts/{id}"
      danger
      run={(_, key) => change("DELETE", child("/fonts", f.id), { key })}
    >
      <p>{t("A font cannot be deleted while an issued invoice needs it.")}</p>
    </Action>
  );
  return (
    <Card title={t("Fonts")} actions={add}>
      <Table
        list={useList<Font>("/fonts")}
        empty={t("Invoices can print Latin, Greek, Cyrillic, Arabic, Hebrew and simplified Chinese. Other scripts need a font.")}
        columns={[
          ["ID", (f) => f.id],
          [t("File size"), (f) => (f.complete ? size(f.size) : t("Its upload was interrupted."))],
          [t("Actions"), remove],
        ]}
      />
    </Card>
  );
}
