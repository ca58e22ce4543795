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
	"time"

	"github.com/miekg/dns"

	"tandem/fsm/directory"
	"tandem/fsm/number"
	"tandem/node/host/outbound"
	"tandem/node/host/retry"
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
	reply, err := exchange(ctx, question, server)
	switch {
	case err != nil:
		return answer{}, errUnreachable
	case reply.Rcode != dns.RcodeSuccess && reply.Rcode != dns.RcodeNameError:
		return answer{}, fmt.Errorf("DNS status %s", dns.RcodeToString[reply.Rcode])
	}
	return answer{routing: routingNumber(reply.Answer)}, nil
}

// exchange sends a DNS query, and repeats it after SERVFAIL or a lost datagram. All attempts share a socket and a query ID, so
// that a slow answer to an earlier attempt still counts.
func exchange(ctx context.Context, question *dns.Msg, server string) (reply *dns.Msg, _ error) {
	udp := &dns.Client{Dialer: outbound.Config{}.Dialer()}
	conn, err := udp.DialContext(ctx, server)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	plan := retry.ForCall()
	deadline, _ := ctx.Deadline()
	left := plan.Attempts
	plan.Patience = time.Until(deadline)
	err = plan.Do(ctx, temporary, func() (err error) {
		// An attempt gets its share of the time, or all of it if the pause after it might leave no time for another.
		wait := time.Until(deadline)
		if share := wait / time.Duration(left); wait-share > 4*plan.First {
			wait = share
		}
		left--
		attempt, cancel := context.WithTimeout(ctx, wait)
		defer cancel()
		if reply, _, err = udp.ExchangeWithConnContext(attempt, question, conn); err == nil && reply.Truncated {
			reply, _, err = (&dns.Client{Net: "tcp", Dialer: udp.Dialer}).ExchangeContext(ctx, question, server)
		}
		if err == nil && reply.Rcode == dns.RcodeServerFailure {
			return errServerFailure
		}
		return err
	})
	if err == errServerFailure {
		err = nil
	}
	return reply, err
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
