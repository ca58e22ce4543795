package verdict

import "tandem/fsm/directory"

// ForwardReason returns why a call to a phone is forwarded: the phone is busy, does not answer or is offline.
func (o Outcome) ForwardReason() directory.ForwardReason {
	switch o.Status {
	case 486, 600, 603:
		return directory.ForwardBusy
	case 480, 487:
		return directory.ForwardNoAnswer
	}
	return directory.ForwardOffline
}

// Forwarded returns the outcome for the caller after a forwarded call has failed. It replaces 402 (no money) and 403
// (blocked) with 480, because those rejections concern the account that forwards the call, not the caller.
func (o Outcome) Forwarded() Outcome {
	if o.Status == 402 || o.Status == 403 {
		return Outcome{Status: 480, Cause: 31}
	}
	return o
}
