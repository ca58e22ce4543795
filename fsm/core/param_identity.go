package core

import (
	"errors"
	"strings"
	"time"

	"tandem/fsm/number"
)

// StirParams holds the parameters of STIR/SHAKEN verification.
type StirParams struct {
	MaxAge  time.Duration // STIR_MAX_AGE
	Timeout time.Duration // STIR_FETCH_TIMEOUT
	Cache   time.Duration // STIR_CACHE_TIME
	Private []Prefix      // STIR_PRIVATE_NETWORKS
}

// Blocking holds what the response "603 Network Blocked" tells a blocked caller (ATIS-1000099).
type Blocking struct{ URL, Tel, Email, Location string }

// On reports whether blacklisted calls are rejected with 603 Network Blocked, which needs at least one contact.
func (b *Blocking) On() bool { return b.URL != "" || b.Tel != "" || b.Email != "" }

// The values of the parameter CALLER_VALIDITY.
const (
	CallersAny = iota
	CallersValid
	CallersRequired
)

func stirParameters() []Parameter {
	return group("caller identity",
		Parameter{
			Name: "STIR_MAX_AGE", Kind: ParameterTime, Unit: "s", Min: 1, Max: 3600, Default: "60",
			Label: "Maximum signature age",
			About: "A STIR/SHAKEN signature fails verification if its time differs from our clock by more than this",
			field: func(p *Params) any { return &p.Stir.MaxAge },
		},
		Parameter{
			Name: "STIR_FETCH_TIMEOUT", Kind: ParameterTime, Unit: "ms", Min: 10, Max: 2000, Default: "1000",
			Label: "Certificate download timeout",
			About: "How long a call waits for the download of a signer's certificate and of the revocation lists",
			field: func(p *Params) any { return &p.Stir.Timeout },
		},
		Parameter{
			Name: "STIR_CACHE_TIME", Kind: ParameterTime, Unit: "s", Min: 1, Max: SecondsPerDay, Default: "3600",
			Label: "Certificate cache lifetime",
			About: "How long a node uses a signer's certificate or a revocation list before it downloads the file again",
			field: func(p *Params) any { return &p.Stir.Cache },
		},
		Parameter{
			Name: "STIR_PRIVATE_NETWORKS", Kind: ParameterNetworks, Optional: true, Default: None,
			Label: "Allowed private download networks", Example: "10.1.2.0/24",
			About: "Allow downloads of certificates and revocation lists from these private networks. Any caller can then make a node send HTTPS requests to them",
			field: func(p *Params) any { return &p.Stir.Private },
		},
	)
}

func callerParameters() []Parameter {
	const turnsOn = ". If this is set, blacklisted calls are rejected with 603 Network Blocked instead of 403"
	contact := func(name, label, example, about string, check func(string) error, field func(*Params) any) Parameter {
		return Parameter{
			Name: name, Kind: ParameterText, Optional: true, Default: None, Label: label, Example: example, About: about + turnsOn,
			check: check, field: field,
		}
	}
	return group("caller identity",
		Parameter{
			Name: "CALLER_VALIDITY", Kind: ParameterChoice, Choices: []string{"any", "valid", "required"}, Default: "any",
			Label: "Caller number check",
			About: "The value valid rejects calls whose caller is not a possible international number. The value required also rejects calls without a caller number",
			field: func(p *Params) any { return &p.CallerValidity },
		},
		Parameter{
			Name: "CALLER_HOME_COUNTRY", Kind: ParameterCount, Min: 1, Max: 999, Optional: true, Default: None,
			Label: "Home country code", Example: "44",
			About: "Reject calls from gateways that are marked as foreign if the caller has this country code. Mobile numbers are exempt, because they may be roaming",
			field: func(p *Params) any { return &p.HomeCountry },
		},
		contact("BLOCKING_URL", "Web page for complaints", "https://example.com/blocked",
			"The web page at which a blocked caller can complain", validBlockingURL, func(p *Params) any { return &p.Blocking.URL }),
		contact("BLOCKING_TEL", "Phone number for complaints", "+12025550100",
			"The phone number at which a blocked caller can complain", validBlockingTel, func(p *Params) any { return &p.Blocking.Tel }),
		contact("BLOCKING_EMAIL", "Email address for complaints", "blocked@example.com",
			"The email address at which a blocked caller can complain", validMailAddress, func(p *Params) any { return &p.Blocking.Email }),
		Parameter{
			Name: "BLOCKING_LOCATION", Kind: ParameterChoice, Choices: []string{"LN", "TN", "RLN", "LPN", "RPN"}, Default: "TN",
			Label: "Location of this switch",
			About: "The network in which this switch is located, as reported in 603 Network Blocked: LN for the caller's network, TN for a transit network, " +
				"RLN for the callee's network, and LPN or RPN for the caller's or the callee's private network",
			field: func(p *Params) any { return &p.Blocking.Location },
		},
	)
}

func validBlockingURL(url string) error {
	if scheme, host := SchemeAndHost(url); scheme != "https" || host == "" {
		return errors.New("must be an HTTPS URL such as https://example.com/blocked")
	}
	return nil
}

func validBlockingTel(tel string) error {
	if digits, global := strings.CutPrefix(tel, "+"); !global || !number.Possible(digits) {
		return errors.New("must be an international number such as +12025550100")
	}
	return nil
}
