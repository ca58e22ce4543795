//go:build e2e

package e2e_test

import (
	"net/http/httptest"
	"testing"
)

// TestConsolePhone checks that the console's phone ends every call with the truth, and switches the microphone off.
func TestConsolePhone(t *testing.T) {
	server := httptest.NewServer(pageWith(t, "testdata/phones/console.js"))
	t.Cleanup(server.Close)
	page := openBrowser(t, server.URL)
	const answered = "INVITE ACK INVITE ACK talking ending BYE "
	for _, c := range []struct {
		closesAfter int // the number of the request after which the connection ends; 0 if it lasts
		byeStatus   int
		want        string
	}{
		{0, 200, answered + "ended off"},
		{0, 481, answered + "ended off"},
		{0, 403, answered + "broken (BYE: 403) off"},
		{0, 407, answered + "broken (BYE: 407) off"},
		{1, 200, "INVITE broken (WebSocket) off"},
		{2, 200, "INVITE ACK broken (WebSocket) off"},
		{3, 200, "INVITE ACK INVITE broken (WebSocket) off"},
	} {
		if got := eval[string](page, `return story(...args)`, c.closesAfter, c.byeStatus); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
