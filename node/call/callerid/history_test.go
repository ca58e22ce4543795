package callerid

import (
	"slices"
	"strings"
	"testing"

	"tandem/sip"
)

func TestFromHistory(t *testing.T) {
	for name, tc := range map[string]struct {
		lines []string
		want  []diversion
	}{
		"none":          {nil, nil},
		"not forwarded": {[]string{"<sip:1@h>;index=1, <sip:1@gw>;index=1.1;rc=1"}, nil},
		"twice": {[]string{"<sip:1@h?Reason=SIP%3Bcause%3D486>;index=1", "<sip:2@h;cause=486>;index=1.1;mp=1,<sip:3@h;cause=302>;index=1.2;mp=1.1"},
			[]diversion{{user: "2", reason: "unconditional"}, {user: "1", reason: "user-busy"}}},
		"without mp, and private": {[]string{"<sip:1@h?Privacy=history>;index=1, <tel:2>;index=2, <sip:3@h;cause=408>;index=3"},
			[]diversion{{user: "2", reason: "no-answer"}}},
		"private": {[]string{"<sip:1@h?Privacy=history>;index=1, <sip:3@h;cause=999>;index=1.1;mp=1"},
			[]diversion{{user: "1", reason: "unknown", privacy: "full"}}},
		"by somebody who is not there": {[]string{"<sip:3@h;cause=302>;index=1.1;mp=1", ";;", "<sip:4@h;cause=302>;mp=7"}, nil},
	} {
		var headers sip.Headers
		for _, line := range tc.lines {
			headers.Add("history-info", line)
		}
		if got := fromHistory(headers); !slices.Equal(got, tc.want) {
			t.Errorf("%s: %+v, want %+v", name, got, tc.want)
		}
	}
	var long sip.Headers
	long.Add("History-Info", "<sip:0@h>;index=1"+strings.Repeat(",<sip:1@h;cause=302>;index=1", 50))
	if got := fromHistory(long); len(got) != maxDiversions {
		t.Errorf("%d forwardings", len(got))
	}
}
