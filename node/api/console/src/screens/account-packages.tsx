// The packages and subscriptions of one customer.
import { useState } from "preact/hooks";
import { change } from "../lib/api";
import { get, useGet, useList } from "../lib/data";
import { child, to } from "../lib/route";
import { may } from "../lib/session";
import { clock, duration, label, money, t } from "../lib/text";
import type { Account, Package, Purchase, Subscription } from "../lib/types";
import { Action, Input, type Values } from "../ui/form";
import { Card } from "../ui/layout";
import { Table } from "../ui/table";

const needsSubscription = (p: Package) => !!((p.period && p.period !== "once") || p.gift || p.min_spend || p.rate_table);

function PackageChoice({ currency }: { currency?: string }) {
  const [id, setID] = useState("");
  const { data } = useGet<Package>(!!id && may("GET /packages/{id}") && child("/packages", id));
  const price = data?.id === id && money(data.price ?? "0", data.currency);
  return (
    <div class="stack" onInput={(event) => setID((event.target as HTMLInputElement).value)}>
      <Input name="package" title={t("Package")} suggest="/packages" where={`currency=${currency}`} required />
      <p>
        {price && needsSubscription(data)
          ? t("The customer subscribes to this package, and pays {0} for each period.", price)
          : `${t("The price of the package is charged to the account now.")} ${price || ""}`}
      </p>
    </div>
  );
}

export function Purchases({ of }: { of: Account }) {
  const path = `${child("/accounts", of.id)}/packages`;
  const subscriptions = useList<Subscription>(may("GET /subscriptions") && "/subscriptions", { account: of.id }).data?.items;

  async function buy(body: Values, key: string) {
    const subscribes = may("PUT /subscriptions/{id}") && needsSubscription(await get<Package>(child("/packages", body.package)));
    if (!subscribes) return change("POST", path, { body, key });
    if (subscriptions?.some((s) => s.package === body.package && s.status !== "ended"))
      throw new Error(t("The customer already has this subscription. To add a second one, open Subscriptions."));
    const subscription = child("/subscriptions", `${`${of.id}-${body.package}`.slice(0, 56)}-${key.slice(-6)}`);
    return change("PUT", subscription, { body: { ...body, account: of.id }, key, etag: null });
  }

  const action = (
    <Action title={t("Buy")} needs="POST /accounts/{id}/packages" run={buy}>
      <PackageChoice currency={of.currency} />
    </Action>
  );
  return (
    <>
      <Card title={t("Packages")} actions={action}>
        <Table
          list={useList<Purchase>(path)}
          columns={[
            [t("Package"), (p) => p.package],
            [t("Since"), (p) => clock(p.bought_at)],
            [t("Until"), (p) => clock(p.valid_till)],
            [t("Time left"), (p) => duration(p.left), "number"],
          ]}
        />
      </Card>
      {!!subscriptions?.length && (
        <Card title={t("Subscriptions")}>
          <Table
            rows={subscriptions}
            link={(s) => to("/subscriptions", { open: s.id })}
            columns={[
              [t("Package"), (s) => s.package],
              [t("State"), (s) => label(s.status)],
              [t("Next charge"), (s) => clock(s.due)],
            ]}
          />
        </Card>
      )}
    </>
  );
}
