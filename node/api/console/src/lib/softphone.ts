// One outgoing call, with SIP over WebSocket (RFC 3261, RFC 7118) and WebRTC. The phone does not register, so it never takes
// the incoming calls of the number from which it calls.
import type { PhoneCredential } from "./types";

/** Progress is the state of a call. A call is "unreachable" if no WebSocket could be opened. */
export type Progress = {
  state: "calling" | "ringing" | "talking" | "ending" | "ended" | "rejected" | "unreachable" | "broken";
  detail?: string;
};

type Message = { start: string; status: number; body: string; lines: string[]; get: (name: string) => string };

const connectTimeout = 4000;
const responseTimeout = 8000; // for requests that the switch answers itself
const probeEvery = 3000;

const random = () => crypto.randomUUID().replaceAll("-", "");

function parse(text: string): Message {
  const end = text.indexOf("\r\n\r\n");
  const [start, ...lines] = text.slice(0, end).split("\r\n");
  const get = (name: string) =>
    lines
      .find((line) => line.toLowerCase().startsWith(`${name.toLowerCase()}:`))
      ?.slice(name.length + 1)
      .trim() ?? "";
  return { start, status: Number(/^SIP\/2\.0 (\d+)/.exec(start)?.[1] ?? 0), body: text.slice(end + 4), lines, get };
}

function format(lines: string[], sdp = "") {
  const type = sdp ? ["Content-Type: application/sdp"] : [];
  return [...lines, ...type, `Content-Length: ${new Blob([sdp]).size}`, "", sdp].join("\r\n");
}

async function sha256(...parts: string[]) {
  const sum = await crypto.subtle.digest("SHA-256", new TextEncoder().encode(parts.join(":")));
  return [...new Uint8Array(sum)].map((byte) => byte.toString(16).padStart(2, "0")).join("");
}

/** authorize answers a challenge. The switch accepts SHA-256 whatever it has offered (RFC 8760). */
async function authorize(challenge: string, { username, password }: PhoneCredential, method: string, uri: string) {
  const [realm, nonce] = ["realm", "nonce"].map((name) => new RegExp(`\\b${name}="([^"]*)"`).exec(challenge)?.[1] ?? "");
  const cnonce = random();
  const response = await sha256(
    await sha256(username, realm, password),
    nonce,
    "00000001",
    cnonce,
    "auth",
    await sha256(method, uri),
  );
  const quoted = Object.entries({ username, realm, nonce, uri, response, cnonce }).map(([name, value]) => `${name}="${value}"`);
  return `Proxy-Authorization: Digest ${quoted.join(", ")}, algorithm=SHA-256, qop=auth, nc=00000001`;
}

function open(url: string) {
  return new Promise<WebSocket | undefined>((done) => {
    const socket = new WebSocket(url, "sip");
    const timer = setTimeout(() => socket.close(), connectTimeout);
    socket.onopen = () => (clearTimeout(timer), done(socket));
    socket.onclose = () => done(undefined);
  }).catch(() => undefined);
}

export class Softphone {
  private socket?: WebSocket;
  private readonly peer = new RTCPeerConnection();
  private readonly speaker = new Audio();
  private readonly id = random();
  private readonly waiting = new Map<string, (response?: Message) => void>(); // by branch
  private sequence = 0;
  private target: string;
  private to: string;
  private invite = ""; // the branch of the INVITE while it has no final response
  private state: Progress["state"] = "calling";
  private answered = false;
  private probe?: number;

  constructor(
    private readonly login: PhoneCredential,
    callee: string,
    private readonly microphone: MediaStream,
    private readonly report: (progress: Progress) => void,
  ) {
    this.target = login.uri.replace(/^sip:[^@]*/, `sip:${encodeURIComponent(callee)}`);
    this.to = `<${this.target}>`;
    this.peer.addTrack(microphone.getAudioTracks()[0]);
    this.peer.ontrack = ({ track }) => Object.assign(this.speaker, { srcObject: new MediaStream([track]), autoplay: true });
    this.peer.onconnectionstatechange = () => this.peer.connectionState === "failed" && this.fail("WebRTC");
    this.dial().catch((error) => this.fail(error.message));
  }

  /** press sends a key as an RTP event. */
  press(key: string) {
    this.peer.getSenders()[0].dtmf?.insertDTMF(key);
  }

  /** hangUp reports "ended" only when the switch has confirmed it. */
  async hangUp() {
    if (this.over) return;
    this.enter("ending");
    this.microphone.getAudioTracks()[0].stop();
    if (this.invite) this.send("CANCEL", this.invite, this.sequence);
    else if (!this.answered) this.enter("ended");
    else {
      const status = (await this.request("BYE"))?.status;
      if (status === 200 || status === 481) this.enter("ended");
      else if (status === 403 || status === 407) this.enter("broken", `BYE: ${status}`);
      else this.watch();
    }
  }

  private get over() {
    return !["calling", "ringing", "talking", "ending"].includes(this.state);
  }

  private enter(state: Progress["state"], detail?: string) {
    if (this.over) return;
    this.report({ state: (this.state = state), detail });
    if (!this.over) return;
    clearInterval(this.probe);
    this.microphone.getAudioTracks()[0].stop();
    this.peer.close();
    this.socket?.close();
  }

  private fail(detail: string) {
    this.hangUp();
    this.enter("broken", detail);
  }

