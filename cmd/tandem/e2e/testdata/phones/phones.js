// The browser phones of TestBrowserPhones. Each sends a tone instead of the microphone, and counts the time in which it
// hears the carrier's tone.
import JsSIP from "jssip";
import { Inviter, Registerer, UserAgent } from "sip.js";

const [ownTone, carrierTone, tick] = [550, 800, 20];
const context = new AudioContext();

navigator.mediaDevices.getUserMedia = async ({ video }) => {
  const tone = new OscillatorNode(context, { frequency: ownTone });
  const { stream } = tone.connect(new GainNode(context, { gain: 0.2 })).connect(context.createMediaStreamDestination());
  tone.start();
  if (video) stream.addTrack(document.createElement("canvas").captureStream().getVideoTracks()[0]);
  return stream;
};

/** ear runs on the audio thread, so a busy page misses nothing. It reports each tick that has mostly the tone (Goertzel algorithm). */
function ear(hz, tick) {
  const [k, length] = [2 * Math.cos((2 * Math.PI * hz) / sampleRate), (sampleRate * tick) / 1000];
  const quietest = 0.05; // RMS; the browser conceals a gap with a fading tone
  registerProcessor(
    "ear",
    class extends AudioWorkletProcessor {
      sums = [0, 0, 0, 0];
      process([[samples = []]]) {
        let [s1, s2, energy, n] = this.sums;
        for (const x of samples) {
          [s1, s2, energy, n] = [x + k * s1 - s2, s1, energy + x * x, n + 1];
          if (n < length) continue;
          if (energy > n * quietest ** 2 && s1 * s1 + s2 * s2 - k * s1 * s2 > (energy * n) / 4) this.port.postMessage(0);
          s1 = s2 = energy = n = 0;
        }
        this.sums = [s1, s2, energy, n];
        return true;
      }
    },
  );
}
const ears = context.audioWorklet.addModule(`data:text/javascript,${encodeURIComponent(`(${ear})(${carrierTone}, ${tick})`)}`);

/** listen adds to phone.heard, in milliseconds, while a stream carries the carrier's tone. */
async function listen(phone, stream) {
  phone.player = Object.assign(new Audio(), { srcObject: stream, autoplay: true }); // Chromium decodes only what it plays
  await ears;
  phone.source?.disconnect();
  phone.source = context.createMediaStreamSource(stream);
  phone.source.connect(new AudioWorkletNode(context, "ear", { numberOfOutputs: 0 })).port.onmessage = () => (phone.heard += tick);
}

/** path returns the ICE user name fragments of both ends, and whether they are in use on a working path. */
async function path(connection) {
  const [local, remote] = [connection.currentLocalDescription, connection.currentRemoteDescription].map(
    ({ sdp }) => /a=ice-ufrag:(\S+)/.exec(sdp)[1],
  );
  const stats = await connection.getStats();
  const pair = stats.get([...stats.values()].find((s) => s.selectedCandidatePairId)?.selectedCandidatePairId);
  const works = pair?.state === "succeeded" && stats.get(pair.localCandidateId).usernameFragment === local;
  return { local, remote, works };
}

function jssip(phone, { servers, uri, username, password }) {
  const sockets = servers.map((url, i) => ({ socket: new JsSIP.WebSocketInterface(url), weight: servers.length - i }));
  const agent = new JsSIP.UA({ sockets, uri, authorization_user: username, password });
  let session;
  agent.on("registered", () => (phone.registered = true));
  agent.on("disconnected", () => ((phone.registered = false), (phone.lost = Date.now())));
  agent.on("newRTCSession", (e) => {
    session = e.session;
    session.on("confirmed", () => {
      phone.state = "talking";
      listen(phone, new MediaStream([session.connection.getReceivers()[0].track]));
    });
    session.on("ended", () => (phone.state = "ended"));
    session.on("failed", (e) => (phone.state = `failed: ${e.cause} ${e.message?.status_code}`));
    if (e.originator === "remote") session.answer();
  });
  agent.start();
  phone.call = (target) => agent.call(target, { mediaConstraints: { audio: true, video: true } });
  phone.hold = (on) => new Promise((done) => (on ? session.hold({}, done) : session.unhold({}, done)));
  phone.press = (key) => session.sendDTMF(key, { transportType: "RFC2833" });
  phone.restartICE = () => new Promise((done) => session.renegotiate({ rtcOfferConstraints: { iceRestart: true } }, done));
  phone.transfer = (target) => void session.refer(target).on("accepted", () => (phone.transferred = true));
  phone.hangUp = () => session.terminate();
  phone.connection = () => session.connection;
}

// SimpleUser of SIP.js hangs up when its connection ends, so this phone uses the full interface.
async function sipjs(phone, { servers: [server], uri, username, password }) {
  let session;
  const follow = (s) => {
    (session = s).stateChange.addListener((state) => {
      if (state === "Established") ((phone.state = "talking"), listen(phone, s.sessionDescriptionHandler.remoteMediaStream));
      if (state === "Terminated") phone.state = "ended";
    });
    return s;
  };
  const reconnect = () => agent.reconnect().catch(() => setTimeout(reconnect, 1000));
  const agent = new UserAgent({
    uri: UserAgent.makeURI(uri),
    transportOptions: { server },
    authorizationUsername: username,
    authorizationPassword: password,
    logLevel: "error",
    sessionDescriptionHandlerFactoryOptions: { peerConnectionConfiguration: { iceServers: [] } },
    delegate: {
      // A connection can end before its REGISTER is answered. The Registerer then rejects new requests for 32 s.
      onConnect: () => register().catch(() => ((registerer = new Registerer(agent)), register())),
      onDisconnect: () => ((phone.registered = false), (phone.lost = Date.now()), reconnect()),
      onInvite: (invitation) => follow(invitation).accept(),
    },
  });
  let registerer = new Registerer(agent);
  const register = () => registerer.register({ requestDelegate: { onAccept: () => (phone.registered = true) } });
  await agent.start();
  phone.call = (target) => follow(new Inviter(agent, UserAgent.makeURI(target))).invite();
  phone.hold = (hold) =>
    new Promise((onAccept) => {
      session.sessionDescriptionHandlerOptionsReInvite = { hold };
      session.invite({ requestDelegate: { onAccept } });
    });
  phone.press = (key) => session.sessionDescriptionHandler.sendDtmf(key);
  phone.restartICE = () => (phone.connection().restartIce(), phone.hold(false));
  phone.transfer = (target) =>
    void session.refer(UserAgent.makeURI(target), {
      onNotify: (notice) => (notice.accept(), (phone.transferred ||= notice.request.body.startsWith("SIP/2.0 200"))),
    });
  phone.hangUp = () => session.bye();
  phone.connection = () => session.sessionDescriptionHandler.peerConnection;
}

Object.assign(window, { phones: {}, path });
window.addPhone = (number, library, login) => ({ jssip, sipjs })[library]((phones[number] = { heard: 0, lost: 0 }), login);
