package sip

import (
	"bytes"
	"strconv"
	"strings"
)

// We split messages into headers ourselves and use only sipgo's URI parser. Its message parser knows only some of the
// compact header names, accepts messages that must be rejected (RFC 4475), and rewrites headers that must be echoed
// unchanged.

// Limits of a received message. maxMessage is the size of the largest UDP datagram. The other limits restrict the
// memory and time that one packet can consume, so that no packet uses more than 256 kB.
const (
	maxMessage = 64 << 10 // maximum bytes in a message
	maxHeaders = 256      // maximum number of header lines
	maxLine    = 8 << 10  // maximum bytes in a header line, including its continuation lines
	maxURI     = 2 << 10  // maximum bytes in the Request-URI
	maxName    = 512      // maximum bytes in a Call-ID, tag or branch, which each transaction stores
	maxList    = 64       // entries of Via, Contact, Require, Route or Record-Route; above any legal hop count
	maxBody    = 32 << 10 // maximum bytes in a body
)

// parseError says why a message is invalid, and with which status to reject a request. Status 0 means no response.
type parseError struct {
	status int
	reason Malformed
}

func (e *parseError) Error() string { return "sip: malformed message: " + e.reason.String() }

// message is the result of parsing: exactly one of req and res is set when the
// start line could be read.
type message struct {
	req *Request
	res *Response
}

// parse parses one message. On an error it also returns the parts that it could read, so that a request can be rejected
// with a response. The result does not refer to raw.
func parse(raw []byte) (m message, err *parseError) {
	p := parser{}
	head, body := p.split(raw)
	p.text = string(head)
	m = p.startLine(p.line())
	var usual [24]Header
	headers := p.headers(usual[:0])
	if m.req == nil && m.res == nil {
		return m, p.err
	}
	f := &fields{maxForwards: defaultMaxForwards, length: -1}
	p.fields(f, headers)
	body = p.body(f, body)
	if m.res != nil {
		p.response(m.res, f, body)
	} else {
		p.request(m.req, f, body)
	}
	if tooManyParts(f.rest.Get("Content-Type"), body) {
		p.refuse(413, MalformedParts)
	}
	return m, p.err
}

// parser holds the text that is still to be parsed and the first error.
type parser struct {
	text string
	err  *parseError
}

func (p *parser) fail(reason Malformed) { p.refuse(400, reason) }

func (p *parser) refuse(status int, reason Malformed) {
	if p.err == nil {
		p.err = &parseError{status, reason}
	}
}

// split splits a message at the empty line. Lines that end in a bare LF are an error, because other SIP elements would
// split them differently. They are still parsed, so that we can respond.
func (p *parser) split(raw []byte) (head, body []byte) {
	if len(raw) > maxMessage {
		p.refuse(513, MalformedSize)
		raw = raw[:maxMessage]
	}
	end := bytes.Index(raw, []byte("\r\n\r\n"))
	before := raw
	if end >= 0 {
		before = raw[:end]
	}
	if bare := bytes.Index(before, []byte("\n\n")); bare >= 0 {
		p.fail(MalformedLine)
		return raw[:bare+1], raw[bare+2:]
	}
	if end < 0 {
		p.fail(MalformedLine)
		return raw, nil
	}
	return raw[:end+2], raw[end+4:]
}

// line removes and returns the next line of the text.
func (p *parser) line() string {
	line, rest, _ := strings.Cut(p.text, "\n")
	p.text = rest
	if !strings.HasSuffix(line, "\r") {
		p.fail(MalformedLine)
	}
	return strings.TrimSuffix(line, "\r")
}

