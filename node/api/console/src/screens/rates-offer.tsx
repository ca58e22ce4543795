// The rate deck that a customer gets of a rate table.
import { useState } from "preact/hooks";
import { save, send } from "../lib/api";
import { withQuery } from "../lib/route";
import { t } from "../lib/text";
import { readDecimal } from "../lib/typed";
import { toast } from "../ui/feedback";
import { Form, Input, type Values } from "../ui/form";
import { Card } from "../ui/layout";
import { FileDrop, formats } from "./files";

export function Offer({ path }: { path: string }) {
  const [previous, setPrevious] = useState<File>();

  async function run(markup: Values) {
    const list = await send("POST", withQuery(`${path}/rate-decks`, markup), {
      body: previous ?? new Blob(),
    });
    const name = `prices.${markup.format}`; // not the table's name, which could reveal a carrier
    save(await list.blob(), name);
    toast(t("Done: {0}", name));
  }

  return (
    <Card>
      <Form submit={t("Save the rate deck")} run={run}>
        <div class="fields">
          <Input name="percent" title={t("Markup in percent")} unit="percent" reader={readDecimal} placeholder="0" />
          <Input name="fixed" title={t("Markup per minute")} type="amount" placeholder="0" />
          <Input name="min_margin" title={t("Minimum margin per minute")} type="amount" placeholder="0" />
          <Input name="decimals" title={t("Decimals (prices are rounded up)")} type="number" min={0} max={9} />
          <Input
            name="from"
            title={t("In force from")}
            type="datetime-local"
            help={t("Leave empty to apply the prices immediately.")}
          />
          <Input name="format" title={t("File format")} options={formats} />
        </div>
        <FileDrop
          file={previous}
          hint={t("Drop the customer's previous rate deck here. The new deck then marks the prices that have changed.")}
          onChange={setPrevious}
        />
      </Form>
    </Card>
  );
}
