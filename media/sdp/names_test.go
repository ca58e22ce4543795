package sdp

import "testing"

func TestWithRegisteredNames(t *testing.T) {
	for name, want := range map[string]string{
		"G729a": "G729", "g729": "G729", "G729AB": "G729", "G.729b": "G729", "G711a": "PCMA", "G.711U": "PCMU", "pcma": "PCMA",
		"G.722": "G722", "G.723.1": "G723", "OPUS": "opus", "ILBC": "iLBC", "Telephone-Event": "telephone-event",
		"G7221": "G7221", "G729E": "G729E", "H264": "H264",
	} {
		body := func(name string) string {
			return "v=0\r\ns=g729/1\r\na=rtpmap:18 " + name + "/8000\r\na=rtpmap:\r\na=rtpmap:96  " + name + "/8000/1"
		}
		if got := string(WithRegisteredNames([]byte(body(name)))); got != body(want) {
			t.Errorf("%s: %q", name, got)
		}
	}
}
