//go:build e2e

package e2e_test

import (
	"fmt"
	"time"
)

// webPath is the result of the function path in phones.js.
type webPath struct {
	Local, Remote string
	Works         bool
}

func (w *webLab) path(c *webCall) webPath {
	return eval[webPath](w.page, `return path(phones[args[0]].connection())`, c.number)
}

// awaitNewPath waits until a browser uses a path on which both ends have other ICE credentials than before.
func (w *webLab) awaitNewPath(c *webCall, before webPath) {
	w.t.Helper()
	within(w.t, stepTimeout, "an ICE restart of "+c.number, func() (bool, string) {
		now := w.path(c)
		return now.Works && now.Local != before.Local && now.Remote != before.Remote, fmt.Sprintf("%+v after %+v", now, before)
	})
}

// restartICE lets each browser restart ICE, as it does after a change of its network. The failover then needs the new credentials.
func (w *webLab) restartICE() {
	for _, c := range w.calls {
		before := w.path(c)
		w.page.run(`await phones[args[0]].restartICE()`, c.number)
		w.awaitNewPath(c, before)
	}
}

// transfer lets a calling and a called browser transfer their trunk to another trunk, and hang up.
func (w *webLab) transfer() {
	target := w.reference[1]
	for _, c := range w.calls[1:3] {
		w.dial(c)
		w.await(c, `phone.state === "talking"`)
		w.page.run(`phones[args[0]].transfer(args[1])`, c.number, w.uri(trunkNumber(4)))
		w.await(c, "phone.transferred")
		w.page.run(`if (phones[args[0]].state === "talking") phones[args[0]].hangUp()`, c.number)
		w.await(c, `phone.state === "ended"`)
		since := time.Now()
		within(w.t, stepTimeout, "the trunks hear each other", func() (bool, string) {
			return min(c.audio.Heard(trunkTone, since), target.audio.Heard(trunkTone, since)) >= enoughTone, c.number
		})
		target.HangUp()
		within(w.t, stepTimeout, "the transferred call ends", func() (bool, string) { return c.Status().Ended, c.number })
		w.placed++
	}
}
