// The sounds that are played into calls, and the prompts of each language.
import { useId, useRef } from "preact/hooks";
import { change, download, refresh, Refusal } from "../lib/api";
import { baseName, listen, toWAV } from "../lib/audio";
import { useList, usePages } from "../lib/data";
import { command, curl } from "../lib/export";
import { child, refine, useRoute, withQuery } from "../lib/route";
import { duration, t } from "../lib/text";
import type { Prompt, Sound } from "../lib/types";
import { Task, toast } from "../ui/feedback";
import { Action, Form, Input, type Values } from "../ui/form";
import { Card, Page, Tabs } from "../ui/layout";
import { Table } from "../ui/table";
import { Deletion } from "./readiness";

function Uploads() {
  const buttons = (sound: Sound) => (
    <div class="row">
      <Task title={t("Listen now")} run={() => listen(child("/sounds", sound.id))} />
      <Task title={t("Download")} run={() => download(child("/sounds", sound.id), `${sound.id}.wav`)} />
      <Upload replaces={sound.id} />
      <Action
        title={t("Delete")}
        subject={sound.id}
        needs="DELETE /sounds/{id}"
        danger
        run={(_, key) => change("DELETE", child("/sounds", sound.id), { key })}
      >
        <Deletion
          entity="sound"
          id={sound.id}
          effect={t("The sound can no longer be played. To restore it, you must upload its file again.")}
        />
      </Action>
    </div>
  );
  return (
    <Card>
      <Table
        list={usePages<Sound>("/sounds")}
        empty={t("No sounds have been uploaded. The English prompts are built in.")}
        columns={[
          [t("Name"), (sound) => sound.id, "wrap"],
          [t("Duration"), (sound) => duration(sound.length), "number"],
          [t("Actions"), buttons],
        ]}
      />
    </Card>
  );
}

function Prompts() {
  const { language = "", missing = "" } = useRoute().query;
  const list = useList<Prompt>("/prompts", { language });
  const lacking = list.data?.items.filter((prompt) => prompt.status === "missing");
  const statuses = { uploaded: t("Uploaded"), "built-in": t("Built in"), missing: t("Missing: played in English") };
  const say = (phrase: string) => listen(withQuery("/prompts/audio", { phrase, language }));
  return (
    <Card>
      <Form inline submit={t("Show prompts")} run={(values) => refine({ language: values.language, missing: values.missing })}>
        <Input name="language" title={t("Language code")} value={language} placeholder="de" />
        <Input name="missing" title={t("Only missing prompts")} type="checkbox" value={missing} />
      </Form>
      {!!lacking?.length && <p class="notice warn">{t("Prompts missing in this language: {0}", lacking.length)}</p>}
      <Table
        list={list}
        rows={missing ? lacking : list.data?.items}
        empty={t("No prompts are missing in this language.")}
        columns={[
          [t("Name"), (prompt) => prompt.name],
          [t("English text"), (prompt) => prompt.text],
          [t("Status"), (prompt) => statuses[prompt.status]],
          [t("Actions"), (prompt) => <Task title={t("Listen now")} run={() => say(prompt.name)} />],
        ]}
      />
    </Card>
  );
}

function UploadLanguage() {
  const id = useId();
  const files = useRef<HTMLInputElement>(null);
  async function upload({ language, replace }: Values) {
    let kept = 0;
    for (const file of Array.from(files.current!.files!)) {
      const path = child("/sounds", `${language}.${baseName(file)}`);
      await change("PUT", path, { body: await toWAV(file), etag: replace ? undefined : null, quiet: true }).catch((error) => {
        if (!exists(error)) throw new Error(t("The upload stopped at {0}: {1}", file.name, error.message));
        kept++;
      });
    }
    const notReplaced = t("Prompts that exist already and were not replaced: {0}", kept);
    if (kept === files.current!.files!.length) throw new Error(notReplaced);
    if (kept) toast(notReplaced);
    refine({ tab: "prompts", language });
    refresh();
  }
  return (
    <Action title={t("Upload a language")} needs="PUT /sounds/{id}" run={upload}>
      <Input name="language" title={t("Language code")} placeholder="de" pattern="[A-Za-z0-9_\-]{1,32}" required />
      <div class="field">
        <label for={id}>{t("Audio files named after their prompts, such as no-balance.mp3")}</label>
        <input id={id} ref={files} type="file" accept="audio/*" multiple required />
      </div>
      <Input name="replace" type="checkbox" title={t("Replace prompts that exist already")} />
    </Action>
  );
}

const exists = (error: Error) => error instanceof Refusal && error.problem.code === "exists";

/** Upload adds a sound, or replaces the recording of the given sound. */
function Upload({ replaces }: { replaces?: string }) {
  const id = useId();
  const file = useRef<HTMLInputElement>(null);
  async function upload({ name = replaces! }: Values, key: string) {
    const body = await toWAV(file.current!.files![0]);
    await change("PUT", child("/sounds", name), { key, body, etag: replaces ? undefined : null }).catch((error) => {
      if (!exists(error)) throw error;
      const message = t("A sound with this name exists already. Choose another name, or use Replace in the list.");
      throw new Refusal({ ...error.problem, errors: [{ location: "name", message }] });
    });
    toast(t("The recording is stored as {0}.", name));
  }
  return (
    <Action
      title={replaces ? t("Replace") : t("New")}
      subject={replaces}
      primary={!replaces}
      needs="PUT /sounds/{id}"
      run={upload}
    >
      {replaces ? (
        <p>{t("Callers hear the new recording at once, and the old recording is deleted.")}</p>
      ) : (
        <Input name="name" title={t("Name")} required />
      )}
      <div class="field">
        <label for={id}>{t("Audio file of at most five minutes, such as MP3 or WAV")}</label>
        <input id={id} ref={file} name="file" type="file" accept="audio/*" required />
      </div>
    </Action>
  );
}

export function Sounds() {
  const actions = (
    <>
      <UploadLanguage />
      <Upload />
    </>
  );
  return (
    <Page title={t("Sounds")} actions={actions} command={command("calls sound list")} curl={curl("/sounds")}>
      <Tabs
        tabs={[
          { name: "uploads", title: t("Uploaded sounds"), content: <Uploads /> },
          { name: "prompts", title: t("Prompts"), content: <Prompts /> },
        ]}
      />
    </Page>
  );
}
