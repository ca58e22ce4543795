// Package mail submits messages to an SMTP server, over TLS and with attachments.
//
// It makes one attempt and never queues: the caller knows how to repeat a message
// after a crash, and this package does not.
//
//	server := mail.Server{URL: "smtp://mail.example.com", From: "noc@example.com"}
//	err := server.Send(ctx, mail.Message{ID: "statement-7", To: to, Subject: subject, Text: text})
package mail

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strings"
	"time"

	gomail "github.com/wneessen/go-mail"
)

// timeout bounds one submission, from the connection to the server's last answer.
const timeout = time.Minute

// maxReplies bounds the bytes that a server may send in one submission, TLS included.
const maxReplies = 1 << 20

// Server is an SMTP server and our account there.
type Server struct {
	// URL is smtp://HOST (port 587, STARTTLS is required), smtps://HOST (port 465, TLS from
	// the start) or smtp+plain://HOST (port 25, no TLS). Each may name another port.
	URL      string
	User     string // empty: no authentication
	Password string
	From     string         // such as "Tandem <noc@example.com>"
	CA       *x509.CertPool // nil: the system's
	// Dial connects; nil: the kernel's network.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
}

// Message is one mail.
type Message struct {
	// ID is the left part of the Message-ID, by which receivers drop duplicates. Empty: a random one.
	ID          string
	To          []string
	Subject     string
	Text        string
	Attachments []Attachment
}

// Attachment is a file in a mail.
type Attachment struct {
	Name string
	Type string // such as application/pdf
	Data []byte
}

// Send returns nil once the server has accepted the message for all its recipients.
func (s Server) Send(ctx context.Context, m Message) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	msg, err := m.compose(s.From)
	if err != nil {
		return err
	}
	client, err := s.client(ctx)
	if err != nil {
		return err
	}
	// A failure after the message was accepted, such as at QUIT, must not have it sent again.
	if err := client.DialAndSendWithContext(ctx, msg); err != nil && !msg.IsDelivered() {
		return fmt.Errorf("%s: %w", s.URL, cmp.Or(ctx.Err(), err))
	}
	return nil
}

// Permanent reports whether the server has refused a message or one of its addresses for good
// (5xx), so that another attempt is of no use.
func Permanent(err error) bool {
	refusal, ok := errors.AsType[*gomail.SendError](err)
	return ok && refusal.ErrorCode() >= 500
}

// client returns a client whose connection is closed when ctx ends. The library itself
// heeds a context only while it dials.
func (s Server) client(ctx context.Context) (*gomail.Client, error) {
	u, err := url.Parse(s.URL)
	if err != nil {
		return nil, err
	}
	port, known := map[string]string{"smtp": "587", "smtps": "465", "smtp+plain": "25"}[u.Scheme]
	if !known {
		return nil, fmt.Errorf("%q: want smtp://, smtps:// or smtp+plain://", s.URL)
	}
	if s.Dial == nil {
		s.Dial = new(net.Dialer).DialContext
	}
	secure := &tls.Config{ServerName: u.Hostname(), RootCAs: s.CA, MinVersion: tls.VersionTLS12}
	dial := func(context.Context, string, string) (net.Conn, error) {
		conn, err := s.Dial(ctx, "tcp", net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), port)))
		if err != nil {
			return nil, err
		}
		context.AfterFunc(ctx, func() { conn.Close() })
		limited := &limitedConn{conn, maxReplies}
		if u.Scheme == "smtps" {
			return tls.Client(limited, secure), nil
		}
		return limited, nil
	}
	options := []gomail.Option{gomail.WithDialContextFunc(dial), gomail.WithTLSConfig(secure), gomail.WithTimeout(timeout)}
	if u.Scheme != "smtp" {
		options = append(options, gomail.WithTLSPolicy(gomail.NoTLS)) // the policy is about STARTTLS alone
	}
	if s.User != "" {
		if u.Scheme == "smtp+plain" {
			return nil, errors.New("a password is not sent without TLS: use smtp:// or smtps://")
		}
		options = append(options, gomail.WithUsername(s.User), gomail.WithPassword(s.Password),
			gomail.WithOpportunisticSMTPAuth(gomail.SMTPAuthPlain, gomail.SMTPAuthLogin, gomail.SMTPAuthSCRAMSHA256, gomail.SMTPAuthCramMD5))
	}
	return gomail.NewClient(u.Hostname(), options...)
}

// limitedConn stops reading at a limit. The library keeps a reply of any length in memory.
type limitedConn struct {
	net.Conn
	left int
}

func (c *limitedConn) Read(p []byte) (int, error) {
	if c.left == 0 {
		return 0, fmt.Errorf("the server's replies exceed %d MB", maxReplies>>20)
	}
	n, err := c.Conn.Read(p[:min(len(p), c.left)])
	c.left -= n
	return n, err
}

func (m *Message) compose(from string) (*gomail.Msg, error) {
	msg := gomail.NewMsg(gomail.WithNoDefaultUserAgent())
	if err := errors.Join(msg.From(from), msg.To(m.To...)); err != nil {
		return nil, err
	}
	if m.ID != "" {
		sender := msg.GetFrom()[0].Address
		msg.SetMessageIDWithValue(url.QueryEscape(m.ID) + sender[strings.LastIndexByte(sender, '@'):])
	}
	msg.SetGenHeader("Auto-Submitted", "auto-generated") // RFC 3834 section 5: no out-of-office replies
	msg.Subject(m.Subject)
	msg.SetBodyString(gomail.TypeTextPlain, m.Text)
	for _, a := range m.Attachments {
		msg.AttachReadSeeker(a.Name, bytes.NewReader(a.Data), gomail.WithFileContentType(gomail.ContentType(a.Type)))
	}
	return msg, nil
}