  private async connect(urls: string[]) {
    for (const url of urls) {
      const socket = await open(url);
      if (!socket) continue;
      if (this.over) return socket.close();
      socket.onmessage = async ({ data }) => this.receive(parse(await new Blob([data]).text()));
      socket.onclose = () => {
        for (const done of this.waiting.values()) done();
        if (this.answered) this.watch();
      };
      return (this.socket = socket);
    }
  }

  /** watch follows a call whose connection has ended in a failover. The switch cannot send a BYE then, so the phone asks. */
  private watch() {
    if (this.probe || this.over) return;
    let busy = false;
    this.probe = setInterval(async () => {
      if (busy) return;
      busy = true;
      if (this.socket!.readyState === WebSocket.OPEN || (await this.connect([this.socket!.url]))) {
        if (this.state === "ending") await this.hangUp();
        else if ((await this.request("OPTIONS"))?.status === 481) this.enter("ended");
      }
      busy = false;
    }, probeEvery);
  }

  private async dial() {
    await this.peer.setLocalDescription(); // the switch needs no candidates, because it learns our address from the ICE checks
    if (!(await this.connect(this.login.servers))) return this.enter("unreachable");
    let response = await this.sendInvite([]);
    if (response?.status === 407 && this.state === "calling") {
      const proof = await authorize(response.get("Proxy-Authenticate"), this.login, "INVITE", this.target);
      if (!this.over) response = await this.sendInvite([proof]);
    }
    if (!response) return this.enter("broken", "WebSocket");
    if (response.status >= 300) return this.enter(this.state === "ending" ? "ended" : "rejected", response.start.slice(8));
    [this.answered, this.to, this.target] = [true, response.get("To"), /<(.*?)>/.exec(response.get("Contact"))![1]];
    this.send("ACK", random(), this.sequence);
    if (this.state === "ending") return this.hangUp(); // the answer has crossed our CANCEL
    await this.accept(response.body, "answer");
    this.enter("talking");
  }

  private async sendInvite(headers: string[]) {
    const branch = (this.invite = random());
    this.send("INVITE", branch, ++this.sequence, [this.contact, ...headers], this.peer.localDescription!.sdp);
    const response = await this.responseTo(branch);
    this.invite = "";
    if (response && response.status >= 300) this.send("ACK", branch, this.sequence, [], "", response.get("To"));
    return response;
  }

  private request(method: string) {
    const branch = random();
    this.send(method, branch, ++this.sequence);
    setTimeout(() => this.waiting.get(branch)?.(), responseTimeout);
    return this.responseTo(branch);
  }

  /** responseTo waits for a final response. There is none if the connection ends, or has ended before the request. */
  private responseTo(branch: string) {
    return new Promise<Message | undefined>((done) => {
      if (this.socket!.readyState === WebSocket.OPEN) this.waiting.set(branch, done);
      else done(undefined);
    }).finally(() => this.waiting.delete(branch));
  }

  private get contact() {
    return `Contact: <sip:console@${this.id}.invalid;transport=ws>`;
  }

  private send(method: string, branch: string, sequence: number, headers: string[] = [], sdp = "", to = this.to) {
    const via = `Via: SIP/2.0/${this.socket!.url.startsWith("wss") ? "WSS" : "WS"} ${this.id}.invalid;branch=z9hG4bK${branch}`;
    const dialog = [
      `From: <${this.login.uri}>;tag=${this.id}`,
      `To: ${to}`,
      `Call-ID: ${this.id}`,
      `CSeq: ${sequence} ${method}`,
    ];
    this.socket!.send(format([`${method} ${this.target} SIP/2.0`, via, "Max-Forwards: 70", ...dialog, ...headers], sdp));
  }

  private async accept(sdp: string, type: "pranswer" | "answer") {
    if (sdp && this.peer.signalingState !== "stable") await this.peer.setRemoteDescription({ type, sdp });
  }

  private async receive(m: Message) {
    try {
      if (!m.status) return await this.respond(m);
      if (m.status >= 200 && !m.get("CSeq").endsWith("CANCEL")) this.waiting.get(/z9hG4bK(\w+)/.exec(m.get("Via"))![1])?.(m);
      if (m.status <= 100 || m.status >= 200 || this.state === "ending") return;
      this.enter("ringing");
      await this.accept(m.body, "pranswer");
    } catch (error) {
      this.fail((error as Error).message);
    }
  }

  private async respond(request: Message) {
    const method = request.start.split(" ")[0];
    const reply = (status: string, sdp = "") => {
      const copied = request.lines.filter((line) => /^(Via|From|To|Call-ID|CSeq):/i.test(line));
      this.socket!.send(format([`SIP/2.0 ${status}`, ...copied, ...(sdp ? [this.contact] : [])], sdp));
    };
    if (method === "ACK") return this.accept(request.body, "answer");
    if (method !== "INVITE") reply(["BYE", "OPTIONS", "INFO"].includes(method) ? "200 OK" : "405 Method Not Allowed");
    if (method === "BYE") this.enter("ended");
    if (method !== "INVITE") return;
    try {
      if (request.body) await this.peer.setRemoteDescription({ type: "offer", sdp: request.body });
      await this.peer.setLocalDescription();
      reply("200 OK", this.peer.localDescription!.sdp);
    } catch {
      reply("488 Not Acceptable Here");
    }
  }
}
