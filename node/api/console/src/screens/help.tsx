import { entities } from "../lib/schema";
import { label, t } from "../lib/text";
import { Card, Page } from "../ui/layout";
import { Table } from "../ui/table";

export function Help() {
  const keys = [
    ["Ctrl K", t("Find anything")],
    ["/", t("Filter")],
    ["j k", t("Next and previous row")],
    ["Enter", t("Open the row")],
    ["Esc", t("Close")],
    ["?", t("Help")],
  ];
  const words = [
    [t("Mapping gateway"), t("Where a customer's calls come from; also called ingress.")],
    [t("Routing gateway"), t("Where a carrier takes calls; also called egress.")],
    [t("Reserved"), t("Money set aside for calls in progress.")],
    ["ASR", t("Answered calls as a share of all attempts.")],
    ["ACD", t("The average duration of answered calls.")],
    ["PDD", t("The time from dialling to ringing.")],
  ];
  const vocabulary = [
    ["Current call", t("Live calls")],
    ["Rate group", t("Rate table")],
    ["Routing analysis", t("Route simulator")],
    ["System log", t("Audit trail")],
    ...entities.value.flatMap((e) => e.fields.flatMap((f) => (f.vos ? [[f.vos, `${label(e.name)} › ${label(f.name)}`]] : []))),
  ];
  return (
    <Page title={t("Help")}>
      <p>
        {t("The manual is in the program:")} <code>tandem help console</code> · <a href="/api/v1/openapi.json">OpenAPI</a>
      </p>
      <div class="columns">
        <Card title={t("Keyboard")}>
          <Table
            rows={keys}
            columns={[
              [t("Key"), ([key]) => <kbd>{key}</kbd>],
              [t("Meaning"), ([, text]) => text],
            ]}
          />
        </Card>
        <Card title={t("Words")}>
          <Table
            rows={words}
            columns={[
              [t("Name"), ([word]) => word],
              [t("Meaning"), ([, text]) => text, "wrap"],
            ]}
          />
        </Card>
      </div>
      <Card title={t("Coming from VOS3000")}>
        <Table
          rows={vocabulary}
          columns={[
            ["VOS3000", ([theirs]) => theirs],
            ["Tandem", ([, ours]) => ours],
          ]}
        />
      </Card>
    </Page>
  );
}
