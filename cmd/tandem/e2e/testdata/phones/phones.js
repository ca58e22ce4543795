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

/** listen adds to phone.heard while a stream carries the carrier's tone. */
function listen(phone, stream) {
  phone.player = Object.assign(new Audio(), { srcObject: stream, autoplay: true }); // Chromium decodes only what it plays
  const analyser = context.createMediaStreamSource(stream).connect(new AnalyserNode(context, { smoothingTimeConstant: 0 }));
  const levels = new Float32Array(analyser.frequencyBinCount);
  clearInterval(phone.timer);
  phone.timer = setInterval(() => {
    analyser.getFloatFrequencyData(levels);
    const loudest = Math.max(...levels);
    const hz = (levels.indexOf(loudest) * context.sampleRate) / analyser.fftSize;
    if (loudest > -45 && Math.abs(hz - carrierTone) < 30) phone.heard += tick;
  }, tick);
}

function jssip(phone, { server, uri, username, password }) {
  const agent = new JsSIP.UA({ sockets: [new JsSIP.WebSocketInterface(server)], uri, authorization_user: username, password });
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
  phone.hangUp = () => session.terminate();
}

// SimpleUser of SIP.js hangs up when its connection ends, so this phone uses the full interface.
async function sipjs(phone, { server, uri, username, password }) {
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
      onConnect: () => registerer.register({ requestDelegate: { onAccept: () => (phone.registered = true) } }),
      onDisconnect: () => {
        if (phone.registered) ((phone.registered = false), (phone.lost = Date.now()), reconnect());
      },
      onInvite: (invitation) => follow(invitation).accept(),
    },
  });
  const registerer = new Registerer(agent);
  await agent.start();
  phone.call = (target) => follow(new Inviter(agent, UserAgent.makeURI(target))).invite();
  phone.hold = (hold) =>
    new Promise((onAccept) => {
      session.sessionDescriptionHandlerOptionsReInvite = { hold };
      session.invite({ requestDelegate: { onAccept } });
    });
  phone.press = (key) => session.sessionDescriptionHandler.sendDtmf(key);
  phone.hangUp = () => session.bye();
}

window.phones = {};
window.addPhone = (number, library, login) => ({ jssip, sipjs })[library]((phones[number] = { heard: 0, lost: 0 }), login);
