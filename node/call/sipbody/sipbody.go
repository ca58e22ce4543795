// Package sipbody finds the SDP in the body of a SIP message and says which bodies call control accepts. It does not
// parse SDP. Call [Unpack] on a message before reading its body.
package sipbody

import (
	"bytes"
	"hash/fnv"
	"io"
	"mime"
	"mime/multipart"
	"slices"
	"strings"

	"tandem/sip"
)

// AcceptedTypes lists the content types that we accept for an SDP offer or answer.
const AcceptedTypes = SDP + ", multipart/mixed"

// Unpack replaces a multipart body (RFC 5621) with its SDP part. Other parts, such as ISUP or the caller's location,
// are not forwarded. The body is left unchanged, and is therefore unusable, if it has no SDP or if another part is
// marked handling=required.
func Unpack(headers *sip.Headers, body *[]byte) {
	if len(*body) == 0 {
		return
	}
	kind, params, err := mime.ParseMediaType(headers.Get("Content-Type"))
	if err != nil || !strings.HasPrefix(kind, "multipart/") {
		return
	}
	sdp := sdpPart(multipart.NewReader(bytes.NewReader(*body), params["boundary"]))
	if sdp == nil {
		return
	}
	*body = sdp
	*headers = slices.DeleteFunc(slices.Clone(*headers), func(h sip.Header) bool {
		name := strings.ToLower(h.Name)
		return strings.HasPrefix(name, "content-") || name == "mime-version"
	})
	headers.Add("Content-Type", SDP)
}

// sdpPart returns the first SDP of a multipart body, or nil.
func sdpPart(parts *multipart.Reader) (sdp []byte) {
	for {
		part, err := parts.NextPart()
		if err == io.EOF {
			return sdp
		}
		if err != nil {
			return nil
		}
		kind, _, _ := mime.ParseMediaType(part.Header.Get("Content-Type"))
		_, disposition, _ := mime.ParseMediaType(part.Header.Get("Content-Disposition"))
		switch {
		case kind == SDP && sdp == nil:
			if sdp, err = io.ReadAll(part); err != nil {
				return nil
			}
			if !bytes.HasSuffix(sdp, []byte{'\n'}) { // the boundary has consumed the final line break
				sdp = append(sdp, "\r\n"...)
			}
		case kind != SDP && strings.EqualFold(disposition["handling"], "required"):
			return nil
		}
	}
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
