// The list and the drawer of any entity that the API describes.
import { change } from "../lib/api";
import { commandOf } from "../lib/commands";
import { useObject } from "../lib/data";
import { command, curl } from "../lib/export";
import { child, go, here, to, useRoute, withQuery } from "../lib/route";
import { captionOf, type Entity, type Field, idOf, type Item, titleOf, toDisplay, valueOf } from "../lib/schema";
import { hasCustomers, may } from "../lib/session";
import { label, t } from "../lib/text";
import { Failure } from "../ui/feedback";
import { Action } from "../ui/form";
import { type Content, Drawer, ObjectPage, Page, type Tab, Tabs } from "../ui/layout";
import { type Column, Loading } from "../ui/table";
import { type Bulk, EntityList, type ListOptions } from "./entity-list";
import { ActionPreview, Create, Deletion, History, ReadinessOf, Settings } from "./later";

/** Extras is what an entity shows beside its settings. Without any, its list has the common settings. */
export type Extras<T> = ListOptions & {
  /** title and help replace those of the entity, for a list that shows only a part of it. */
  title?: string;
  help?: string;
  /** intro is shown above the list. */
  intro?: Content;
  /** create replaces the form that is generated from the settings. */
  create?: { title: string; form: Content };
  /** pageTitle makes an object open as a page of its own instead of a drawer. */
  pageTitle?: (item: T) => string;
  /** readOnly is true for an object that the user may see but not change. */
  readOnly?: (item: T) => boolean;
  /** columns is called while the list renders, so it may use hooks. */
  columns?: () => Column<T>[];
  /** moreColumns are shown before the generated columns. */
  moreColumns?: () => Column<T>[];
  summary?: (item: T) => Content;
  actions?: (item: T) => Content;
  tabs?: (item: T) => (Tab | false)[];
};

type Props<T> = { entity: Entity; extras: Extras<T> };

/** Ref names an object, with a link for users who may follow it. */
export function Ref({ path, id }: { path: string; id?: string }) {
  if (id?.startsWith("phone:")) return <Ref path="/phones" id={id.slice("phone:".length)} />;
  if (id?.startsWith("did:")) return <>DID {id.slice("did:".length)}</>;
  return id && may(`GET ${path}`) ? <a href={to(path, { open: id })}>{id}</a> : <>{id}</>;
}

const maxColumns = 5;
const maxDefaultLength = 20;

/** unsetText says what an empty setting means, if that fits into a cell. */
function unsetText(f: Field): string {
  if (f.type === "boolean") return t("No");
  if (!f.default || f.roles) return "–";
  return f.inherit || f.default.length > maxDefaultLength ? t("Default") : captionOf(f, f.default);
}

/** commonColumns shows the first basic settings or their defaults. The last column names all other settings that are set. */
function commonColumns(entity: Entity): Column<Item>[] {
  const shown = entity.fields.filter((f) => !f.secret && !f.bulky && f.format !== "pem");
  const listed = shown.filter((f) => f.level === "basic" && f.type !== "object").slice(0, maxColumns);
  const others = shown.filter((f) => !listed.includes(f));
  const rest = (item: Item) =>
    others
      .filter((f) => valueOf(item, f))
      .map((f) => `${t(f.label)}: ${toDisplay(f, valueOf(item, f))}`)
      .join(" · ") || "–";
  const columns = listed.map((f): Column<Item> => [
    t(f.label),
    (item) => toDisplay(f, valueOf(item, f)) || <small>{unsetText(f)}</small>,
    undefined,
    f.name,
  ]);
  return others.length ? [...columns, [t("Other settings"), rest, "wrap"]] : columns;
}

/** switching offers to disable and enable the selected objects of any entity that has this setting. */
const switching = (entity: Entity): Bulk[] =>
  entity.fields.some((f) => f.name === "disabled")
    ? [
        {
          title: t("Disable"),
          effect: t("These objects keep their settings, but are not used until you enable them."),
          patch: () => ({ disabled: true }),
        },
        { title: t("Enable"), effect: t("These objects are used again at once."), patch: () => ({ disabled: false }) },
      ]
    : [];

export function Entities<T>({ entity, extras }: Props<T>) {
  const { open } = useRoute().query;
  const details = open && <Details key={open} entity={entity} extras={extras} id={open} />;
  return (
    <>
      {!(open && extras.pageTitle) && <ListPage entity={entity} extras={extras} />}
      {details}
    </>
  );
}

function ListPage<T>({ entity, extras }: Props<T>) {
  const { create, setting } = useRoute().query;
  const sought = entity.fields.find((f) => f.name === setting);
  const add = may(`PUT ${entity.path}/{id}`) && (
    <button class="primary" onClick={() => go(here({ create: true }))}>
      {extras.create?.title ?? t("New")}
    </button>
  );
  const { noun, role } = commandOf(entity);
  const { title = titleOf(entity), help = t(entity.help), where } = extras;
  return (
    <Page
      title={title}
      actions={add}
      command={command(`${noun} list`, [], { role, where })}
      curl={curl(withQuery(entity.path, { where }))}
    >
      <small>{help}</small>
      {extras.intro}
      {sought && <p class="notice plain">{t("Open or create a row to change its setting “{0}”.", t(sought.label))}</p>}
      <EntityList<T & Item>
        {...extras}
        entity={entity}
        bulk={extras.bulk ?? switching(entity)}
        columns={[
          [label(entity.key), idOf, undefined, entity.key],
          ...(extras.moreColumns?.() ?? []),
          ...(extras.columns?.() ?? commonColumns(entity)),
        ]}
        empty={
          <>
            {t("Nothing here yet.")}
            {add}
          </>
        }
      />
      {create && (
        <Drawer title={extras.create?.title ?? `${t("New")} · ${label(entity.name)}`}>
          {extras.create?.form ?? <Create entity={entity} />}
        </Drawer>
      )}
    </Page>
  );
}

function Details<T>({ entity, extras, id }: Props<T> & { id: string }) {
  const path = child(entity.path, id);
  const { data, error } = useObject<T & Item>(path);
  const writable = data && !extras.readOnly?.(data.object);
  const Frame = extras.pageTitle ? ObjectPage : Drawer;
  const actions = writable && (
    <>
      {extras.actions?.(data.object)}
      <Action
        title={t("Delete")}
        subject={id}
        needs={`DELETE ${entity.path}/{id}`}
        danger
        run={(_, key) => change("DELETE", path, { key }).then(() => go(here({ open: "", tab: "" })))}
      >
        <Deletion entity={entity.name} id={id} effect={t("The settings are deleted, and live calls continue.")} />
        <ActionPreview entity={entity} plan={() => [{ method: "DELETE", path }]} />
      </Action>
    </>
  );
  return (
    <Frame title={(data && extras.pageTitle?.(data.object)) ?? `${label(entity.name)} ${id}`} actions={actions}>
      <Failure error={error} />
      {!data && !error && <Loading />}
      {data && <ReadinessOf entity={entity.name} id={id} />}
      {data && extras.summary?.(data.object)}
      {data && (
        <Tabs
          tabs={[
            ...(extras.tabs?.(data.object) ?? []),
            (hasCustomers() || may(`PATCH ${entity.path}/{id}`)) &&
              !!writable &&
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
    </Frame>
  );
}
