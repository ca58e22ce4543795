// The settings pages "Your company" and "Outgoing mail". Each edits one object, whose ID the user never has to know.
import { change } from "../lib/api";
import { useList, useObject } from "../lib/data";
import { child, to } from "../lib/route";
import { entities, type Entity, type Item } from "../lib/schema";
import { may, ownReseller } from "../lib/session";
import { useStore } from "../lib/store";
import { t } from "../lib/text";
import type { Channel, Letterhead } from "../lib/types";
import { Failure, Task } from "../ui/feedback";
import { Page } from "../ui/layout";
import { Loading } from "../ui/table";
import { channels } from "./alarms";
import { Fonts } from "./fonts";
import { ReadinessOf } from "./readiness";
import { CreateAs, Settings } from "./settings";

const ownID = () => ownReseller() ?? "default";

/** useOptional loads an object that may not exist yet. An object that the user may not read counts as missing. */
function useOptional<T>(path: string, id: string) {
  const readable = may(`GET ${path}`);
  const { data, error, stale } = useList<T>(readable && path, { where: `id=${id}` });
  const entity = useStore(entities).find((e) => e.path === path);
  return { id, entity, error, object: data?.items[0], ready: !!entity && (!readable || (!!data && !stale)) };
}

function useCompany() {
  const company = useOptional<Letterhead>("/letterheads", ownID());
  const mail = useOptional<Channel>("/channels", company.object?.channel ?? ownID());
  const error = company.error ?? mail.error;
  return { company, mail, pending: error ? <Failure error={error} /> : !(company.ready && mail.ready) && <Loading /> };
}

function Existing({ entity, id }: { entity: Entity; id: string }) {
  const { data, error } = useObject<Item>(child(entity.path, id));
  return data ? <Settings entity={entity} current={data} /> : error ? <Failure error={error} /> : <Loading />;
}

export function Company() {
  const { company, mail, pending } = useCompany();
  return (
    <Page title={t("Your company")}>
      <small>{t("These details appear on your invoices and statements. Invoices that were already issued do not change.")}</small>
      {!pending && !mail.object && may("PUT /channels/{id}") && (
        <p>
          <a href={to("/mail")}>{t("Set up outgoing mail to send invoices")}</a>
        </p>
      )}
      {company.object && <ReadinessOf entity="letterhead" id={company.id} />}
      {pending ||
        (company.object ? (
          <Existing entity={company.entity!} id={company.id} />
        ) : (
          <CreateAs entity={company.entity!} id={company.id} initial={{ channel: mail.object?.id }} />
        ))}
      {may("GET /fonts") && <Fonts />}
    </Page>
  );
}

/** mailServer reduces the description of a channel to the settings of a mail server. */
function mailServer(channel: Entity): Entity {
  const wording: Record<string, object> = {
    url: {
      label: t("Mail server"),
      help: t("Enter smtp://HOST:PORT for STARTTLS, smtps://HOST:PORT for TLS, or smtp+plain://HOST:PORT for a local relay."),
      example: "smtp://mail.example.com:587",
    },
    from: { required: true },
    username: {},
    password: { label: t("Password"), help: t("The password for signing in to the mail server.") },
    to: { help: t("These addresses receive test messages, and the alarms of the severity that you choose here.") },
    alarms: {},
    reset_url: {},
  };
  const fields = Object.entries(wording).map(([name, own]) => ({
    ...channel.fields.find((f) => f.name === name)!,
    level: "basic" as const,
    roles: undefined,
    ...own,
  }));
  return { ...channel, fields };
}

export function OutgoingMail() {
  const { company, mail, pending } = useCompany();
  const unlinked = company.object && !company.object.channel && may("PATCH /letterheads/{id}");
  const link = () => change("PATCH", child("/letterheads", company.id), { body: { channel: mail.id } });
  return (
    <Page title={t("Outgoing mail")} actions={mail.object && channels.actions?.(mail.object)}>
      <small>{t("Invoices and reminders are sent through this mail server. Reports and alarms can use it too.")}</small>
      {unlinked && mail.object && (
        <p class="notice warn">
          {t("Your invoices do not use this mail server yet.")} <Task title={t("Use it for invoices")} run={link} />
        </p>
      )}
      {mail.object && <ReadinessOf entity="channel" id={mail.id} />}
      {pending ||
        (mail.object ? (
          <Existing entity={mailServer(mail.entity!)} id={mail.id} />
        ) : (
          <CreateAs entity={mailServer(mail.entity!)} id={mail.id} onCreated={unlinked ? link : undefined} />
        ))}
    </Page>
  );
}
