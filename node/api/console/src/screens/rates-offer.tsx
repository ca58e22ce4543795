// The price list that a customer gets of a rate table.
import { useState } from "preact/hooks";
import { save, send } from "../lib/api";
import { withQuery } from "../lib/route";
import { instant, t } from "../lib/text";
import { toast } from "../ui/feedback";
import { Form, Input, type Values } from "../ui/form";
import { Card } from "../ui/layout";
import { FileDrop, formats } from "./files";

export function Offer({ path }: { path: string }) {
  const [previous, setPrevious] = useState<File>();

  async function run({ from, ...markup }: Values) {
    const list = await send("POST", withQuery(`${path}/price-lists`, { ...markup, from: instant(from) }), {
      body: previous ?? new Blob(),
    });
    const name = `prices.${markup.format}`; // the table's name may be that of a vendor
    save(await list.blob(), name);
    toast(t("Done: {0}", name));
  }

  return (
    <Card>
      <Form submit={t("Save the price list")} run={run}>
        <div class="fields">
          <Input name="percent" title={t("Markup in percent")} placeholder="0" />
          <Input name="fixed" title={t("Markup a minute")} placeholder="0" />
          <Input name="min_margin" title={t("Least margin a minute")} placeholder="0" />
          <Input name="decimals" title={t("Round up to so many decimals")} type="number" min={0} max={9} />
          <Input name="from" title={t("In force from")} type="datetime-local" help={t("Your local time. Empty: at once.")} />
          <Input name="format" title={t("File format")} options={formats} />
        </div>
        <FileDrop
          file={previous}
          hint={t("To have changes marked, drop the list that the customer got before here.")}
          onChange={setPrevious}
        />
      </Form>
    </Card>
  );
}
