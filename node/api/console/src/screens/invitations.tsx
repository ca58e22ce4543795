// Inviting a user who has no password yet.
import { ask, transferTimeout } from "../lib/api";
import { child } from "../lib/route";
import { dateTime, language, t } from "../lib/text";
import type { Invitation, User } from "../lib/types";
import { Form, Input, type Values } from "../ui/form";
import { Card } from "../ui/layout";
import { useState } from "preact/hooks";
import { may } from "../lib/session";

/** invite mails an invitation, and returns a sentence about it. It is not repeated through a failover: each try sends a mail. */
export async function invite(user: string, { language }: Values) {
  const path = `${child("/users", user)}/invitations`;
  const sent = await ask<Invitation>("POST", path, { body: { language }, timeout: transferTimeout });
  return t("The invitation was sent to {0}. Its link works until {1}.", sent.to, dateTime(sent.expires));
}

export const mayInvite = () => may("POST /users/{id}/invitations");

export const mailLanguages = (): [string, string][] => [
  ["en", t("In English")],
  ["zh-CN", t("In Chinese")],
];

/** Invite tells how a user without a password can get one. */
export function Invite({ user }: { user: User }) {
  const [sent, setSent] = useState("");
  const address = user.email ?? (user.id.includes("@") && user.id);
  return (
    <Card title={t("No password yet")}>
      <p>
        {address
          ? t("This user cannot sign in yet. An invitation to {0} has a link to choose a password.", address)
          : t("This user cannot sign in yet. Enter an email address to send an invitation, or set a password.")}
      </p>
      {address && mayInvite() && (
        <Form inline submit={t("Invite by mail")} run={(values) => (setSent(""), invite(user.id, values).then(setSent))}>
          <Input name="language" title={t("Language of the mail")} value={language.value} options={mailLanguages()} />
        </Form>
      )}
      <div role="status">{sent && <p class="notice good">{sent}</p>}</div>
    </Card>
  );
}
