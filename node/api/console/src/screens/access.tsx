// Sessions, tokens, and the user's own login.
import { useState } from "preact/hooks";
import { ask, change, identity, refresh } from "../lib/api";
import { usePages } from "../lib/data";
import { command, curl } from "../lib/export";
import { child } from "../lib/route";
import { entities } from "../lib/schema";
import { resume } from "../lib/session";
import { useStore } from "../lib/store";
import { clock, label, t } from "../lib/text";
import { digitsOf, readList } from "../lib/typed";
import type { Authenticator, Session, Token } from "../lib/types";
import { Task, toast } from "../ui/feedback";
import { Action, Form, Input, type Values } from "../ui/form";
import { Badge, Card, Dialog, Facts, Page } from "../ui/layout";
import { QRCode } from "../ui/qr-code";
import { Table } from "../ui/table";

export function Sessions() {
  const end = (s: Session) =>
    s.id === identity.value?.session ? (
      <Badge tone="good">{t("This session")}</Badge>
    ) : (
      <Action
        title={t("End")}
        subject={s.user}
        needs="DELETE /sessions/{id}"
        danger
        run={() => change("DELETE", child("/sessions", s.id))}
      >
        <p>{t("The user is signed out on this device, and can sign in again.")}</p>
      </Action>
    );
  return (
    <Page title={t("Sessions")} command={command("user sessions")} curl={curl("/sessions")}>
      <Card>
        <Table
          list={usePages<Session>("/sessions", {}, 1000)}
          columns={[
            [t("User"), (s) => s.user],
            [t("Address"), (s) => s.from],
            [t("Device"), (s) => <small>{s.user_agent}</small>, "wrap"],
            [t("Since"), (s) => clock(s.started)],
            [t("Until"), (s) => clock(s.expires)],
            ["", end, "number"],
          ]}
        />
      </Card>
    </Page>
  );
}

export function Tokens() {
  const [made, setMade] = useState<Token>();
  const roles = entities.value.find((e) => e.path === "/users")?.fields.find((f) => f.name === "role")?.values ?? [];

  // This request is not repeated through a failover: each one would make another token.
  async function create({ days, scopes, networks, may_listen, may_call, hide_numbers, ...rest }: Values) {
    const limits = {
      scopes: scopes && readList(scopes),
      networks: networks && readList(networks),
      may_listen: !!may_listen,
      may_call: !!may_call,
      hide_numbers: !!hide_numbers,
    };
    setMade(await ask<Token>("POST", "/tokens", { body: { ...rest, ...limits, expires: Number(days ?? 0) * 86_400 } }));
    refresh();
  }

  const actions = (
    <Action title={t("New")} primary needs="POST /tokens" run={create}>
      <Input name="name" title={t("Name")} required />
      <Input
        name="role"
        title={t("Role")}
        options={roles.filter((role) => role !== "custom").map((role) => [role, label(role)])}
      />
      <Input name="reseller" title={t("Reseller")} help={t("Only for tokens with the reseller role.")} suggest="/accounts" />
      <Input name="account" title={t("Account")} help={t("Only for tokens with the portal role.")} suggest="/accounts" />
      <Input name="days" title={t("Valid for days")} type="number" min={1} apiNames="expires" />
      <Input name="scopes" title={t("Scopes")} placeholder="calls, cdrs:read" />
      <Input name="networks" title={t("Only from")} placeholder="192.0.2.0/24" />
      <Input name="may_listen" title={t("May listen to calls")} type="checkbox" />
      <Input name="may_call" title={t("May make calls")} type="checkbox" />
      <Input name="hide_numbers" title={t("Hide whole numbers")} type="checkbox" />
    </Action>
  );
  return (
    <Page title={t("Tokens")} actions={actions} command={command("user token list")} curl={curl("/tokens")}>
      {made && (
        <p class="notice good">
          {t("Copy the token now. It will not be shown again:")} <code class="secret">{made.token}</code>
        </p>
      )}
      <Card>
        <Table
          list={usePages<Token>("/tokens")}
          columns={[
            [t("Name"), (k) => k.name],
            ["ID", (k) => <code>{k.id}</code>],
            [t("Role"), (k) => label(k.role)],
            [t("Account"), (k) => k.account ?? k.reseller],
            [t("Since"), (k) => clock(k.created)],
            [t("Until"), (k) => clock(k.expires)],
            [t("Scopes"), (k) => k.scopes?.join(", ")],
            [t("Listen"), (k) => k.may_listen && t("Yes")],
            [t("May make calls"), (k) => k.may_call && t("Yes")],
            [t("Hide whole numbers"), (k) => k.hide_numbers && t("Yes")],
            [t("Only from"), (k) => k.networks?.join(", ")],
            [
              "",
              (k) => (
                <Action
                  title={t("Revoke")}
                  subject={k.name}
                  needs="DELETE /tokens/{id}"
                  danger
                  run={() => change("DELETE", child("/tokens", k.id))}
                >
                  <p>{t("Programs that use this token lose access at once. This cannot be undone.")}</p>
                </Action>
              ),
              "number",
            ],
          ]}
        />
      </Card>
    </Page>
  );
}

const CurrentPassword = () => (
  <Input name="password" title={t("Current password")} type="password" autocomplete="current-password" required />
);

export function Profile() {
  const me = useStore(identity);
  if (!me) return null;
  const actions = me.session && (
    <>
      <Action
        title={t("Change password")}
        needs="PUT /session/password"
        run={(body) => ask("PUT", "/session/password", { body }).then(() => identity.set(null))}
      >
        <p>{t("You are signed out, and must sign in with the new password.")}</p>
        <CurrentPassword />
        <Input
          name="new"
          title={t("New password")}
          type="password"
          autocomplete="new-password"
          help={t("At least 12 characters. You must sign in again after the change.")}
          required
        />
      </Action>
      {!me.has_totp && <Enrol />}
    </>
  );
  return (
    <Page title={t("Your login")} actions={!me.identity_provider && actions}>
      <Card>
        <Facts
          of={[
            [t("User"), me.name],
            [t("Role"), me.custom_role ?? label(me.role)],
            [t("Account"), me.account],
            me.identity_provider
              ? [t("Single sign-on"), me.identity_provider]
              : [t("One-time code"), me.has_totp ? t("Yes") : t("No")],
          ]}
        />
      </Card>
    </Page>
  );
}

function Enrol() {
  const [offer, setOffer] = useState<Authenticator>();
  const title = t("Set up an authenticator app");

  async function confirm(values: Values) {
    await ask("PUT", "/session/totp", { body: { ...values, secret: offer!.secret } });
    toast(t("Done: {0}", title));
    await resume();
  }

  return (
    <>
      <Task title={title} run={() => ask<Authenticator>("POST", "/session/totp").then(setOffer)} />
      {offer && (
        <Dialog title={title} onClose={() => setOffer(undefined)}>
          <p>
            {t("Scan the QR code with your authenticator app, or enter the key by hand. Then type the code that the app shows.")}
          </p>
          <QRCode rows={offer.qr_code} title={t("QR code")} />
          <a href={offer.uri}>
            <code class="secret">{offer.secret.replace(/.{4}/g, "$& ")}</code>
          </a>
          <Form submit={t("Confirm")} run={confirm}>
            <Input name="code" title={t("One-time code")} reader={digitsOf} required />
            <CurrentPassword />
          </Form>
        </Dialog>
      )}
    </>
  );
}
