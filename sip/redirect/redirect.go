// Package redirect asks SIP redirect servers about a call. Such a server takes an INVITE and never connects it. Its
// final response is the answer, usually a 302 whose Contact has the routing number of a ported callee.
//
// A query need not survive a node failover, so the package uses sipgo's client instead of the transactions of package
// sip. It does not interpret the answers.
package redirect

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"github.com/emiago/sipgo"
	wire "github.com/emiago/sipgo/sip"

	"tandem/sip"
)

// Query describes one INVITE to a redirect server.
type Query struct {
	Server         string // host with an optional port
	Transport      string // "udp", "tcp" or "tls"
	Caller, Callee string // digits; an empty caller is anonymous
	User, Password string // for digest authentication; optional
	Headers        sip.Headers
}

// Answer is the final response of a redirect server.
type Answer struct {
	Status   int
	Contacts []sip.Address
	Identity string // the first Identity header
}

// Client sends queries. It keeps its sockets and connections open between them, and is safe for concurrent use.
type Client struct{ client *sipgo.Client }

// New returns a Client, which opens no socket before its first query.
func New() (*Client, error) {
	quiet := slog.New(slog.DiscardHandler)
	agent, err := sipgo.NewUA(
		sipgo.WithUserAgentTransportLayerOptions(wire.WithTransportLayerLogger(quiet)),
		sipgo.WithUserAgentTransactionLayerOptions(
			wire.WithTransactionLayerLogger(quiet), wire.WithTransactionLayerUnhandledResponseHandler(func(*wire.Response) {})))
	if err != nil {
		return nil, fmt.Errorf("create user agent: %w", err)
	}
	client, err := sipgo.NewClient(agent, sipgo.WithClientLogger(quiet), sipgo.WithClientNAT())
	if err != nil {
		return nil, fmt.Errorf("create client: %w", err)
	}
	return &Client{client}, nil
}

// Close closes the sockets and connections.
func (c *Client) Close() error { return c.client.UserAgent.Close() }

// Ask sends a query and waits for the final response until ctx is done.
func (c *Client) Ask(ctx context.Context, q *Query) (Answer, error) {
	req, err := invite(ctx, q)
	if err != nil {
		return Answer{}, err
	}
	req, res, err := c.do(ctx, q, req)
	if res == nil {
		return Answer{}, fmt.Errorf("ask %s: %w", q.Server, cmp.Or(err, net.ErrClosed))
	}
	if res.IsSuccess() && res.To() != nil {
		c.hangUp(ctx, q, req, res)
	}
	answer := Answer{Status: res.StatusCode}
	for _, h := range res.Headers() {
		switch strings.ToLower(h.Name()) {
		case "contact":
			if a, err := sip.ParseAddress(h.Value()); err == nil {
				answer.Contacts = append(answer.Contacts, a)
			}
		case "identity", "y":
			answer.Identity = cmp.Or(answer.Identity, h.Value())
		}
	}
	return answer, nil
}

func invite(ctx context.Context, q *Query) (*wire.Request, error) {
	host, port, err := net.SplitHostPort(q.Server)
	if err != nil {
		host, port = strings.Trim(q.Server, "[]"), strconv.Itoa(wire.DefaultPort(q.Transport))
	}
	// Connecting a UDP socket sends nothing. It tells us from which address the server will see the query.
	probe, err := new(net.Dialer).DialContext(ctx, "udp", net.JoinHostPort(host, port))
	if err != nil {
		return nil, fmt.Errorf("find %s: %w", q.Server, err)
	}
	local, remote := probe.LocalAddr().(*net.UDPAddr).AddrPort(), probe.RemoteAddr().(*net.UDPAddr).AddrPort()
	probe.Close()
	callee := wire.Uri{Scheme: "sip", User: q.Callee, Host: uriHost(host), Port: int(remote.Port())}
	caller := wire.Uri{Scheme: "sip", User: cmp.Or(q.Caller, "anonymous"), Host: uriHost(local.Addr().String())}
	req := wire.NewRequest(wire.INVITE, callee)
	req.SetTransport(strings.ToUpper(q.Transport))
	if q.Transport != "tls" { // TLS needs the name, to check the server's certificate
		req.SetDestination(remote.String())
	}
	from := &wire.FromHeader{Address: caller, Params: wire.NewParams()}
	from.Params.Add("tag", wire.GenerateTagN(16))
	via := &wire.ViaHeader{ProtocolName: "SIP", ProtocolVersion: "2.0", Transport: req.Transport(), Host: local.Addr().String(), Params: wire.NewParams()}
	via.Params.Add("branch", wire.GenerateBranch())
	via.Params.Add("rport", "")
	for _, h := range []wire.Header{via, from, &wire.ContactHeader{Address: caller}, wire.NewHeader("User-Agent", "tandem")} {
		req.AppendHeader(h)
	}
	for _, h := range q.Headers {
		req.AppendHeader(wire.NewHeader(h.Name, h.Value))
	}
	return req, nil
}

func uriHost(host string) string {
	if ip, err := netip.ParseAddr(host); err == nil && ip.Is6() {
		return "[" + host + "]"
	}
	return host
}

// hangUp ends the call that a server has answered by mistake, so that the call does not stay up there.
func (c *Client) hangUp(ctx context.Context, q *Query, invite *wire.Request, answer *wire.Response) {
	for i, method := range []wire.RequestMethod{wire.ACK, wire.BYE} {
		req := wire.NewRequest(method, invite.Recipient)
		req.SetTransport(invite.Transport())
		req.SetDestination(invite.Destination())
		for _, h := range []wire.Header{invite.From(), answer.To(), invite.CallID()} {
			req.AppendHeader(wire.HeaderClone(h))
		}
		req.AppendHeader(&wire.CSeqHeader{SeqNo: invite.CSeq().SeqNo + uint32(i), MethodName: method})
		if method == wire.BYE && q.Password != "" {
			c.sendBye(ctx, q, req)
		} else if c.client.WriteRequest(req) != nil {
			return
		}
	}
}

// byeWait is how long a lookup waits for the responses to a BYE that the server may challenge.
const byeWait = 250 * time.Millisecond

// sendBye sends a BYE, and repeats it with the password if the server asks for it. A failure does not change the lookup's answer.
func (c *Client) sendBye(ctx context.Context, q *Query, bye *wire.Request) {
	ctx, stop := context.WithTimeout(ctx, byeWait)
	defer stop()
	_, _, _ = c.do(ctx, q, bye)
}

// do sends a request, and answers one challenge if the query has a password.
func (c *Client) do(ctx context.Context, q *Query, req *wire.Request) (*wire.Request, *wire.Response, error) {
	res, err := c.client.Do(ctx, req)
	if res != nil && (res.StatusCode == 401 || res.StatusCode == 407) && q.Password != "" {
		req = req.Clone() // the first transaction may still read its request
		res, err = c.client.DoDigestAuth(ctx, req, res, sipgo.DigestAuth{Username: q.User, Password: q.Password})
	}
	return req, res, err
}
