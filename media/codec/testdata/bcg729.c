// This program lets the tests compare our G.729 with libbcg729. The library is under the GPL, so it runs only in this
// separate process and is never linked into Tandem.
//
//	bcg729 encode      reads 16-bit audio and writes frames
//	bcg729 encode-vad  does the same, with the silence compression of Annex B
//	bcg729 decode      reads frames and writes 16-bit audio
//
// Each frame follows one byte with its length: 10 for speech, 2 for a SID frame, and 0 for a frame that was not sent.

#include <bcg729/decoder.h>
#include <bcg729/encoder.h>
#include <stdio.h>
#include <string.h>

static void encode(int vad) {
	bcg729EncoderChannelContextStruct *encoder = initBcg729EncoderChannel(vad);
	int16_t audio[80];
	uint8_t frame[10], length;
	while (fread(audio, sizeof audio, 1, stdin) == 1) {
		bcg729Encoder(encoder, audio, frame, &length);
		putchar(length);
		fwrite(frame, 1, length, stdout);
	}
}

static void decode(void) {
	bcg729DecoderChannelContextStruct *decoder = initBcg729DecoderChannel();
	int16_t audio[80];
	uint8_t frame[256];
	int length, paused = 0;
	while ((length = getchar()) != EOF && fread(frame, 1, length, stdin) == (size_t)length) {
		if (length > 0) {
			paused = length == 2;
		}
		bcg729Decoder(decoder, length > 0 ? frame : NULL, length, length == 0, paused, 0, audio);
		fwrite(audio, sizeof audio, 1, stdout);
	}
}

int main(int argc, char **argv) {
	if (argc != 2) {
		return 2;
	}
	if (strcmp(argv[1], "decode") == 0) {
		decode();
	} else {
		encode(strcmp(argv[1], "encode-vad") == 0);
	}
	return 0;
}
