// The list and the drawer of any entity that the API describes.
import { useState } from "preact/hooks";
import { change } from "../lib/api";
import { useObject, usePages } from "../lib/data";
import { command, curl } from "../lib/export";
import { child, go, here, to, useRoute } from "../lib/route";
import { type Entity, idOf, type Item, titleOf, toText, valueOf } from "../lib/schema";
import { hasCustomers, may } from "../lib/session";
import { contains, label, t } from "../lib/text";
import { Failure } from "../ui/feedback";
import { Action } from "../ui/form";
import { Card, type Content, Drawer, Filter, Page, type Tab, Tabs } from "../ui/layout";
import { type Column, Table } from "../ui/table";
import { History } from "./audit";
import { commandOf, Create, Settings } from "./settings";

/** Extras is what an entity shows beside its settings. Without any, its list has the common settings. */
export type Extras<T> = {
  /** columns is called while the list renders, so it may use hooks. */
  columns?: () => Column<T>[];
  summary?: (item: T) => Content;
  actions?: (item: T) => Content;
  tabs?: (item: T) => (Tab | false)[];
};

type Props<T> = { entity: Entity; extras: Extras<T> };

const loadAtOnce = 5_000;
const showAtOnce = 200;

/** Ref names an object, with a link for users who may follow it. */
export function Ref({ path, id }: { path: string; id?: string }) {
  if (id?.startsWith("phone:")) return <Ref path="/phones" id={id.slice("phone:".length)} />;
  return id && may(`GET ${path}`) ? <a href={to(path, { open: id })}>{id}</a> : <>{id}</>;
}

function commonColumns(entity: Entity): Column<Item>[] {
  const listed = entity.fields.filter((f) => f.common && !f.secret && !f.bulky && f.type !== "object");
  return listed.map((f) => [
    label(f.flag),
    (item) => valueOf(item, f) !== undefined && `${toText(f, valueOf(item, f))} ${t(f.unit ?? "")}`,
  ]);
}

export function Entities<T>({ entity, extras }: Props<T>) {
  const { q = "", open, create } = useRoute().query;
  const [shown, setShown] = useState(showAtOnce);
  const list = usePages<T & Item>(entity.path, {}, loadAtOnce);
  const rows = list.data?.items.filter((item) => contains(q, ...Object.values(item)));
  const more = rows && rows.length > shown ? () => setShown(shown + showAtOnce) : list.more;
  const add = may(`PUT ${entity.path}/{id}`) && (
    <button class="primary" onClick={() => go(here({ create: true }))}>
      {t("New")}
    </button>
  );
  const { noun, role } = commandOf(entity);
  return (
    <Page title={titleOf(entity)} actions={add} command={command(`${noun} list`, [], { role })} curl={curl(entity.path)}>
      <div class="row">
        <Filter />
        <small>{t(entity.help)}</small>
      </div>
      <Card>
        <Table<T & Item>
          list={{ ...list, more }}
          rows={rows?.slice(0, shown)}
          link={(item) => here({ open: idOf(item) })}
          columns={[[label(entity.key), idOf], ...(extras.columns?.() ?? commonColumns(entity))]}
        />
      </Card>
      {open && <Details key={open} entity={entity} extras={extras} id={open} />}
      {create && (
        <Drawer title={`${t("New")} · ${label(entity.name)}`}>
          <Create entity={entity} />
        </Drawer>
      )}
    </Page>
  );
}

function Details<T>({ entity, extras, id }: Props<T> & { id: string }) {
  const path = child(entity.path, id);
  const { data, error } = useObject<T & Item>(path);
  const actions = data && (
    <>
      {extras.actions?.(data.object)}
      <Action
        title={t("Delete")}
        subject={id}
        needs={`DELETE ${entity.path}/{id}`}
        danger
        run={(_, key) => change("DELETE", path, { key }).then(() => go(to(entity.path)))}
      />
    </>
  );
  return (
    <Drawer title={`${label(entity.name)} ${id}`} actions={actions}>
      <Failure error={error} />
      {data && extras.summary?.(data.object)}
      {data && (
        <Tabs
          tabs={[
            ...(extras.tabs?.(data.object) ?? []),
            hasCustomers() &&
              entity.fields.length > 0 && {
                name: "settings",
                title: t("Settings"),
                content: <Settings entity={entity} current={data} />,
              },
            may("GET /audit") && {
              name: "history",
              title: t("History"),
              content: <History search={{ kind: entity.name, id }} />,
            },
          ]}
        />
      )}
    </Drawer>
  );
}
