// Importing a rate deck: the file, its columns, a preview, and the time. The node reads the file; the preview is its dry run.
import { useEffect, useState } from "preact/hooks";
import { ask, change, newKey, Refusal } from "../lib/api";
import { go, here, type Query, withQuery } from "../lib/route";
import { count, dateTime, label, money, percent, t } from "../lib/text";
import { readTime } from "../lib/typed";
import type { DeckLayout, Import, PriceMove } from "../lib/types";
import { Failure, Incomplete, toast } from "../ui/feedback";
import { Form, Input, type Values, valuesOf } from "../ui/form";
import { Card, Tile } from "../ui/layout";
import { type Column, Loading, Table } from "../ui/table";
import { DeckImpact } from "./rates-impact";
import { FileDrop } from "./files";
import { DeckRoutesPreview } from "./previews";
import { Questions, SampleRates } from "./rates-questions";

type Attempt = { file?: File; mode?: string; answers: DeckLayout; number: number };

export function ImportWizard({ path }: { path: string }) {
  const [state, setState] = useState<Attempt>({ answers: {}, number: 0 });
  const { file, mode, answers, number } = state;
  const update = (next: Partial<Attempt>) => setState({ ...state, number: number + 1, ...next });
  const modes: [string, string][] = [
    ["replace", t("All prices: prefixes that are not in the file are removed")],
    ["update", t("Changes only")],
    ["close", t("Prefixes to remove")],
  ];
  return (
    <>
      <Card title={`1 · ${t("File")}`}>
        <FileDrop
          file={file}
          hint={t("Drop a rate deck here (CSV or XLSX, as the carrier sent it), or click to choose a file.")}
          onChange={(file) => update({ file, answers: {} })}
        />
        <div onChange={(e) => update({ mode: (e.target as HTMLSelectElement).value })}>
          <Input name="mode" title={t("The file has")} options={modes} />
        </div>
      </Card>
      {file && (
        <Review
          key={number}
          path={`${path}/imports`}
          file={file}
          mode={mode}
          answers={answers}
          onAnswer={(answers) => update({ answers })}
        />
      )}
    </>
  );
}

type ReviewProps = { path: string; file: File; mode?: string; answers: DeckLayout; onAnswer: (answers: DeckLayout) => void };

function Review({ path, file, mode, answers, onAnswer }: ReviewProps) {
  const [{ from, accept }, setValues] = useState<Values>({});
  const query: Query = { mode, layout: JSON.stringify(answers), memo: file.name };
  const addressOf = ({ from, accept }: Values) => withQuery(path, { ...query, from, accept });
  const { preview, error, current } = useDryRun(file, addressOf, { from, accept });
  if (!preview && !error) return <p class="empty">{t("Loading…")}</p>;
  const reading = preview?.reading ?? (error instanceof Refusal ? error.problem.reading : undefined);
  const unassigned = !preview && reading?.columns.some((column) => !column.field);
  const columns = (
    <Card title={`2 · ${t("Columns")}`}>
      {unassigned ? (
        <p class="notice warn">
          {t(
            "Some columns were not recognised. Choose what each marked column contains, answer any questions below the table, and press “Read again”. The file must have a prefix column and a price column.",
          )}
        </p>
      ) : (
        !preview && !from && <Failure error={error} />
      )}
      <Questions reading={reading} answers={answers} onChange={onAnswer} />
      {reading?.from_profile && (
        <p class="notice">
          {t("These settings come from the saved import profile, not from this file: {0}", profileText(reading.from_profile))}
        </p>
      )}
      {preview?.reading.rates && <SampleRates rates={preview.reading.rates} />}
    </Card>
  );
  if (!preview && !from) return columns;

  async function run(values: Values, key: string) {
    const done = await change<Import>("POST", addressOf(values), { body: file, key });
    toast(done.version ? t("The rate deck was imported.") : t("The rate table already has these prices."));
    go(here({ tab: "versions" }));
  }

  return (
    <>
      {columns}
      <Form
        submit={t("Import {0} prefixes", count(preview?.prefixes))}
        run={run}
        disabled={!current || !!error}
        onInput={(form) =>
          setValues(({ from: old }): Values => {
            const { from, accept } = valuesOf(form);
            return from === old ? { from, accept } : { from }; // another date can remove other prefixes
          })
        }
      >
        {/* Within this element, the submit button comes after the preview and does not stick to the window. */}
        <div class="stack">
          <Card title={`3 · ${t("When")}`}>
            <Input
              name="from"
              title={t("In force from")}
              type="datetime-local"
              help={t("If empty, the dates in the file apply, and rows without a date take effect now.")}
            />
          </Card>
          <Card title={`4 · ${t("What would change")}`}>
            {current ? preview && <Changes of={preview} /> : <Loading />}
            {current &&
              error &&
              (preview ? (
                <p class="notice warn">{t("Without a confirmation or another date, the import fails: {0}", error.message)}</p>
              ) : (
                <Failure error={error} />
              ))}
            {preview && preview.removed > 0 && (current || accept) && (
              <Input
                key={from}
                name="accept"
                type="checkbox"
                title={t("Yes, remove the prices of {0} prefixes", count(preview.removed))}
                help={t("To keep their prices, choose “Changes only” in step 1.")}
                required
              />
            )}
            {preview && !preview.from && <DeckRoutesPreview file={file} addressOf={addressOf} />}
          </Card>
        </div>
      </Form>
    </>
  );
}

