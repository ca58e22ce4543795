// Playing sounds, and converting audio files for upload.
import { send, transferTimeout } from "./api";
import { t } from "./text";

let speaker: AudioContext | undefined;

/** listen plays a WAV file of the API, and stops the file that was playing. */
export async function listen(path: string) {
  speaker?.close();
  const context = (speaker = new AudioContext());
  const file = await (await send("GET", path, { timeout: transferTimeout })).arrayBuffer();
  const source = new AudioBufferSourceNode(context, { buffer: await context.decodeAudioData(file) });
  source.connect(context.destination);
  source.start();
}

const rate = 8000;
const maxFileSize = 100 << 20;

/** encodeWAV returns a WAV file with one channel of 32-bit floating-point samples. */
function encodeWAV(samples: Float32Array<ArrayBuffer>) {
  const [floatingPoint, channels, bytes] = [3, 1, 4];
  const format = [Uint16Array.of(floatingPoint, channels), Uint32Array.of(rate, rate * bytes), Uint16Array.of(bytes, 8 * bytes)];
  const chunk = (name: string, content: Blob) => new Blob([name, Uint32Array.of(content.size), content]);
  return chunk("RIFF", new Blob(["WAVE", chunk("fmt ", new Blob(format)), chunk("data", new Blob([samples]))]));
}

/** toWAV converts any audio file that the browser can decode. The server converts WAV files itself. */
export async function toWAV(file: File): Promise<Blob> {
  if (file.size > maxFileSize) throw new Error(t("{0} is larger than 100 MB. Choose a shorter recording.", file.name));
  if ((await file.slice(8, 12).text()) === "WAVE") return file;
  const buffer = await new OfflineAudioContext(1, 1, rate).decodeAudioData(await file.arrayBuffer()).catch(() => {
    throw new Error(t("This browser cannot read {0} as audio. Choose an MP3, Ogg, FLAC or WAV file.", file.name));
  });
  const mono = new OfflineAudioContext(1, buffer.length, rate);
  const source = new AudioBufferSourceNode(mono, { buffer });
  source.connect(mono.destination);
  source.start();
  return encodeWAV((await mono.startRendering()).getChannelData(0));
}

/** baseName returns the name of a file without its extension. */
export const baseName = (file: File) => file.name.replace(/\.\w+$/, "");
