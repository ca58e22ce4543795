// The sign-in buttons of the identity providers, and the return from a provider.
import { useEffect, useState } from "preact/hooks";
import { ask, identity, Refusal, retrying } from "../lib/api";
import { pace, useLoad } from "../lib/data";
import { t } from "../lib/text";
import type { Identity, SignOnOffer, SignOnRedirect } from "../lib/types";
import { Failure } from "../ui/feedback";
import { Loading } from "../ui/table";

const path = "/single-sign-on";
const timeout = 20_000; // a node waits for the leader and then for the provider
const isFailover = (error: Refusal) => error.transient && error.problem.status !== 502;
const step = <T,>(method: string, body: unknown) => retrying(() => ask<T>(method, path, { body, timeout }), isFailover);

// Only this tab knows the login, so nobody can sign the user in with a link to another person's response.
async function begin(provider: string) {
  const { url, login } = await step<SignOnRedirect>("POST", { provider, origin: location.origin });
  sessionStorage.setItem(path, JSON.stringify({ login, screen: location.hash }));
  location.assign(url);
}

async function finish() {
  const { code = "", state, iss, error, error_description } = Object.fromEntries(new URLSearchParams(location.search));
  const { login = "", screen } = JSON.parse(sessionStorage.getItem(path) ?? "{}");
  sessionStorage.removeItem(path);
  history.replaceState(null, "", "/");
  if (screen) location.replace(screen);
  if (login && error) throw new Error(t("The identity provider rejected the sign-in: {0}", error_description ?? error));
  identity.set(await step<Identity>("PUT", { login, code, state, iss }));
}

export function SingleSignOn() {
  const { data } = useLoad(path, () => ask<SignOnOffer>("GET", path), pace.once);
  const [busy, setBusy] = useState(false);
  const [error, setError] = useState<Error>();
  function follow(work: Promise<void>) {
    setBusy(true);
    setError(undefined);
    work.catch(setError).finally(() => setBusy(false));
  }
  useEffect(() => {
    if (new URLSearchParams(location.search).has("state")) follow(finish());
  }, []);
  if (busy) return <Loading />;
  return (
    <>
      <Failure error={error} />
      {data?.providers.map(({ id, name }) => (
        <button type="button" class="primary" onClick={() => follow(begin(id))}>
          {t("Continue with {0}", name)}
        </button>
      ))}
    </>
  );
}