const typingPause = 400;

/**
 * useDryRun returns the dry run of the import that the form would send. While current is false, the result belongs to earlier
 * values. A deck can take a minute to read, so the dry run is not repeated with each refresh.
 */
function useDryRun(file: File, addressOf: (values: Values) => string, { from, accept }: Values) {
  const [result, setResult] = useState<{ preview?: Import; error?: Error; address?: string }>({});
  const unconfirmed = addressOf({ from });
  const needless = result.address === unconfirmed && !result.error; // a confirmation changes only an import that fails without it
  const address = needless ? unconfirmed : addressOf({ from, accept });
  useEffect(() => {
    const round = new AbortController();
    async function load() {
      try {
        if (from) readTime(from);
      } catch (error) {
        return setResult({ error: error as Error, address });
      }
      const loaded = await ask<Import>("POST", `${address}&dry_run=true`, {
        body: file,
        key: newKey(),
        signal: round.signal,
      }).then(
        (preview) => ({ preview }),
        // A deck that needs a confirmation or a later date is rejected together with its preview.
        (error) => ({ error, preview: error instanceof Refusal ? error.problem.preview : undefined }),
      );
      if (!round.signal.aborted) setResult({ ...loaded, address });
    }
    const timer = setTimeout(load, result.address ? typingPause : 0);
    return () => {
      clearTimeout(timer);
      round.abort();
    };
  }, [address]);
  return { ...result, current: result.address === address };
}

/** profileText lists the answers of an import profile, such as "increments 60/60; columns price = Rate". */
function profileText(profile: DeckLayout) {
  const columns = Object.entries(profile.columns ?? {}).map((pair) => pair.join(" = "));
  return Object.entries({ ...profile, columns })
    .map(([name, value]) => [label(name), [value].flat().join(", ")])
    .filter(([, value]) => value)
    .map((pair) => pair.join(" "))
    .join("; ");
}

