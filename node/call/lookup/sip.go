package lookup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"tandem/fsm/directory"
	"tandem/fsm/number"
	"tandem/fsm/schema"
	"tandem/fsm/stir"
	"tandem/node/call/callerid"
	"tandem/node/host/retry"
	"tandem/sip"
	"tandem/sip/redirect"
)

// askSIP performs a lookup with an INVITE to a redirect server.
func (c *Client) askSIP(ctx context.Context, q *directory.Question) (answer, error) {
	password, err := c.password(q)
	if err != nil {
		return answer{}, err
	}
	server, err := directory.ParseSIPServer(q.URL)
	if err != nil {
		return answer{}, errors.New("the lookup URL is malformed")
	}
	client, err := c.redirects()
	if err != nil {
		return answer{}, errUnreachable
	}
	query := redirect.Query{
		Server: server.HostPort, Transport: server.Transport, Caller: q.Caller, Callee: q.Callee, User: server.User, Password: password,
	}
	if q.Attest != 0 { // we must choose the attestation ourselves, even if a service signs for us
		query.Headers.Add("Attestation-Info", q.Attest.String())
	}
	var res redirect.Answer
	err = retry.ForCall().Do(ctx, temporary, func() (err error) {
		if res, err = client.Ask(ctx, &query); err == nil && slices.Contains([]int{408, 500, 502, 504}, res.Status) {
			return errServerFailure
		}
		return err
	})
	switch {
	case err != nil && err != errServerFailure:
		return answer{}, errUnreachable
	case res.Status == 603, res.Status == 607, res.Status == 608:
		return answer{blocked: true, passing: q.RoutingFrom != directory.RoutingNone}, nil // see queryOf
	case res.Status == 404, res.Status == 503: // these services allow a call with a status that causes route failover
		return answer{passing: res.Status == 503}, nil
	case res.Status/100 != 3:
		return answer{}, fmt.Errorf("SIP status %d", res.Status)
	}
	return redirected(q, &res)
}

// redirected reads the routing number and the signature from a redirect.
func redirected(q *directory.Question, res *redirect.Answer) (a answer, _ error) {
	if q.Attest != 0 {
		if a.identity = res.Identity; len(a.identity) > stir.MaxHeader || schema.CheckText(a.identity) != nil {
			return answer{}, errors.New("the Identity header of the redirect is malformed")
		}
	}
	if q.RoutingFrom == directory.RoutingNone || len(res.Contacts) == 0 {
		return a, nil
	}
	best := &res.Contacts[0]
	for i := range res.Contacts {
		if preference(&res.Contacts[i]) > preference(best) {
			best = &res.Contacts[i]
		}
	}
	user, parameters, _ := strings.Cut(callerid.Subscriber(best.URI)+";"+best.Params, ";")
	for p := range strings.SplitSeq(parameters, ";") {
		// Read rn by hand, because North American servers send it without the plus or the rn-context of RFC 4694.
		if name, value, _ := strings.Cut(p, "="); strings.EqualFold(name, "rn") && q.RoutingFrom != directory.RoutingUser {
			a.routing = value
		}
	}
	if a.routing == "" && q.RoutingFrom != directory.RoutingParameter {
		a.routing = user
	}
	n, err := number.Normalise(a.routing) // the user part of a URI
	if err != nil || number.Bare(n.Digits) != n.Digits {
		return answer{}, errors.New("the Contact of the redirect has no valid routing number: check the setting routing_from")
	}
	a.routing = n.Digits
	return a, nil
}

// preference returns the q-value of a Contact, which is 1 by default.
func preference(contact *sip.Address) float64 {
	text, _ := contact.Param("q")
	if q, err := strconv.ParseFloat(text, 64); err == nil {
		return q
	}
	return 1
}
