package sip

import (
	"cmp"
	"net/netip"
	"strconv"
	"strings"
)

// via is the top Via of a message.
type via struct {
	transport string // as written
	sentBy    string // host:port or host, without blanks
	branch    string
	params    string
	rport     bool
}

// parseVia reads "SIP/2.0/UDP host:port;params", with the blanks that RFC 3261 allows.
func parseVia(value string) (v via, ok bool) {
	head, params, _ := strings.Cut(value, ";")
	protocol, head, _ := strings.Cut(head, "/")
	version, head, complete := strings.Cut(head, "/")
	if !complete || strings.TrimSpace(protocol) != "SIP" || strings.TrimSpace(version) != "2.0" {
		return v, false
	}
	transport, sentBy := cutBlank(strings.TrimSpace(head))
	v.transport, v.params = transport, params
	if v.sentBy = strings.ToLower(strings.TrimSpace(sentBy)); hasBlank(v.sentBy) {
		v.sentBy = strings.Join(strings.Fields(v.sentBy), "") // "host : port" is legal
	}
	v.branch, _ = param(params, "branch")
	_, v.rport = param(params, "rport")
	host, port := splitHostPort(v.sentBy)
	return v, isToken(transport) && host != "" && port >= 0
}

// arrived records the source and connection of a received request, and applies [Config.ReplyTo].
func (e *Endpoint) arrived(req *Request, from arrival) {
	req.arrived(from.peer)
	req.Conn = from.name()
	if e.cfg.ReplyTo == nil || from.peer.Transport != UDP {
		return
	}
	if choose := e.cfg.ReplyTo(from.peer.Addr.Addr()); choose != nil {
		host, port := splitHostPort(req.sentBy)
		ip, _ := netip.ParseAddr(strings.Trim(host, "[]")) // a host name gives the zero address
		req.replyTo.Addr = choose(from.peer.Addr, netip.AddrPortFrom(ip.Unmap(), uint16(cmp.Or(port, 5060))))
	}
}

// arrived records the source of a received request. It adds the received and rport parameters to the top Via and
// determines where responses go (RFC 3261 section 18.2.1, RFC 3581).
func (r *Request) arrived(src Peer) {
	r.Source, r.replyTo = src, src
	host, port := splitHostPort(r.sentBy)
	sentBy, literal := hostPort(host, port, 5060)
	top := r.vias[0]
	if r.rport {
		top = setRport(top, src.Addr.Port())
	}
	if r.rport || !literal || sentBy.Addr() != src.Addr.Addr() {
		top += ";received=" + src.Addr.Addr().WithZone("").String()
	}
	r.vias[0] = top
	if !r.rport || src.Transport.Stream() {
		// Without rport, or on TCP after the connection has closed, the response goes to the port in sent-by. The host
		// in sent-by is never trusted, or a response could be aimed at anyone; the source address is used instead.
		if port == 0 {
			port = src.Transport.defaultPort()
		}
		r.replyTo.Addr = netip.AddrPortFrom(src.Addr.Addr(), uint16(port))
	}
}

// setRport returns the Via header value with its rport parameter set to the given port.
func setRport(value string, port uint16) string {
	for from := 0; ; {
		i := strings.IndexByte(value[from:], ';')
		if i < 0 {
			return value
		}
		from += i + 1
		p, _, _ := strings.Cut(value[from:], ";")
		key, _, _ := strings.Cut(p, "=")
		if strings.EqualFold(strings.TrimSpace(key), "rport") {
			return value[:from] + "rport=" + strconv.Itoa(int(port)) + value[from+len(p):]
		}
	}
}
