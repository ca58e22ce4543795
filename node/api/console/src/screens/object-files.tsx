// The import and export of DIDs, phones, areas and exchange rates.
import { useState } from "preact/hooks";
import { change, download } from "../lib/api";
import { command } from "../lib/export";
import { may } from "../lib/session";
import { count, t } from "../lib/text";
import type { ObjectImport } from "../lib/types";
import { reporting, Task, toast } from "../ui/feedback";
import { Form, Input, type Values } from "../ui/form";
import { Card, Page } from "../ui/layout";
import { FileDrop, FileLayout, Skipped, withLayout } from "./files";

/** The API has an import and an export below the path, and the command line has both below the verb. */
type Props = { title: string; path: string; verb: string };

export function ObjectFiles({ title, path, verb }: Props) {
  const [file, setFile] = useState<File>();
  const [skipped, setSkipped] = useState<string[]>();

  async function run(values: Values, key: string) {
    const address = withLayout(`${path}/import`, { ...values, dry_run: values.dry_run ? "true" : "" });
    const done = await change<ObjectImport>("POST", address, { body: file, key });
    const rows = t("Rows in the file: {0}. New rows: {1}.", count(done.rows), count(done.new));
    setSkipped(done.skipped);
    toast(done.dry_run ? `${t("The file is valid.")} ${rows}` : rows);
  }

  const save = <Task title={t("Export CSV")} run={() => download(`${path}/export`, `${path.split("/")[1]}.csv`)} />;
  return (
    <Page title={title} actions={save} command={command(`${verb} export`)}>
      {may(`POST ${path}/import`) && (
        <Card>
          <Form
            submit={t("Import the file")}
            run={(values, key) =>
              values.dry_run ? run(values, key) : reporting(t("The file was imported."), () => run(values, key))
            }
            disabled={!file}
            onInput={() => setSkipped(undefined)}
          >
            <FileDrop
              file={file}
              hint={t("Drop a CSV or XLSX file here. Its header row names the columns, as in an export.")}
              onChange={setFile}
            />
            <FileLayout amounts />
            <Input name="dry_run" type="checkbox" title={t("Only check the file")} />
          </Form>
          <Skipped parts={skipped} />
        </Card>
      )}
    </Page>
  );
}
