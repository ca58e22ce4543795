package sdp

import (
	"bytes"
	"net/netip"
)

// ReplaceHosts replaces the host names in c= and a=rtcp lines (RFC 8866 section 5.7, RFC 3605) with the addresses that
// resolve returns. It works line by line, so the SDP may be part of a multipart body. A body without host names is
// returned unchanged, without an allocation.
func ReplaceHosts(body []byte, resolve func(name string) netip.Addr) []byte {
	var out []byte
	read, copied := 0, 0
	for line := range bytes.Lines(body) {
		read += len(line)
		if !bytes.HasPrefix(line, []byte("c=")) && !bytes.HasPrefix(line, []byte("a=rtcp:")) {
			continue
		}
		before, address, _ := bytes.Cut(line, []byte("IN "))
		_, host, _ := bytes.Cut(address, []byte{' '})
		host = bytes.TrimSpace(host)
		if bytes.IndexByte(host, ':') >= 0 || !isHostName(string(host)) {
			continue
		}
		ip := resolve(string(host))
		out = append(out, body[copied:read-len(line)+len(before)]...)
		out = append(out, "IN "+family(ip)+" "+ip.String()+"\r\n"...)
		copied = read
	}
	if out == nil {
		return body
	}
	return append(out, body[copied:]...)
}
