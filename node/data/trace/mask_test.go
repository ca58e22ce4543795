package trace

import (
	"strings"
	"testing"
)

// A SIP trace does not reveal the credentials of the call's parties.
func TestMask(t *testing.T) {
	const text = "INVITE sip:1@x;reg=SECRET SIP/2.0\r\n" +
		"Contact: <sip:a@x;reg=SECRET>\r\n" +
		"Authorization: Digest username=\"anna\", realm=\"response\", nonce=\"n\",\r\n RESPONSE = \"SECRET\", algorithm=MD5\r\n" +
		"proxy-authorization:Digest response=SECRET,nc=00000001\r\nAuthentication-Info: rspauth=\"SECRET\"\r\n\r\n" +
		"v=0\r\nk=base64:SECRET\r\nm=audio 4000 RTP/SAVP 8\r\na=crypto:1 AES_CM_128_HMAC_SHA1_80 inline:SECRET|2^20|1:4\r\n" +
		"a=crypto:2 AES_CM_128_HMAC_SHA1_32 inline:SECRET;inline:SECRET\r\n"
	kept := []Message{{Raw: []byte(text)}}
	got := string(Mask(kept)[0].Raw)
	if want := strings.ReplaceAll(text, "SECRET", "******"); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	if string(kept[0].Raw) != text {
		t.Error("the administrator's copy has changed")
	}
}
