package siprec

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/xml"
	"fmt"
	"net/url"
	"strings"
	"time"
)

// The types of the two parts of our INVITE (RFC 7866 section 9.1).
const typeSDP, typeMetadata = "application/sdp", "application/rs-metadata+xml"

// Call describes the recorded call.
type Call struct {
	ID       [16]byte
	From, To string    // the numbers of the caller and the callee
	Answered time.Time // by this node's clock
}

// metadata returns the complete metadata of the call (RFC 7865 section 9). The parties' addresses are at the given host.
func (c *Call) metadata(host string) []byte {
	session, since := base64.StdEncoding.EncodeToString(c.ID[:]), c.Answered.UTC().Format(time.RFC3339)
	parties, streams := [2]string{c.derive("caller"), c.derive("callee")}, [2]string{c.derive("stream 1"), c.derive("stream 2")}
	b := fmt.Appendf(nil, `<?xml version="1.0" encoding="UTF-8"?>`+"\r\n"+`<recording xmlns="urn:ietf:params:xml:ns:recording:1">`+
		`<datamode>complete</datamode><session session_id="%s"><start-time>%s</start-time></session>`, session, since)
	for i, number := range [2]string{c.From, c.To} {
		var address strings.Builder
		_ = xml.EscapeText(&address, []byte("sip:"+url.PathEscape(number)+"@"+host)) // a Builder cannot fail
		b = fmt.Appendf(b, `<participant participant_id="%s"><nameID aor="%s"/></participant>`, parties[i], &address)
	}
	for i, stream := range streams {
		b = fmt.Appendf(b, `<stream stream_id="%s" session_id="%s"><label>%d</label></stream>`, stream, session, i+1)
	}
	b = fmt.Appendf(b, `<sessionrecordingassoc session_id="%s"><associate-time>%s</associate-time></sessionrecordingassoc>`, session, since)
	for _, party := range parties {
		b = fmt.Appendf(b, `<participantsessionassoc participant_id="%s" session_id="%s"><associate-time>%s</associate-time>`+
			`</participantsessionassoc>`, party, session, since)
	}
	for i, party := range parties {
		b = fmt.Appendf(b, `<participantstreamassoc participant_id="%s"><send>%s</send><recv>%s</recv></participantstreamassoc>`,
			party, streams[i], streams[1-i])
	}
	return append(b, "</recording>"...)
}

// derive returns an identifier of 16 bytes in base64, which is the same on every node.
func (c *Call) derive(name string) string {
	sum := sha256.Sum256(append(c.ID[:], name...))
	return base64.StdEncoding.EncodeToString(sum[:16])
}

// multipartBody combines the SDP and the metadata. No line of either can begin with the boundary.
func multipartBody(description, metadata []byte) (contentType string, body []byte) {
	const boundary = "recording"
	return "multipart/mixed;boundary=" + boundary, fmt.Appendf(nil,
		"--%[1]s\r\nContent-Type: %s\r\n\r\n%s\r\n--%[1]s\r\nContent-Type: %[4]s\r\nContent-Disposition: recording-session\r\n\r\n%s\r\n--%[1]s--\r\n",
		boundary, typeSDP, description, typeMetadata, metadata)
}

// sdpPart returns the SDP in a body of the recorder, which may have further parts.
func sdpPart(body []byte) []byte {
	if at := bytes.Index(body, []byte("\nv=0")); at >= 0 && !bytes.HasPrefix(body, []byte("v=0")) {
		body, _, _ = bytes.Cut(body[at+1:], []byte("\r\n--"))
	}
	return body
}
