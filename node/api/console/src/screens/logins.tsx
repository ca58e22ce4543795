// Portal logins for the people of a customer or carrier.
import { useState } from "preact/hooks";
import { change } from "../lib/api";
import { usePages } from "../lib/data";
import { child, to } from "../lib/route";
import { may, mayAssign, notOwnAccount, ownReseller } from "../lib/session";
import { clock, t } from "../lib/text";
import type { User } from "../lib/types";
import { Failure } from "../ui/feedback";
import { FieldError } from "../ui/field-errors";
import { Form, Input, type Values } from "../ui/form";
import { Card, type Content } from "../ui/layout";
import { Table } from "../ui/table";
import { ConsoleLogin, newPassword } from "./connection";
import { invite, mailLanguages, mayInvite } from "./invitations";
import { UserState } from "./users";

/** NewLogin creates a portal user, and invites that user or shows a random password. Without an account, it asks for one. */
export function NewLogin({ account }: { account?: string }) {
  const [password] = useState(newPassword);
  const [created, setCreated] = useState<string>();
  const prefix = ownReseller() ? `${ownReseller()}.` : "";
  const [invited, setInvited] = useState<Content>();

  async function create({ id: typed, language, ...values }: Values, key: string) {
    const id = typed.includes("@") ? typed.toLowerCase() : typed;
    if (language && !values.email && !id.includes("@")) throw new FieldError("email", t("An invitation needs an email address."));
    const body = { role: "portal", account, ...values, password: language ? undefined : password };
    await change("PUT", child("/users", id), { key, etag: null, body });
    if (!language) return setCreated(id);
    const failed = (error: Error) => [
      <p>
        {t("Created {0}.", id)} <a href={to("/users", { open: id })}>{t("Open the user to send the invitation again.")}</a>
      </p>,
      <Failure error={error} />,
    ];
    setInvited(await invite(id, { language }).then((sent) => <p class="notice good">{sent}</p>, failed));
  }

  if (invited) return <>{invited}</>;
  if (created) return <ConsoleLogin user={created} password={password} />;
  return (
    <Form inline submit={t("Create login")} run={create}>
      {!account && <Input name="account" title={t("Account")} suggest="/accounts" where={notOwnAccount()} required />}
      <Input
        name="id"
        title={t("User name")}
        value={account?.startsWith(prefix) ? account : prefix + (account ?? "")}
        help={ownReseller() ? undefined : t("The user name can also be an email address.")}
        required
      />
      <Input name="name" title={t("Full name")} />
      <Input name="email" title={t("Email address")} />
      {mayInvite() && (
        <Input name="language" title={t("Invite by mail")} options={[["", t("No, show a password")], ...mailLanguages()]} />
      )}
    </Form>
  );
}

export function LoginsOf({ account }: { account: string }) {
  return (
    <>
      <Card title={t("Logins")}>
        <Table
          list={usePages<User>("/users", { account })}
          link={(u) => to("/users", { open: u.id })}
          empty={t("No logins yet. With a login, this company can see its own balance, prices and calls.")}
          columns={[
            [t("User"), (u) => u.id],
            [t("Name"), (u) => u.name],
            [t("State"), (u) => <UserState of={u} />],
            [t("Last sign-in"), (u) => clock(u.last_sign_in)],
          ]}
        />
      </Card>
      {may("PUT /users/{id}") && mayAssign("portal") && <NewLogin account={account} />}
    </>
  );
}
