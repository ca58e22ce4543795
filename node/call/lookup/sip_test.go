package lookup

import (
	"cmp"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"tandem/fsm/directory"
	"tandem/fsm/number"
	"tandem/fsm/stir"
)

// redirectServer answers each INVITE with the status line and the headers that reply returns for it. It passes all
// other requests to the returned channel.
func redirectServer(t *testing.T, reply func(request string) string) (url string, others <-chan string) {
	conn, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	rest := make(chan string, 1)
	var serving sync.WaitGroup
	t.Cleanup(func() { conn.Close(); serving.Wait() })
	serving.Go(func() {
		for packet := make([]byte, 4096); ; {
			n, from, err := conn.ReadFrom(packet)
			if err != nil {
				return
			}
			request := string(packet[:n])
			if strings.HasPrefix(request, "BYE") && len(rest) == 0 {
				rest <- request
			}
			if !strings.HasPrefix(request, "INVITE") || reply(request) == "" {
				continue
			}
			response := "SIP/2.0 " + reply(request) + "\r\n"
			for line := range strings.SplitSeq(request, "\r\n") {
				if name, _, _ := strings.Cut(line, ":"); name == "Via" || name == "From" || name == "Call-ID" || name == "CSeq" {
					response += line + "\r\n"
				} else if name == "To" {
					response += line + ";tag=t\r\n"
				}
			}
			_, _ = conn.WriteTo([]byte(response+"Content-Length: 0\r\n\r\n"), from) // the client retransmits
		}
	})
	return "sip:user@" + conn.LocalAddr().String(), rest
}

func TestSIP(t *testing.T) {
	const moved, neither = "302 Moved\r\nContact: ", "neither ported nor blocked"
	cases := []struct {
		response string
		from     directory.RoutingSource
		want     string
	}{
		{moved + "<sip:+12025550000@x>", directory.RoutingAuto, "ported to 12025550000"},
		{moved + "<sip:2025550199;npdi;rn=2025550000@x>", directory.RoutingAuto, "ported to 12025550000"},
		{moved + "<sip:1420@x;rn=+1477;npdi>", directory.RoutingParameter, "ported to 1477"},
		{moved + "<sip:1420@x;rn=+1477;npdi>", directory.RoutingUser, "ported to 1420"},
		{moved + "<sip:1420@x;rn=+4477;npdi>", directory.RoutingParameter, number.ErrAbroad.Error()},
		{moved + "<sip:4420@x;npdi>", directory.RoutingParameter, neither},
		{moved + "<sip:4420@x>", directory.RoutingNone, neither},
		{moved + "<sip:1@x>;q=0.1, <sip:12@x>;q=0.9", directory.RoutingAuto, "ported to 12"},
		{moved + "<sip:1@x>\r\nIdentity: a.b.c;info=<https://x>", directory.RoutingNone, "signed"},
		{moved + "<sip:error@x>", directory.RoutingAuto, "the Contact of the redirect has no valid routing number: check the setting routing_from"},
		{"603 Decline", directory.RoutingAuto, "blocked"},
		{"404 Not Found", directory.RoutingAuto, neither},
		{"503 Service Unavailable", directory.RoutingAuto, neither},
		{"500 Error", directory.RoutingAuto, "SIP status 500"},
		{"200 OK", directory.RoutingAuto, "SIP status 200"},
		{"", directory.RoutingAuto, "no answer within 50ms"},
	}
	url, others := redirectServer(t, func(request string) string {
		var i int
		if _, err := fmt.Sscanf(request, "INVITE sip:120255501%d@", &i); err != nil || !strings.Contains(request, "Attestation-Info: B") {
			return "400 Bad Request"
		}
		if !strings.Contains(request, `Authorization: Digest username="user"`) {
			return "401 Unauthorized\r\nWWW-Authenticate: Digest realm=\"r\", nonce=\"n\""
		}
		return cases[i].response
	})
	c := running(t)
	for i, tc := range cases {
		l := directory.Lookup{ID: "s", URL: url, Timeout: time.Minute, RoutingFrom: tc.from}
		if tc.response == "" {
			l.Timeout = 50 * time.Millisecond
		}
		owner, sealed := l.Sealed()
		*sealed = c.vault.Seal(owner, "secret")
		got := c.Answers(t.Context(), []directory.Question{{Lookup: l, Caller: "4930", Callee: fmt.Sprintf("120255501%02d", i), Attest: stir.Partial}})
		if got[0].String() != "s: "+tc.want {
			t.Errorf("%q: %q, want %q", tc.response, got[0], tc.want)
		}
	}
	<-others // the BYE for the call that was answered
}

func TestConcurrentSIPQueries(t *testing.T) {
	url, _ := redirectServer(t, func(request string) string { return "302 Moved\r\nContact: <sip:9" + request[11:14] + "@x>" })
	c := running(t)
	var asking sync.WaitGroup
	for i := 100; i < 200; i++ {
		asking.Go(func() {
			if got := c.says(directory.Lookup{URL: url, Timeout: time.Minute}, "", fmt.Sprint(i)); got != fmt.Sprint(9000+i) {
				t.Errorf("%d: %s", i, got)
			}
		})
	}
	asking.Wait()
}

func TestCategoriesAndRewrites(t *testing.T) {
	for text, want := range map[string]string{
		`{"categories":5}`:                    "[1 4]  ",
		`{"categories":0}`:                    "[]  ",
		`{"categories":["spam","debt call"]}`: "[spam debt-call]  ",
		`{"caller":"+4930","callee":"x"}`:     "[] 4930 ",
		`{"callee":"4420"}`:                   errAnswer.Error(),
		`{"caller":"a"}`:                      errAnswer.Error(),
		`{"categories":["a\nb"]}`:             errCategories.Error(),
		`{"categories":-1}`:                   errCategories.Error(),
	} {
		a, err := parseAnswer(text, directory.RewriteCaller)
		if got := cmp.Or[any](err, fmt.Sprint(a.categories, " ", a.caller, " ", a.callee)); fmt.Sprint(got) != want {
			t.Errorf("%s: %q, want %q", text, got, want)
		}
	}
}
