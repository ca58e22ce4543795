// What a rate deck would have done to the revenue, cost and margin of past calls.
import { money, t } from "../lib/text";
import type { Impact } from "../lib/types";
import { Card } from "../ui/layout";
import { Table } from "../ui/table";

export function DeckImpact({ of }: { of: Impact }) {
  const rows = of.totals.flatMap((e) => [
    [t("As charged"), ...[e.revenue, e.cost, e.margin].map((amount) => money(amount, e.currency))],
    [t("With this deck"), ...[e.new_revenue, e.new_cost, e.new_margin].map((amount) => money(amount, e.currency))],
  ]);
  return (
    <Card>
      {rows.length > 0 && (
        <Table
          rows={rows}
          columns={[
            [t("Calls of the last seven days: {0}", of.calls), (row) => row[0]],
            [t("Revenue"), (row) => row[1], "number"],
            [t("Cost"), (row) => row[2], "number"],
            [t("Margin"), (row) => row[3], "number"],
          ]}
        />
      )}
      {of.unpriced > 0 && (
        <p class="notice warn">{t("Calls that are left out because this deck has no rate for them: {0}", of.unpriced)}</p>
      )}
    </Card>
  );
}
