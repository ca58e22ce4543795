package sip

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"strings"
	"syscall"
	"testing"
)

func TestExplain(t *testing.T) {
	for want, err := range map[string]error{
		"no response arrived":                       ErrTimeout,
		"could not connect: connection refused":     &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED},
		"could not connect: timed out":              &net.OpError{Op: "dial", Err: context.DeadlineExceeded},
		"network is unreachable":                    fmt.Errorf("udp: %w", syscall.ENETUNREACH),
		"the TLS certificate is not accepted: a??b": &tls.CertificateVerificationError{Err: errors.New("a\r\nb")},
		strings.Repeat("x", 160):                    errors.New(strings.Repeat("x", 999)),
	} {
		if got := Explain(err); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
