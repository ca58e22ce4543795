import { useLayoutEffect, useState } from "preact/hooks";
import { signIn, signInWithToken } from "../lib/session";
import { t } from "../lib/text";
import { digitsOf } from "../lib/typed";
import { Form, Input } from "../ui/form";
import { Card, type Content } from "../ui/layout";
import { ForgotPassword, ResetPassword, SingleSignOn } from "./later";

export function SignIn({ resetting, children }: { resetting: boolean; children: Content }) {
  const [step, setStep] = useState<"password" | "token" | "forgot">("password");
  const button = (next: typeof step, title: string) => (
    <button type="button" class="quiet" onClick={() => setStep(next)}>
      {title}
    </button>
  );
  const other =
    step === "token"
      ? button("password", t("Use a password"))
      : [button("forgot", t("Forgot your password?")), button("token", t("Use a token"))];
  useLayoutEffect(() => setStep("password"), [resetting]);
  return (
    <main class="sign-in stack">
      <h1 class="brand">
        <img src="/icon.svg" alt="" /> Tandem
      </h1>
      <Card>
        {resetting ? (
          <ResetPassword />
        ) : step === "forgot" ? (
          <ForgotPassword back={button("password", t("Back to sign-in"))} />
        ) : step === "token" ? (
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
              reader={digitsOf}
            />
          </Form>
        )}
      </Card>
      {!resetting && <SingleSignOn />}
      {children}
    </main>
  );
}
