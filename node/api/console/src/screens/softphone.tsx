// A small phone, to test a route, a DID or a menu by ear.
import { useEffect, useState } from "preact/hooks";
import { ask } from "../lib/api";
import { child, to } from "../lib/route";
import { type Progress, Softphone } from "../lib/softphone";
import { t } from "../lib/text";
import { plain } from "../lib/typed";
import type { PhoneCredential } from "../lib/types";
import { Form, Input, type Values } from "../ui/form";
import { Card, Page } from "../ui/layout";

const longestCall = 600; // seconds

function describe({ state, detail = "" }: Progress) {
  return {
    calling: t("Calling…"),
    ringing: t("Ringing…"),
    talking: t("The call is answered."),
    ending: t("Hanging up…"),
    ended: t("The call has ended."),
    rejected: t("The call was rejected: {0}", detail),
    unreachable: t(
      "The switch cannot be reached. It must offer wss, with a certificate that this browser trusts, and list this page in sip.origins.",
    ),
    broken: t("The connection has failed: {0}", detail),
  }[state];
}

export function WebPhone() {
  const [phone, setPhone] = useState<Softphone>();
  const [progress, setProgress] = useState<Progress>();
  const [caller, setCaller] = useState("");
  useEffect(() => {
    const hangUp = () => void phone?.hangUp();
    addEventListener("pagehide", hangUp);
    return () => (removeEventListener("pagehide", hangUp), hangUp());
  }, [phone]);

  // The credential allows every destination, because dial plans may change the number. It is good for one call.
  async function call({ from, callee }: Values) {
    setProgress(undefined);
    setCaller(from);
    if (!navigator.mediaDevices) throw new Error(t("Open the console over HTTPS to use the microphone."));
    const microphone = await navigator.mediaDevices.getUserMedia({ audio: true });
    try {
      const body = { destinations: ["*"], calls: 1, max_duration: longestCall, expires: 60 };
      const login = await ask<PhoneCredential>("POST", `${child("/phones", from)}/credentials`, { body });
      setProgress({ state: "calling" });
      setPhone(new Softphone(login, plain(callee).replace(/(?<=\d ?)\(0\)|[ ()-]/g, ""), microphone, setProgress));
    } catch (error) {
      microphone.getAudioTracks()[0].stop();
      throw error;
    }
  }

  const live = !!progress && ["calling", "ringing", "talking", "ending"].includes(progress.state);
  return (
    <Page title={t("Browser phone")}>
      <Card>
        <Form submit={t("Start the call")} run={call} query disabled={live}>
          <Input
            name="from"
            title={t("Call from phone")}
            suggest="/phones"
            help={t("The call is charged to this phone's account, and ends after 10 minutes.")}
            required
          />
          <Input name="callee" title={t("Number to call")} required />
        </Form>
        <p role="status">{progress && describe(progress)}</p>
        {["rejected", "ended"].includes(progress?.state ?? "") && <a href={to("/cdrs", { part: caller })}>{t("Find its CDR")}</a>}
        {live && (
          <>
            <p>{t("Leaving this page ends the call.")}</p>
            <div class="keypad">
              {[..."123456789*0#"].map((key) => (
                <button onClick={() => phone?.press(key)}>{key}</button>
              ))}
              <button class="danger" onClick={() => phone?.hangUp()}>
                {t("Hang up")}
              </button>
            </div>
          </>
        )}
      </Card>
    </Page>
  );
}