func (p *parser) startLine(line string) message {
	first, rest, _ := strings.Cut(line, " ")
	if !clean(line) {
		p.fail(MalformedLine)
	}
	if strings.HasPrefix(first, "SIP/") {
		code, phrase, _ := strings.Cut(rest, " ")
		status, err := strconv.Atoi(code)
		if first != "SIP/2.0" || err != nil || len(code) != 3 || status < 100 || status > 699 {
			p.fail(MalformedStart)
			return message{}
		}
		return message{res: &Response{Status: status, Reason: phrase}}
	}
	trimmed := strings.TrimRight(rest, " \t")
	blank := strings.LastIndexByte(trimmed, ' ')
	if !isToken(first) || blank < 0 || !strings.HasPrefix(trimmed[blank+1:], "SIP/") {
		p.fail(MalformedStart)
		return message{}
	}
	uri, version := trimmed[:blank], trimmed[blank+1:]
	switch {
	case len(uri) > maxURI:
		p.refuse(414, MalformedURI)
		uri = uri[:maxURI]
	case !isBareURI(uri) || trimmed != rest:
		p.fail(MalformedStart)
	case version != "SIP/2.0":
		p.refuse(505, MalformedVersion)
	}
	return message{req: &Request{Method: Method(first), URI: uri}}
}

// headers appends the header lines to an empty list.
func (p *parser) headers(headers Headers) Headers {
	for p.text != "" {
		line := p.unfold(p.line())
		if line == "" {
			continue
		}
		name, value, ok := strings.Cut(line, ":")
		name = strings.TrimRight(name, " \t")
		switch {
		case len(line) > maxLine:
			p.refuse(513, MalformedLong)
			continue
		case !ok || !isToken(name) || !cleanQuoted(value):
			p.fail(MalformedLine)
			continue
		case len(headers) == maxHeaders:
			p.refuse(513, MalformedHeaders)
			return headers
		}
		headers = append(headers, Header{canonical(name), strings.TrimSpace(value)})
	}
	return headers
}

// unfold appends the continuation lines of a folded header, separated by one space each (RFC 3261 section 7.3.1). It
// joins all the lines in one step.
func (p *parser) unfold(line string) string {
	if p.text == "" || p.text[0] != ' ' && p.text[0] != '\t' {
		return line
	}
	var b strings.Builder
	b.WriteString(line)
	for p.text != "" && (p.text[0] == ' ' || p.text[0] == '\t') {
		more := strings.TrimSpace(p.line())
		if b.Len() > maxLine || more == "" {
			continue
		}
		b.WriteByte(' ')
		b.WriteString(more)
	}
	return b.String()
}

// fields holds the headers that every message needs.
type fields struct {
	vias        []string
	via         via
	from, to    string
	fromTag     string
	toTag       string
	callID      string
	cseq        uint32
	cseqMethod  Method
	badCSeq     string // the CSeq value, if its number cannot be parsed
	maxForwards int
	length      int // -1: no Content-Length
	rest        Headers
	seen        [singles]bool
}

// Headers that may occur only once. With a duplicate, two SIP elements could interpret the message differently.
const (
	singleFrom = iota
	singleTo
	singleCallID
	singleCSeq
	singleMaxForwards
	singleLength
	singles
)

func (p *parser) single(f *fields, which int) {
	if f.seen[which] {
		p.fail(MalformedDuplicate)
	}
	f.seen[which] = true
}

// fields extracts the mandatory headers into f, and overwrites the list. It copies the other headers in their order.
func (p *parser) fields(f *fields, headers Headers) {
	rest := headers[:0]
	for _, h := range headers {
		switch h.Name {
		case "Via":
			f.vias = appendList(f.vias, h.Value, maxList+1)
		case "From":
			p.single(f, singleFrom)
			f.from = h.Value
		case "To":
			p.single(f, singleTo)
			f.to = h.Value
		case "Call-ID":
			p.single(f, singleCallID)
			f.callID = h.Value
		case "CSeq":
			p.single(f, singleCSeq)
			p.cseq(f, h.Value)
		case "Max-Forwards":
			p.single(f, singleMaxForwards)
			n, err := strconv.ParseUint(h.Value, 10, 8)
			if err != nil {
				p.fail(MalformedHeader)
			}
			f.maxForwards = int(n)
		case "Content-Length":
			p.single(f, singleLength)
			n, err := strconv.ParseUint(h.Value, 10, 31)
			if err != nil {
				p.fail(MalformedLength)
			}
			f.length = int(n)
		default:
			rest = append(rest, h)
		}
	}
	f.rest = append(f.rest, rest...)
	p.ends(f)
}