function Changes({ of }: { of: Import }) {
  const prefixes = (list: { prefix: string }[]) => list.map((item) => item.prefix).join(", ");
  const ahead = (m: PriceMove) => !!m.from && Date.parse(m.from) > Date.now();
  const dated = (moves: PriceMove[]): Column<PriceMove> | false =>
    moves.some(ahead) && [t("In force from"), (m) => (ahead(m) ? dateTime(m.from) : t("Now"))];
  const relative = (m: PriceMove) => Number(m.old) > 0 && percent(100 * (Number(m.new) / Number(m.old) - 1));
  return (
    <>
      <p>
        {of.from
          ? t("The file takes effect on {0}. It is compared with the prices that would apply then.", dateTime(of.from))
          : of.later > 0
            ? t(
                "The prices of {0} prefixes change at the later dates that the file gives. All other changes take effect now.",
                count(of.later),
              )
            : t("The file takes effect now.")}
      </p>
      {of.reading.other_sheets && <p>{t("Sheets read as origins: {0}", of.reading.other_sheets.join(", "))}</p>}
      {of.regrouped && (
        <p class="notice warn">{t("The caller prefixes of these origin groups change: {0}", of.regrouped.join(", "))}</p>
      )}
      <div class="tiles">
        {(["added", "raised", "lowered", "removed", "unchanged"] as const).map((kind) => (
          <Tile title={label(kind)} value={count(of[kind])} />
        ))}
        {of.altered > 0 && <Tile title={t("Other terms changed")} value={count(of.altered)} />}
      </div>
      {of.removed > 0 && (
        <p class="notice warn">
          {t("These prefixes lose their price: {0}", of.lost.join(", "))}{" "}
          {of.removed > of.lost.length && t("and {0} more", count(of.removed - of.lost.length))}
        </p>
      )}
      {of.tenfold.length > 0 && (
        <p class="notice warn">
          {t("These prices changed by a factor of ten or more. Check for a missing decimal point: {0}", prefixes(of.tenfold))}
        </p>
      )}
      {of.blocked && <p class="notice warn">{t("This file blocks these prefixes: {0}", of.blocked.join(", "))}</p>}
      {of.stay_open && (
        <p class="notice warn">
          {t(
            "These longer prefixes keep their price, because the file neither blocks nor deletes them: {0}",
            of.stay_open.join(", "),
          )}
        </p>
      )}
      {of.unblocked && <p class="notice warn">{t("These blocked prefixes get a price again: {0}", of.unblocked.join(", "))}</p>}
      {of.stay_locked && (
        <p class="notice">
          {t("These prefixes stay locked by hand, although the file has a price: {0}", of.stay_locked.join(", "))}
        </p>
      )}
      {of.fallbacks && (
        <p class="notice warn">
          {t(
            "Calls to these prefixes get the price of a shorter prefix: {0}",
            of.fallbacks.map((f) => `${f.prefix} → ${f.to} (${f.price})`).join(", "),
          )}
        </p>
      )}
      {of.superseded && (
        <p class="notice warn">{t("This file cancels the scheduled prices of these prefixes: {0}", of.superseded.join(", "))}</p>
      )}
      {of.until && (
        <p class="notice warn">
          {t(
            "These prices apply only until {0}. On that date, a rate deck that is already scheduled replaces them.",
            dateTime(of.until),
          )}
        </p>
      )}
      {of.notice_ends && of.raised + of.altered > 0 && (
        <p class="notice warn">
          {t(
            "This table has a notice period. The import is rejected if it makes a call more expensive before {0}.",
            dateTime(of.notice_ends),
          )}
        </p>
      )}
      {of.partial && <Incomplete />}
      {of.impact && <DeckImpact of={of.impact} />}
      {of.called.length > 0 && (
        <p class="notice warn">
          {t("This file removes rates that were used in the last seven days. Their prefixes are: {0}", prefixes(of.called))}
        </p>
      )}
      {of.moves.length > 0 && (
        <Table
          rows={of.moves}
          columns={[
            [t("Prefix"), (m) => m.prefix],
            [t("Area"), (m) => m.area],
            [t("Before"), (m) => money(m.old), "number"],
            [t("After"), (m) => money(m.new), "number"],
            [t("Change"), relative, "number"],
            dated(of.moves),
          ]}
        />
      )}
      {of.new && (
        <Table
          rows={of.new}
          columns={[
            [t("Added prefix"), (m) => m.prefix],
            [t("Area"), (m) => m.area],
            [t("Price per minute"), (m) => money(m.new), "number"],
            dated(of.new),
          ]}
        />
      )}
      {of.new && of.added > of.new.length && <small>{t("and {0} more", count(of.added - of.new.length))}</small>}
    </>
  );
}
