// A voice agent that speaks Media Streams over TLS. It echoes the caller. Key 1 starts a long tone, key 2 interrupts it, and
// key 0 transfers the caller. On the path /copy it only listens. It prints one line for each event.
// In a call to the number TIMED, each packet repeats one byte. The agent prints when it first hears each byte, and takes the
// bytes 1 and 2 for keys.
import { createHmac } from "node:crypto";
import { readFileSync } from "node:fs";
import { createServer } from "node:https";
import { WebSocketServer } from "ws";

const { CERT, KEY, SECRET, PORT, API, TOKEN, COLLEAGUE, TONE, TIMED } = process.env;

const muLaw = (sample) => {
  const size = Math.min(Math.abs(sample) + 132, 32767);
  const segment = Math.floor(Math.log2(size)) - 7;
  return ~((sample < 0 ? 128 : 0) | (segment << 4) | ((size >> (segment + 3)) & 15)) & 255;
};
const wave = (_, i) => muLaw(Math.round(9000 * Math.sin((2 * Math.PI * TONE * i) / 8000)));
const minuteOfTone = Buffer.from(Array.from({ length: 60 * 8000 }, wave)).toString("base64");

function signed({ url, headers }) {
  const whole = `wss://${headers.host}${url}`;
  const sign = (hash, text) => createHmac(hash, SECRET).update(text).digest("base64");
  const ours = `v1,${sign("sha256", `${headers["webhook-id"]}.${headers["webhook-timestamp"]}.${whole}`)}`;
  return headers["x-twilio-signature"] === sign("sha1", whole) && headers["webhook-signature"] === ours;
}

const server = createServer({ cert: readFileSync(CERT), key: readFileSync(KEY) });
new WebSocketServer({ server, verifyClient: ({ req }) => signed(req) }).on("connection", (socket, req) => {
  let start;
  let talking = false;
  let pieces = 0;
  const audible = new Set();
  const log = (...words) => console.log(req.url, ...words);
  const send = (event, body) => socket.send(JSON.stringify({ event, streamSid: start.streamSid, [event]: body }));
  const keys = {
    1() {
      talking = true;
      send("media", { payload: minuteOfTone });
      send("mark", { name: "tone" });
    },
    2: () => send("clear"),
    async 0() {
      const res = await fetch(`${API}/api/v1/calls/${start.callSid}/transfer`, {
        method: "POST",
        headers: { Authorization: `Bearer ${TOKEN}`, "Content-Type": "application/json", "Idempotency-Key": start.streamSid },
        body: JSON.stringify({ to: { callee: COLLEAGUE }, blind: true }),
      });
      log("transfer", res.status);
      socket.close(1000);
    },
  };
  const time = (byte) => {
    if (audible.has(byte)) return;
    audible.add(byte);
    log("caller", start.customParameters.from, "byte", byte, "at", Date.now());
    keys[byte]?.();
  };
  const events = {
    start(m) {
      start = m.start;
      log("start", start.streamSid, `resumed=${start.customParameters.resumed}`);
    },
    media({ media }) {
      pieces++;
      if (start.customParameters.to === TIMED && req.url !== "/copy") time(Buffer.from(media.payload, "base64")[0]);
      if (req.url !== "/copy") {
        if (!talking) send("media", { payload: media.payload });
      } else if (!audible.has(media.track) && new Set(Buffer.from(media.payload, "base64")).size > 4) {
        audible.add(media.track);
        log("hears", media.track, `resumed=${start.customParameters.resumed}`);
      }
    },
    dtmf: (m) => keys[m.dtmf.digit](),
    mark(m) {
      talking = false;
      log("mark", m.mark.name);
    },
    stop: () => log("stop"),
  };
  socket.on("message", (text) => {
    const m = JSON.parse(text);
    events[m.event]?.(m);
  });
  socket.on("close", () => log("closed after", pieces));
  socket.on("error", (err) => log("error", err.message));
});
server.listen(PORT, "127.0.0.1", () => console.log("listening"));
