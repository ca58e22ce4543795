// The stories of TestConsolePhone. The console's phone calls a scripted switch, which takes the place of the WebSocket.
import { Softphone } from "../../../../../node/api/console/src/lib/softphone.ts";

/** story places a call, and hangs up once it is answered. It returns the requests and the states up to the last one. */
window.story = (closesAfter, byeStatus) =>
  new Promise((done) => {
    const seen = [];
    window.WebSocket = class {
      static OPEN = 1;
      readyState = 1;
      constructor(url) {
        this.url = url;
        setTimeout(() => this.onopen());
      }
      close() {
        if (this.readyState === 1) ((this.readyState = 3), this.onclose());
      }
      send(text) {
        if (this.readyState !== 1) return; // a closed WebSocket discards data without an error
        const method = text.split(" ")[0];
        seen.push(method);
        const status = { INVITE: text.includes("Proxy-Authorization") ? 200 : 407, BYE: byeStatus }[method];
        const copied = text.split("\r\n").filter((line) => /^(Via|From|To|Call-ID|CSeq):/.test(line));
        const more = ["Contact: <sip:switch.invalid>", 'Proxy-Authenticate: Digest realm="tandem", nonce="1"'];
        if (seen.length === closesAfter) queueMicrotask(() => this.close());
        else if (status) this.onmessage({ data: [`SIP/2.0 ${status} Reason`, ...copied, ...more, "", ""].join("\r\n") });
      }
    };
    const login = { uri: "sip:100@switch.invalid", username: "100", password: "secret", servers: ["wss://switch.invalid"] };
    const microphone = new AudioContext().createMediaStreamDestination().stream;
    const phone = new Softphone(login, "200", microphone, ({ state, detail }) => {
      seen.push(detail ? `${state} (${detail})` : state);
      if (state === "talking") setTimeout(() => phone.hangUp());
      if (state === "ended" || state === "broken") setTimeout(() => done([...seen, microphone.active ? "live" : "off"].join(" ")));
    });
    setTimeout(() => done([...seen, "stuck"].join(" ")), 30_000);
  });
