package lookup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"tandem/fsm/directory"
	"tandem/fsm/number"
)

// askENUM looks up the routing number of the callee in its NAPTR records (RFC 6116 section 3.2).
func askENUM(ctx context.Context, q *directory.Question) (answer, error) {
	u, err := url.Parse(q.URL)
	if err != nil {
		return answer{}, errors.New("the lookup URL is malformed")
	}
	labels := strings.Split(q.Callee, "")
	slices.Reverse(labels)
	question := new(dns.Msg).SetQuestion(dns.Fqdn(strings.Join(append(labels, strings.Trim(u.Path, "/")), ".")), dns.TypeNAPTR)
	server := net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "53"))
	reply, _, err := new(dns.Client).ExchangeContext(ctx, question, server)
	if err == nil && reply.Truncated {
		reply, _, err = (&dns.Client{Net: "tcp"}).ExchangeContext(ctx, question, server)
	}
	switch {
	case err != nil:
		return answer{}, errUnreachable
	case reply.Rcode != dns.RcodeSuccess && reply.Rcode != dns.RcodeNameError:
		return answer{}, fmt.Errorf("DNS status %s", dns.RcodeToString[reply.Rcode])
	}
	return answer{routing: routingNumber(reply.Answer)}, nil
}

// routingNumber returns the rn parameter of the most preferred NAPTR record that has one (RFC 4769 section 4), such as
// !^.*$!tel:+12155550123;npdi;rn=+12155550199!.
func routingNumber(records []dns.RR) (routing string) {
	var best *dns.NAPTR
	for _, rr := range records {
		r, ok := rr.(*dns.NAPTR)
		if !ok || r.Regexp == "" || !strings.HasPrefix(strings.ToUpper(r.Service), "E2U+") {
			continue
		}
		_, parameters, _ := strings.Cut(r.Regexp, ";")
		parameters, _, _ = strings.Cut(parameters, r.Regexp[:1])
		parameters, _, _ = strings.Cut(parameters, "@")
		n, _ := number.Normalise(";" + parameters) // only parameters are parsed, so no digits can be invalid
		if n.Routing != "" && (best == nil || cmp.Or(cmp.Compare(r.Order, best.Order), cmp.Compare(r.Preference, best.Preference)) < 0) {
			best, routing = r, n.Routing
		}
	}
	return routing
}
