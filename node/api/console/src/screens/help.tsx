import { pace, useGet, useList } from "../lib/data";
import { child, to, useRoute } from "../lib/route";
import { entities } from "../lib/schema";
import { isStaff, may } from "../lib/session";
import { label, language, t } from "../lib/text";
import type { ManualPage } from "../lib/types";
import { Failure } from "../ui/feedback";
import { Card, Filter, Page } from "../ui/layout";
import { Markdown } from "../ui/markdown";
import { Table } from "../ui/table";

/** Help shows a page of the manual, search results, or the table of contents with short references. */
export function Help() {
  const { topic, q = "" } = useRoute().query;
  const readsManual = may("GET /manual");
  if (readsManual && topic) return <Topic key={topic} topic={topic} />;
  return (
    <Page title={t("Help")} actions={readsManual && <a href="/api/v1/openapi.json">OpenAPI</a>}>
      {readsManual && <InEnglish />}
      {readsManual && <Contents query={q.trim().slice(0, 100)} />}
      {!q && <References />}
    </Page>
  );
}

const InEnglish = () => (language.value === "en" ? null : <p class="notice plain">{t("The manual is in English.")}</p>);

function Topic({ topic }: { topic: string }) {
  const { data, error } = useGet<ManualPage>(child("/manual", topic), {}, pace.once);
  return (
    <Page title={data?.title ?? t("Manual")} actions={<a href={to("/help")}>{t("All pages")}</a>}>
      <InEnglish />
      <Card>{data ? <Markdown text={data.text ?? ""} /> : error ? <Failure error={error} /> : <p>{t("Loading…")}</p>}</Card>
    </Page>
  );
}

function Contents({ query }: { query: string }) {
  const { data, error } = useList<ManualPage>("/manual", { q: query }, pace.once);
  const pages = data?.items ?? [];
  const links = (of: ManualPage[]) => (
    <ul class="contents" lang="en">
      {of.map((page) => (
        <li>
          <a href={to("/help", { topic: page.topic })}>{page.title}</a>
          {page.excerpt && <small>{page.excerpt}</small>}
        </li>
      ))}
    </ul>
  );
  return (
    <>
      <div class="row">
        <Filter hint={t("Search the manual")} />
      </div>
      <Failure error={error} />
      {query ? (
        data && (
          <Card>{pages.length ? links(pages) : <p class="empty">{t("No page of the manual contains these words.")}</p>}</Card>
        )
      ) : (
        <div class="columns">
          {[...new Set(pages.map((page) => page.section))].map((section) => (
            <Card title={t(section)}>{links(pages.filter((page) => page.section === section))}</Card>
          ))}
        </div>
      )}
    </>
  );
}

function References() {
  const keys = [
    ["Ctrl K", t("Find anything")],
    ["/", t("Filter")],
    ["j k", t("Next and previous row")],
    ["Enter", t("Open the row")],
    ["Esc", t("Close")],
    ["?", t("Help")],
  ];
  const words = [
    [t("Mapping gateway"), t("An inbound trunk, through which a customer sends calls.")],
    [t("Routing gateway"), t("An outbound trunk, through which calls go to a carrier.")],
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
    ...entities.value.flatMap((e) => e.fields.flatMap((f) => (f.vos ? [[f.vos, `${label(e.name)} › ${t(f.label)}`]] : []))),
  ];
  return (
    <>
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
      {isStaff() && (
        <Card title={t("Coming from VOS3000")}>
          <Table
            rows={vocabulary}
            columns={[
              ["VOS3000", ([theirs]) => theirs],
              ["Tandem", ([, ours]) => ours],
            ]}
          />
        </Card>
      )}
    </>
  );
}
