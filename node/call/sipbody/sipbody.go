// Package sipbody finds the SDP and the other parts in the body of a SIP message, and says which bodies call control
// accepts. It does not parse SDP. Use [Split] on a body for which [IsSDP] is false.
package sipbody

import (
	"bytes"
	"cmp"
	"hash/fnv"
	"io"
	"mime"
	"mime/multipart"
	"slices"
	"strings"
	"unicode"

	"tandem/sip"
)

// AcceptedTypes lists the content types that we accept for an SDP offer or answer.
const AcceptedTypes = SDP + ", multipart/mixed"

// maxPartHeader is the maximum length in bytes of a header of a body part. Longer headers are left out.
const maxPartHeader = 512

// Split returns the first SDP of a body, and its other parts (RFC 5621). A body that is not multipart counts as one
// part. If the body is malformed or compressed, complete is false and Split returns what it could read.
func Split(headers sip.Headers, body []byte) (sdp []byte, parts []sip.Part, complete bool) {
	if Encoded(headers) {
		return nil, nil, false
	}
	var s splitter
	complete = s.add(headers.Get, body)
	return s.sdp, s.parts, complete
}

type splitter struct {
	sdp   []byte
	parts []sip.Part
}

// add takes one part, given by its headers and its body. The parser of package sip has limited the nesting.
func (s *splitter) add(header func(name string) string, body []byte) (complete bool) {
	switch kind, params, _ := mime.ParseMediaType(header("Content-Type")); {
	case strings.HasPrefix(kind, "multipart/"):
		for parts := multipart.NewReader(bytes.NewReader(body), params["boundary"]); ; {
			part, err := parts.NextRawPart()
			if err != nil {
				return err == io.EOF // a wrapped EOF means that the body ends too early
			}
			if body, err := io.ReadAll(part); err != nil || !s.add(part.Header.Get, body) {
				return false
			}
		}
	case kind != SDP:
		p := sip.Part{Body: body}
		for _, name := range [...]string{"Content-Type", "Content-ID", "Content-Disposition", "Content-Transfer-Encoding", "Content-Language"} {
			if value := header(name); value != "" && len(value) <= maxPartHeader && !strings.ContainsFunc(value, unicode.IsControl) {
				p.Headers.Add(name, value)
			}
		}
		s.parts = append(s.parts, p)
	case s.sdp == nil:
		if s.sdp = body; !bytes.HasSuffix(body, []byte{'\n'}) { // the boundary has consumed the final line break
			s.sdp = append(body, "\r\n"...)
		}
	}
	return true
}

// TypeOf returns the media type of a part in lower case, without its parameters.
func TypeOf(p sip.Part) string {
	kind, _, _ := strings.Cut(p.Headers.Get("Content-Type"), ";")
	return strings.ToLower(strings.TrimSpace(kind))
}

// Required reports whether a part is marked handling=required (RFC 3261 section 20.11).
func Required(p sip.Part) bool {
	_, params, _ := mime.ParseMediaType(p.Headers.Get("Content-Disposition"))
	return strings.EqualFold(params["handling"], "required")
}

// Optional returns a part with handling=optional, so that a receiver that does not know its type ignores it.
func Optional(p sip.Part) sip.Part {
	disposition, _, _ := strings.Cut(p.Headers.Get("Content-Disposition"), ";")
	p.Headers = slices.DeleteFunc(slices.Clone(p.Headers), func(h sip.Header) bool { return h.Name == "Content-Disposition" })
	p.Headers.Add("Content-Disposition", cmp.Or(disposition, "by-reference")+";handling=optional")
	return p
}

// Encoded reports whether the body has a Content-Encoding other than identity (RFC 3261 section 20.12).
func Encoded(headers sip.Headers) bool {
	coding := strings.TrimSpace(headers.Get("Content-Encoding"))
	return coding != "" && !strings.EqualFold(coding, "identity")
}

// Readable returns the headers of a 415 response, which list the bodies that we accept (RFC 3261 section 21.4.13).
func Readable() []sip.Header {
	return []sip.Header{{Name: "Accept", Value: AcceptedTypes}, {Name: "Accept-Encoding", Value: "identity"}}
}

// SDP is the content type of SDP, the only type of session description that we support.
const SDP = "application/sdp"

// Sum returns a hash of an SDP. The result is the same on every node.
func Sum(body []byte) uint64 {
	h := fnv.New64a()
	h.Write(body)
	return max(h.Sum64(), 1)
}

// IsSDP reports whether a message carries a session description.
func IsSDP(headers sip.Headers, body []byte) bool {
	kind, _, _ := strings.Cut(headers.Get("Content-Type"), ";")
	return len(body) > 0 && !Encoded(headers) && strings.EqualFold(strings.TrimSpace(kind), SDP)
}
