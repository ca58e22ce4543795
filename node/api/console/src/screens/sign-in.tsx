import { useState } from "preact/hooks";
import { signIn, signInWithToken } from "../lib/session";
import { t } from "../lib/text";
import { Form, Input } from "../ui/form";
import { Card, type Content } from "../ui/layout";

export function SignIn({ children }: { children: Content }) {
  const [byToken, setByToken] = useState(false);
  const other = (
    <button type="button" class="quiet" onClick={() => setByToken(!byToken)}>
      {byToken ? t("Use a password") : t("Use a token")}
    </button>
  );
  return (
    <main class="sign-in stack">
      <h1 class="brand">
        <img src="/icon.svg" alt="" /> Tandem
      </h1>
      <Card>
        {byToken ? (
          <Form key="token" submit={t("Sign in")} footer={other} run={({ token }) => signInWithToken(token.trim())}>
            <Input name="token" title={t("API token")} type="password" required />
          </Form>
        ) : (
          <Form submit={t("Sign in")} footer={other} run={({ user, password, code }) => signIn({ user, password, code })}>
            <Input name="user" title={t("User")} autocomplete="username" required />
            <Input name="password" title={t("Password")} type="password" autocomplete="current-password" required />
            <Input
              name="code"
              title={t("One-time code")}
              help={t("Only if you have set up an authenticator app.")}
              autocomplete="one-time-code"
            />
          </Form>
        )}
      </Card>
      {children}
    </main>
  );
}
