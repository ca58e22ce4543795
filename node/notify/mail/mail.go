// Package mail submits email messages to an SMTP server. It supports TLS and attachments.
//
// It makes a single attempt and never queues a message. Retries are left to the caller, which knows how to resend a
// message after a crash.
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
	"slices"
	"strings"
	"time"

	gomail "github.com/wneessen/go-mail"
	"github.com/wneessen/go-mail/smtp"

	"tandem/node/host/outbound"
)

// timeout limits one submission, from connecting to the server's last reply.
const timeout = time.Minute

// maxReplies is the maximum number of bytes that a server may send during one submission, including TLS overhead.
const maxReplies = 1 << 20

// Server is an SMTP server and our account there.
type Server struct {
	// URL is smtp://HOST (port 587, STARTTLS required), smtps://HOST (port 465, implicit TLS) or smtp+plain://HOST
	// (port 25, no TLS). Any of these may specify a different port.
	URL      string
	User     string // empty disables authentication
	Password string
	From     string         // such as "Tandem <noc@example.com>"
	CA       *x509.CertPool // trusted root CAs; nil means the system's roots
	Receipts *Receipts      // may be nil
	// Dial opens the connection to the server. If it is nil, the host's network is used.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
}

// Message is an email to send.
type Message struct {
	// ID is the part of the Message-ID before the @, which recipients use to discard duplicates. If it is empty, a
	// random ID is used.
	ID          string
	To          []string
	Subject     string
	Text        string
	Attachments []Attachment
}

// Attachment is a file attached to a Message.
type Attachment struct {
	Name string
	Type string // media type, such as application/pdf
	Data []byte
}

// Send submits m to the server, for all recipients that the server accepts. It returns nil once all recipients have the
// message. Otherwise the error names the others, and s.Receipts keeps a later attempt from repeating the message for the rest.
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
	session, err := client.DialToSMTPClientWithContext(ctx)
	if err == nil {
		defer func() { _ = client.CloseWithSMTPClient(session) }() // an error at QUIT does not undo a delivery
		err = s.submit(session, msg, m.ID)
	}
	if _, answered := errors.AsType[*rejection](err); err != nil && !answered {
		err = cmp.Or(ctx.Err(), err)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", s.URL, err)
	}
	return nil
}

// submit runs one mail transaction. The library's own function sends nothing if any recipient is rejected.
func (s Server) submit(session *smtp.Client, msg *gomail.Msg, id string) error {
	from, errFrom := msg.GetSender(false)
	all, errTo := msg.GetRecipients()
	if err := cmp.Or(errFrom, errTo); err != nil {
		return err
	}
	if err := session.Mail(from); err != nil {
		return fmt.Errorf("sender %s: %w", from, err) // this concerns the channel, and not the message
	}
	key := receiptKey{s.URL, id}
	served, rejected := s.Receipts.of(key), &rejection{permanent: true, anonymous: s.User == ""}
	var accepted []string
	for _, to := range all {
		if slices.Contains(served, to) {
			continue
		}
		if err := session.Rcpt(to); err == nil {
			accepted = append(accepted, to)
		} else if !rejected.add("recipient "+to, err) {
			return err
		}
	}
	if len(accepted) > 0 {
		if err := transmit(session, msg); err != nil {
			if rejected = (&rejection{permanent: true}); !rejected.add("message", err) {
				return err
			}
			return rejected
		}
	}
	if len(rejected.replies) == 0 {
		s.Receipts.set(key, nil)
		return nil
	}
	if rejected.unrelayed == len(all) {
		return errors.New(rejected.Error()) // this concerns the channel
	}
	served = append(served, accepted...)
	s.Receipts.set(key, served)
	rejected.served = len(served)
	return rejected
}

func transmit(session *smtp.Client, msg *gomail.Msg) error {
	w, err := session.Data()
	if err != nil {
		return err
	}
	if _, err := msg.WriteTo(w); err != nil {
		return err
	}
	return w.Close()
}

// client returns an SMTP client whose connection is closed when ctx is done. The library itself honours a context only
// while dialling.
func (s Server) client(ctx context.Context) (*gomail.Client, error) {
	u, err := url.Parse(s.URL)
	if err != nil {
		return nil, err
	}
	port, known := map[string]string{"smtp": "587", "smtps": "465", "smtp+plain": "25"}[u.Scheme]
	if !known {
		return nil, fmt.Errorf("%q must start with smtp://, smtps:// or smtp+plain://", s.URL)
	}
	secure := &tls.Config{ServerName: u.Hostname(), RootCAs: s.CA, MinVersion: tls.VersionTLS12}
	dial := func(context.Context, string, string) (net.Conn, error) {
		conn, err := outbound.Config{Dial: s.Dial}.Connect(ctx, "tcp", net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), port)))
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
		options = append(options, gomail.WithTLSPolicy(gomail.NoTLS)) // this policy affects only STARTTLS
	}
	if s.User != "" {
		if u.Scheme == "smtp+plain" {
			return nil, errors.New("a password is never sent without TLS: use smtp:// or smtps://")
		}
		options = append(options, gomail.WithUsername(s.User), gomail.WithPassword(s.Password),
			gomail.WithOpportunisticSMTPAuth(gomail.SMTPAuthPlain, gomail.SMTPAuthLogin, gomail.SMTPAuthSCRAMSHA256, gomail.SMTPAuthCramMD5))
	}
	return gomail.NewClient(u.Hostname(), options...)
}

// limitedConn fails reads after a limit is reached. Without it, the library would buffer a reply of any length in
// memory.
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
