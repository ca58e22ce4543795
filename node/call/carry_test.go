package call

import (
	"slices"
	"testing"

	"tandem/sip"
)

const analytics = `SIP;cause=603;text="v=analytics1;url=https://example.com;id=12345";location=LN`

func blocked(res *sip.Response) {
	res.Reason = "Network Blocked"
	res.Headers.Add("Reason", analytics)
}

// TestFailureIsRepeated checks that the phrase and the Reason of a gateway's failure response reach the caller.
func TestFailureIsRepeated(t *testing.T) {
	bubble(t, "603", "10", func(t *testing.T, w *world) {
		w.caller.call("4420")
		settle()
		w.one.says(180, false)
		settle()
		w.one.says(603, false, blocked)
		settle()
		if res := w.caller.final(); res.Reason != "Network Blocked" || !slices.Equal(res.Headers.All("Reason"), []string{analytics}) {
			t.Errorf("the caller got %d %s with %v", res.Status, res.Reason, res.Headers)
		}
		w.over()
	})
}
