// The two steps of resetting a forgotten password. Neither needs a session.
import { useState } from "preact/hooks";
import { ask, identity } from "../lib/api";
import { pace, useLoad } from "../lib/data";
import { to, useRoute } from "../lib/route";
import { language, t } from "../lib/text";
import type { ResetOffer } from "../lib/types";
import { Failure } from "../ui/feedback";
import { Form, Input, type Values } from "../ui/form";
import type { Content } from "../ui/layout";
import { Loading } from "../ui/table";

const path = "/password-reset";

export function ForgotPassword({ back }: { back: Content }) {
  const { data, error } = useLoad(path, () => ask<ResetOffer>("GET", path), pace.once);
  const [sent, setSent] = useState(false);
  async function request({ user }: Values) {
    await ask("POST", path, { body: { user, language: language.value } });
    setSent(true);
  }
  if (data?.available && !sent)
    return (
      <Form submit={t("Send a reset link")} footer={back} run={request}>
        <p>{t("Enter your user name or email address. We will mail you a link to choose a new password.")}</p>
        <Input name="user" title={t("User")} autocomplete="username" required />
      </Form>
    );
  return (
    <div class="stack">
      <Failure error={error} />
      {!data && !error && <Loading />}
      {sent && (
        <p class="notice good">{t("If this user has an email address, a link is on its way. It works for 30 minutes.")}</p>
      )}
      {data && <p>{sent ? t("No mail after a few minutes?") : t("Passwords cannot be reset by mail here.")}</p>}
      <p>{t("Customers and carriers: ask your provider for a new password. Staff: ask your administrator.")}</p>
      {back}
    </div>
  );
}

export function ResetPassword() {
  const { user, token } = useRoute().query;
  const [done, setDone] = useState(false);
  async function reset({ password }: Values) {
    await ask("PUT", path, { body: { user, token, password } });
    if (identity.value?.name === user) identity.set(null);
    setDone(true);
  }
  const signIn = <a href={to("/")}>{t("Back to sign-in")}</a>;
  if (done)
    return (
      <div class="stack">
        <p class="notice good">
          {token?.startsWith("invite_")
            ? t("Your password is set. You can sign in as {0}.", user)
            : t("Your password has been changed, and all your sessions have ended.")}
        </p>
        {signIn}
      </div>
    );
  return (
    <Form submit={t("Set password")} footer={signIn} run={reset}>
      <p>{t("Choose a new password for {0}.", user)}</p>
      <Input
        name="password"
        title={t("New password")}
        type="password"
        autocomplete="new-password"
        help={t("At least 12 characters.")}
        required
      />
    </Form>
  );
}