// ends validates the Via, From, To and Call-ID headers of a message, and extracts the From and To tags.
func (p *parser) ends(f *fields) {
	if len(f.vias) == 0 || f.cseqMethod == "" {
		p.err = &parseError{0, MalformedMissing} // a response could not be routed or matched
		return
	}
	if f.from == "" || f.to == "" || f.callID == "" {
		p.fail(MalformedMissing)
	}
	if len(f.vias) > maxList {
		p.refuse(513, MalformedList)
		f.vias = f.vias[:maxList]
	}
	if hasBlank(f.callID) {
		p.fail(MalformedHeader)
	}
	var ok bool
	if f.via, ok = parseVia(f.vias[0]); !ok {
		p.fail(MalformedHeader)
	}
	for _, v := range f.vias[1:] {
		if _, ok := parseVia(v); !ok {
			p.fail(MalformedHeader)
		}
	}
	var okFrom, okTo bool
	f.fromTag, okFrom = tagOf(f.from)
	f.toTag, okTo = tagOf(f.to)
	if !okFrom || !okTo || !isTag(f.fromTag) || !isTag(f.toTag) {
		p.fail(MalformedHeader)
	}
	for _, name := range [...]string{f.callID, f.fromTag, f.toTag, f.via.branch, f.via.sentBy} {
		if len(name) > maxName {
			p.refuse(513, MalformedLong)
		}
	}
}

func (p *parser) cseq(f *fields, value string) {
	number, method := cutBlank(value)
	n, err := strconv.ParseUint(number, 10, 32)
	method = strings.TrimSpace(method)
	if !isToken(method) {
		p.fail(MalformedHeader)
		return
	}
	if err != nil || n >= 1<<31 { // RFC 3261 section 8.1.1.5
		p.fail(MalformedHeader)
		f.badCSeq = value
	}
	f.cseq, f.cseqMethod = uint32(n), Method(method)
}

// body truncates the body to Content-Length. Extra bytes in a datagram are dropped, and a body that is too short is
// rejected (RFC 3261 section 18.3).
func (p *parser) body(f *fields, body []byte) []byte {
	if f.length > len(body) {
		p.fail(MalformedLength)
		return nil
	}
	if f.length >= 0 {
		body = body[:f.length]
	}
	if len(body) == 0 {
		return nil
	}
	if len(body) > maxBody {
		p.refuse(413, MalformedBody)
		return nil
	}
	return bytes.Clone(body)
}

func (p *parser) request(r *Request, f *fields, body []byte) {
	r.From, r.FromTag, r.To, r.ToTag = f.from, f.fromTag, f.to, f.toTag
	r.CallID, r.CSeq, r.MaxForwards = f.callID, f.cseq, f.maxForwards
	r.Headers, r.Body = f.rest, body
	r.vias, r.Branch, r.sentBy, r.rport = f.vias, f.via.branch, f.via.sentBy, f.via.rport
	r.viaParams, r.badCSeq = f.via.params, f.badCSeq
	switch {
	case f.cseqMethod != "" && f.cseqMethod != r.Method:
		p.fail(MalformedCSeqMethod)
	case f.fromTag == "" && r.Method != ACK && strings.HasPrefix(r.Branch, magicCookie):
		p.fail(MalformedMissing) // RFC 3261 section 8.1.1.3 requires a From-tag, although RFC 2543 did not
	}
}

func (p *parser) response(r *Response, f *fields, body []byte) {
	r.From, r.FromTag, r.To, r.ToTag = f.from, f.fromTag, f.to, f.toTag
	r.CallID, r.CSeq, r.CSeqMethod = f.callID, f.cseq, f.cseqMethod
	r.Headers, r.Body = f.rest, body
	r.vias, r.Branch = f.vias, f.via.branch
	if len(f.vias) > 1 {
		p.fail(MalformedMisrouted) // RFC 3261 section 8.1.3.3: the response was meant for another element
	}
}
