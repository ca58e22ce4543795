// Portal logins for the people of a customer or carrier.
import { useState } from "preact/hooks";
import { change } from "../lib/api";
import { usePages } from "../lib/data";
import { child, to } from "../lib/route";
import { may, mayAssign, notOwnAccount, ownReseller } from "../lib/session";
import { clock, t } from "../lib/text";
import type { User } from "../lib/types";
import { Form, Input, type Values } from "../ui/form";
import { Card } from "../ui/layout";
import { Table } from "../ui/table";
import { ConsoleLogin, newPassword } from "./connection";

/** NewLogin creates a portal user with a random password. Without an account, it asks for one. */
export function NewLogin({ account }: { account?: string }) {
  const [password] = useState(newPassword);
  const [created, setCreated] = useState<string>();
  const prefix = ownReseller() ? `${ownReseller()}.` : "";
  async function create({ id: typed, ...values }: Values, key: string) {
    const id = typed.includes("@") ? typed.toLowerCase() : typed;
    await change("PUT", child("/users", id), { key, etag: null, body: { role: "portal", account, ...values, password } });
    setCreated(id);
  }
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
            [t("Last sign-in"), (u) => clock(u.last_sign_in)],
          ]}
        />
      </Card>
      {may("PUT /users/{id}") && mayAssign("portal") && <NewLogin account={account} />}
    </>
  );
}
