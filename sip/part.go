package sip

import (
	"bytes"
	"fmt"
	"hash/fnv"
	"slices"
	"strings"
)

// Part is a body part other than the main body of a message, such as a location beside an SDP. The parser leaves the
// Parts of a message empty. A message that has Parts is sent with a multipart/mixed body (RFC 5621), unless its only
// content is one part. An H.323 peer receives only the main body.
type Part struct {
	Headers Headers
	Body    []byte
}

// DescribesBody reports whether a header belongs to the body of a message, as Content-Type does.
func DescribesBody(h Header) bool {
	const prefix = "content-"
	return len(h.Name) > len(prefix) && strings.EqualFold(h.Name[:len(prefix)], prefix) || strings.EqualFold(h.Name, "MIME-Version")
}

// pack returns the headers and the body of a message that has further body parts. The same input gives the same bytes.
func pack(headers Headers, body []byte, parts []Part) (Headers, []byte) {
	if len(body) > 0 {
		parts = append([]Part{{Headers{{"Content-Type", headers.Get("Content-Type")}}, body}}, parts...)
	}
	headers = slices.DeleteFunc(slices.Clone(headers), DescribesBody)
	if len(parts) == 1 {
		return append(headers, parts[0].Headers...), parts[0].Body
	}
	boundary := "part"
	for sum := fnv.New64a(); slices.ContainsFunc(parts, func(p Part) bool { return bytes.Contains(p.Body, []byte("--"+boundary)) }); {
		for _, p := range parts {
			sum.Write(p.Body)
		}
		boundary = fmt.Sprintf("%x", sum.Sum64())
	}
	var b []byte
	for _, p := range parts {
		b = append(b, "--"+boundary+"\r\n"...)
		for _, h := range p.Headers {
			b = appendHeader(b, h.Name, h.Value)
		}
		b = append(append(append(b, "\r\n"...), p.Body...), "\r\n"...)
	}
	headers.Add("MIME-Version", "1.0")
	headers.Add("Content-Type", "multipart/mixed;boundary="+boundary)
	return headers, append(b, "--"+boundary+"--\r\n"...)
}
