package codecs

import (
	"strings"
	"testing"

	"tandem/fsm/directory"
)

func TestAnnexes(t *testing.T) {
	const head = "v=0\r\no=- 1 1 IN IP4 192.0.2.1\r\nc=IN IP4 192.0.2.1\r\nm=audio 4000 RTP/AVP 18 4\r\n"
	for _, c := range []struct {
		from, to   directory.Profile
		have, want string
	}{
		{have: "a=fmtp:18 annexb=yes\r\n", want: "a=fmtp:18 annexb=yes\r\n"},
		{to: directory.Profile{AnnexB: directory.AnnexNo}, want: "a=fmtp:18 annexb=no\r\n"},
		{to: directory.Profile{AnnexB: directory.AnnexYes}, have: "a=fmtp:18 annexb=no\r\n", want: "a=fmtp:18 annexb=yes\r\n"},
		{to: directory.Profile{AnnexB: directory.AnnexOmit}, have: "a=fmtp:18 annexb=no\r\n"},
		{from: directory.Profile{AnnexB: directory.AnnexNo}, to: directory.Profile{AnnexB: directory.AnnexYes}, want: "a=fmtp:18 annexb=no\r\n"},
		{from: directory.Profile{AnnexA: directory.AnnexNo}, have: "a=fmtp:4 annexa=yes; bitrate=6.3", want: "a=fmtp:4 bitrate=6.3;annexa=no\r\n"},
	} {
		got, err := Path{&c.from, &c.to}.Annexes([]byte(head + c.have))
		if err != nil || string(got) != head+c.want {
			t.Errorf("%q becomes %q, want %q: %v", c.have, strings.TrimPrefix(string(got), head), c.want, err)
		}
	}
}

func TestPredict(t *testing.T) {
	for _, c := range []struct {
		from, to, offered string
		forbidden, direct bool
		want              string
	}{
		{to: "PCMA", want: ">"},
		{from: "G729,PCMA", to: "PCMU,PCMA", want: "PCMA>PCMA"},
		{offered: "G729", want: "G729>G729"},
		{offered: "g729", to: "G723,PCMU", want: "G729>PCMU"},
		{offered: "G729a", to: "G729", forbidden: true, want: "G729>G729"},
		{offered: "G729", from: "G729A", to: "G729B", forbidden: true, want: "G729>G729"},
		{offered: "G729", to: "PCMU", forbidden: true, want: "G729>"},
		{offered: "G729", to: "PCMU", direct: true, want: "G729>"},
		{offered: "G729", from: "PCMU", want: "G729>"},
		{offered: "AMR", to: "PCMU", want: "AMR>"},
	} {
		path := Path{&directory.Profile{Codecs: c.from}, &directory.Profile{Codecs: c.to, NoTranscoding: c.forbidden}}
		if caller, callee := path.Predict(c.offered, !c.direct); caller+">"+callee != c.want {
			t.Errorf("%+v: got %s>%s", c, caller, callee)
		}
	}
}
