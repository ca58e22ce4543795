package sip

import (
	"crypto/tls"
	"errors"
	"net"
	"syscall"
)

// Explain describes for an operator why a request got no response, as in "could not connect: connection refused". The
// text is one line of at most 160 printable ASCII characters, although a peer's certificate can supply parts of it.
func Explain(err error) string {
	const maxLength = 160
	text := err.Error()
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		text = errno.Error()
	} else if isTimeout(err) {
		text = "timed out"
	}
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" {
		text = "could not connect: " + text
	} else if invalid, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		text = "the TLS certificate is not accepted: " + invalid.Err.Error()
	} else if errors.Is(err, ErrTimeout) {
		text = "no response arrived"
	}
	line := []byte(text[:min(len(text), maxLength)])
	for i, c := range line {
		if c < ' ' || c > '~' {
			line[i] = '?'
		}
	}
	return string(line)
}
