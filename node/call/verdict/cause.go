package verdict

import (
	"tandem/fsm/directory"
	"tandem/sip"
)

// Mapped applies a gateway's cause mapping to a SIP status and Q.850 cause. The first matching line wins.
func Mapped(p *directory.Profile, status int, cause uint8) (int, uint8) {
	if p.Causes == "" {
		return status, cause
	}
	causes, err := directory.ParseCauses(p.Causes)
	if err != nil {
		return status, cause // cannot happen: the mapping was validated when it was saved
	}
	for _, m := range causes {
		if m.Status != 0 && int(m.Status) != status || m.Q850 != 0 && m.Q850 != cause {
			continue
		}
		if m.ToStatus != 0 {
			status = int(m.ToStatus)
		}
		if m.ToQ850 != 0 {
			cause = m.ToQ850
		}
		break
	}
	return status, cause
}

// FailureOf returns the outcome of a gateway's failure response after applying the gateway's cause mapping.
func FailureOf(p *directory.Profile, res *sip.Response) Outcome {
	status, cause := Mapped(p, res.Status, sip.PeerCause(res.Headers))
	return Outcome{Status: status, Cause: cause, Response: res}
}
