package siprec

import (
	"fmt"
	"sync/atomic"

	"tandem/sip"
)

// answers receives the responses to one INVITE on the endpoint's goroutine. It acknowledges every 2xx, and hangs up on all
// but the first.
type answers struct {
	endpoint *sip.Endpoint
	invite   *sip.Request
	final    chan outcome // gets one value, unless the session has set decided first
	decided  atomic.Bool
	seen     map[string]bool // the tags of the 2xx responses so far
}

// outcome is the result of an INVITE.
type outcome struct {
	res    *sip.Response
	dialog sip.Dialog
	err    error
}

func (a *answers) receive(res *sip.Response, err error) {
	o := outcome{res: res, err: err}
	switch {
	case err != nil:
	case res.Status < 200:
		return
	case res.Status >= 300:
		o.err = fmt.Errorf("the INVITE was rejected with status %d", res.Status)
	default:
		o.dialog, o.err = sip.NewClientDialog(a.invite, res)
		// Requests go only to the configured address, and never to an address that the recorder names.
		o.dialog.Flow, o.dialog.Routes = true, ""
		_ = a.endpoint.Send(o.dialog.Ack()) // on failure, the recorder repeats its 2xx
		if a.seen[res.ToTag] || len(a.seen) >= maxWaiting {
			return
		}
		if a.seen == nil {
			a.seen = map[string]bool{}
		}
		if a.seen[res.ToTag] = true; o.err == nil && !a.decided.Swap(true) {
			a.final <- o
			return
		}
		hangUp(a.endpoint, &o.dialog)
	}
	if !a.decided.Swap(true) {
		a.final <- o
	}
}

// hangUp sends a BYE. Its outcome does not matter, because no more audio is sent.
func hangUp(e *sip.Endpoint, d *sip.Dialog) {
	_, _ = e.Request(d.Request(sip.BYE), sip.Options{}, func(*sip.Response, error) {})
}
