// Whether prices decide between carriers, shown wherever an operator adds or compares them.
import { submit } from "../lib/api";
import { useGet } from "../lib/data";
import { to } from "../lib/route";
import { may } from "../lib/session";
import { t } from "../lib/text";
import type { Parameter, PlannedRequest } from "../lib/types";
import { Action } from "../ui/form";
import { RoutesPreview } from "./later";

const name = "ROUTE_ORDER";

export function RouteOrder() {
  const order = useGet<Parameter>(may("GET /params/{id}") && `/params/${name}`).data?.value;
  if (!order) return null;
  const ignoresPrices = !order.includes("cost");
  const request: PlannedRequest = { method: "PUT", path: `/params/${name}`, body: { value: `cost,${order}` } };
  return (
    <div class="row">
      <p>
        {t("Route order")}:{" "}
        <a href={to("/params", { q: name })}>
          <code>{order.replaceAll(",", ", ")}</code>
        </a>
        . {ignoresPrices && t("Prices do not decide which carrier gets a call.")}
      </p>
      {ignoresPrices && (
        <Action title={t("Use least-cost routing")} needs="PUT /params/{id}" run={(_, key) => submit(request, key)}>
          <p>{t("New calls try the cheapest carrier first, unless their mapping gateway or phone has its own route order.")}</p>
          <RoutesPreview when="open" plan={() => [request]} />
        </Action>
      )}
    </div>
  );
}
