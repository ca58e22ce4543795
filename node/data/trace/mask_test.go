package trace

import (
	"bytes"
	"strings"
	"testing"
)

// secretSamples holds messages in which the text between « and » must be masked, and all other text must stay.
var secretSamples = []string{
	"INVITE sip:1@x;reg=«abc» SIP/2.0\nContact: <sip:a:«pw»@x:5060;REG = «abc»>, <sip:b@y>\nt: <tel:1;postd=«pp1234»>\n\n",
	"INVITE sip:a SIP/2.0\nAuthorization: Digest username=\"anna\", realm=\"response\", nonce=\"n\",\n RESPONSE\n\t= \"«ab\n cd»\", algorithm=MD5\n\n",
	"INVITE sip:a SIP/2.0\nproxy-authorization :Digest response=«abc»,nc=00000001,«auts=x»\nAuthentication-Info: rspauth=\"«abc»\"\n\n",
	"INVITE sip:a SIP/2.0\nAUTHORIZATION\n :\n «Basic YTpi==»\nAuthorization: «Bearer a.b.c»\nAuthorization: Digest nc=1 response=«abc»\n\n",
	"INVITE sip:a SIP/2.0\nX-CardPIN: «12\n 34»\nX-Api-Key:«k»\nX-Mapping: a\nRefer-To: <sip:a@b?Authorization=«Basic%20x»>\n\n",
	"SIP/2.0 200 OK\n\nv=0\nk=«base64:abc»\nm=audio 4000 RTP/SAVP 8\na=crypto:1 AES_CM_128_HMAC_SHA1_80 inline:«abc|2^20;inline:def»\n",
	"SIP/2.0 200 OK\n\nv=0\nA=CRYPTO:«1 X INLINE:abc\n def»\na=key-mgmt:«mikey abc»\na=ice-pwd:«abc»\na=rtcp:9\n",
	"SIP/2.0 200 OK\nl: 9\n«v=0»\na=crypto:«1 X inline:abc»\nk=clear:«abc»\n",
	"INFO sip:a SIP/2.0\nContent-Type: application/dtmf-relay\n\nSignal= «7»\nDuration=160\n«signal = #»",
	"INFO sip:a SIP/2.0\nc:\n application/dtmf\n\n«7»",
	"INFO sip:a SIP/2.0\nc: application/vnd.nortelnetworks.digits\n\n«d=7»",
	"INFO sip:a SIP/2.0\nc: application/isup\n\n«\x02\x07»",
	"NOTIFY sip:a SIP/2.0\n\n«<kpml-response digits=\"1234\"/>»",
	"NOTIFY sip:a SIP/2.0\n\nSIP/2.0 200 OK\n«Authorization: Basic abc»",
	"INVITE sip:a SIP/2.0\nc: multipart/mixed;boundary=b\n\n--b\nContent-Type: application/ISUP\n\n\x01\x02\n--b\n\nv=0\nk=«clear:a»\n" +
		"--b\nContent-Transfer-Encoding: base64\n\n«dj0w»\n--b\nContent-Type: application/dtmf\n\n«7»\n--b--\n",
}

// Secrets are masked in memory and in the files. Messages from files are not masked again when they are read.
func TestSecretsAreNotStored(t *testing.T) {
	for _, sample := range secretSamples {
		for _, lineBreak := range []string{"\r\n", "\n"} {
			var raw, want []byte
			secret := false
			for _, c := range strings.ReplaceAll(strings.Replace(sample, "\n", "\ni:\n a\n", 1), "\n", lineBreak) {
				switch {
				case c == '«' || c == '»':
					secret = c == '«'
				case secret && !strings.ContainsRune(" \r\n", c):
					raw, want = append(raw, byte(c)), append(want, '*')
				default:
					raw, want = append(raw, byte(c)), append(want, byte(c))
				}
			}
			s := New(Config{Bytes: minBytes, Dir: t.TempDir()})
			recordNow(s, Message{Transport: "udp", Raw: raw})
			q := Query{CallIDs: []string{"a"}}
			inMemory := find(t, s, q)[0].Raw
			s.Save(roomy)
			if onDisk := find(t, New(s.cfg), q)[0].Raw; !bytes.Equal(inMemory, want) || !bytes.Equal(onDisk, want) {
				t.Errorf("memory %q\ndisk %q\nwant %q", inMemory, onDisk, want)
			}
		}
	}
}

func FuzzMask(f *testing.F) {
	for _, sample := range secretSamples {
		f.Add([]byte(sample))
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		masked := bytes.Clone(raw)
		Mask(masked)
		for i, c := range masked {
			if c != raw[i] && c != '*' {
				t.Fatalf("%q became %q", raw, masked)
			}
		}
	})
}
