// Answering a traceback request: who sent us a certain call?
import { ask } from "../lib/api";
import { to, withQuery } from "../lib/route";
import { dateTime, label, t } from "../lib/text";
import type { CDR } from "../lib/types";
import { zone } from "../lib/zone";
import { Form, Input, type Values } from "../ui/form";
import { Card, Page } from "../ui/layout";
import { Outdated, usePreview } from "../ui/preview";
import { Table } from "../ui/table";
import { identityText, signedText } from "./cdrs";

type Found = { items: CDR[]; partial?: boolean };

export function Traceback() {
  const search = usePreview<Found>();
  const found = search.shown;

  async function run(values: Values) {
    await search.show(() => ask<Found>("GET", withQuery("/cdrs/traceback", values)));
  }

  return (
    <Page title={t("Traceback")}>
      <Form inline submit={t("Search")} run={run} onInput={search.outdate}>
        <Input name="callee" title={t("Callee")} required />
        <Input name="caller" title={t("Caller")} />
        <Input name="at" title={t("Time of the call")} type="datetime-local" required />
        <Input name="within" title={t("Time tolerance")} type="number" unit="s" value="300" />
      </Form>
      <Outdated of={search} />
      {found?.partial && <p class="notice warn">{t("The list may be incomplete. Narrow the search, or try again later.")}</p>}
      {found && (
        <Card>
          <Table
            rows={found.items}
            link={(r) => to("/cdrs", { open: r.seq })}
            empty={t("No CDRs match.")}
            columns={[
              [`${t("Started")} (${zone.value})`, (r) => dateTime(r.started)],
              [t("Caller"), (r) => r.raw_caller],
              [t("Callee"), (r) => r.raw_callee],
              [t("Account"), (r) => r.account],
              [t("Mapping gateway"), (r) => r.mapping_gateway],
              [t("Source"), (r) => r.source],
              [t("Caller identity"), (r) => r.identity && identityText(r.identity)],
              [t("Signed with"), (r) => r.signed && signedText(r.signed)],
              ["origid", (r) => r.identity?.origid ?? r.signed?.origid, "wrap"],
              [t("Result"), (r) => `${r.sip_status} ${label(r.reason)}`],
            ]}
          />
        </Card>
      )}
    </Page>
  );
}
