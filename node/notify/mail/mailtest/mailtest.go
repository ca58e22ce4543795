// Package mailtest provides an SMTP server that records the messages it receives, for testing code that sends email. It
// uses go-smtp, which shares no code with our sender.
//
// The server never delivers messages, and the tandem program does not import this package.
//
//	server := mailtest.Serve(listener, mailtest.Config{})
//	defer server.Close()
//	got := <-server.Inbox
package mailtest

import (
	"crypto/tls"
	"encoding/base64"
	"errors"
	"io"
	"log"
	"mime"
	"mime/multipart"
	"mime/quotedprintable"
	"net"
	"net/mail"
	"net/textproto"
	"strings"

	"github.com/emersion/go-sasl"
	"github.com/emersion/go-smtp"
)

// inboxSize is the number of unread messages that the server holds before it rejects further messages.
const inboxSize = 1000

// Config sets the TLS configuration that the server offers and the credentials that it requires. The zero value accepts
// any message without TLS.
type Config struct {
	TLS            *tls.Config // for STARTTLS
	User, Password string
}

// The server always rejects these recipients.
const (
	Busy    = "busy@example.com"    // with a temporary error
	Closed  = "closed@example.com"  // with a permanent error
	Foreign = "foreign@example.net" // because the server does not relay for the client
)

// Unowned is a sender that the server rejects. Like Postfix, it says so only in its reply to each recipient.
const Unowned = "unowned@example.com"

// Mail is a received message, decoded.
type Mail struct {
	To          []string // envelope recipients
	Header      mail.Header
	Subject     string
	Text        string
	Attachments map[string][]byte // by file name
}

// Server is a test SMTP server. Received messages appear on Inbox.
type Server struct {
	Inbox chan Mail

	smtp     *smtp.Server
	listener net.Listener
	done     chan struct{}
}

// Serve starts a server on l. The server takes ownership of the listener.
func Serve(l net.Listener, cfg Config) *Server {
	s := &Server{Inbox: make(chan Mail, inboxSize), listener: l, done: make(chan struct{})}
	s.smtp = smtp.NewServer(smtp.BackendFunc(func(*smtp.Conn) (smtp.Session, error) {
		return &session{cfg: cfg, inbox: s.Inbox}, nil
	}))
	s.smtp.TLSConfig, s.smtp.ErrorLog = cfg.TLS, log.New(io.Discard, "", 0)
	go func() {
		defer close(s.done)
		_ = s.smtp.Serve(l) // returns when the listener is closed
	}()
	return s
}

// Close stops the server and closes its connections.
func (s *Server) Close() {
	s.listener.Close()
	<-s.done
	s.smtp.Close()
}

// session implements smtp.AuthSession.
type session struct {
	cfg   Config
	inbox chan<- Mail
	user  string
	from  string
	to    []string
}

func (s *session) AuthMechanisms() []string { return []string{sasl.Plain} }
func (s *session) Reset()                   { s.to = nil }
func (s *session) Logout() error            { return nil }

func (s *session) Auth(string) (sasl.Server, error) {
	return sasl.NewPlainServer(func(_, user, password string) error {
		if password != s.cfg.Password {
			return smtp.ErrAuthFailed
		}
		s.user = user
		return nil
	}), nil
}

func (s *session) Mail(from string, _ *smtp.MailOptions) error {
	if s.from = from; s.user != s.cfg.User {
		return smtp.ErrAuthRequired
	}
	return nil
}

func (s *session) Rcpt(to string, _ *smtp.RcptOptions) error {
	if s.from == Unowned {
		return &smtp.SMTPError{Code: 553, EnhancedCode: smtp.EnhancedCode{5, 7, 1}, Message: "<" + s.from + ">: Sender address rejected: not owned by user"}
	}
	switch to {
	case Busy:
		return &smtp.SMTPError{Code: 450, Message: "mailbox busy"}
	case Closed:
		return &smtp.SMTPError{Code: 550, EnhancedCode: smtp.EnhancedCode{5, 1, 1}, Message: "User unknown in relay recipient table"}
	case Foreign:
		return &smtp.SMTPError{Code: 554, EnhancedCode: smtp.EnhancedCode{5, 7, 1}, Message: "Relay access denied"}
	}
	s.to = append(s.to, to)
	return nil
}

func (s *session) Data(r io.Reader) error {
	msg, err := mail.ReadMessage(r)
	if err != nil {
		return err
	}
	m := Mail{To: s.to, Header: msg.Header, Attachments: map[string][]byte{}}
	if m.Subject, err = new(mime.WordDecoder).DecodeHeader(msg.Header.Get("Subject")); err != nil {
		return err
	}
	if err := m.read(textproto.MIMEHeader(msg.Header), "", msg.Body); err != nil {
		return err
	}
	select {
	case s.inbox <- m:
		return nil
	default:
		return errors.New("the inbox is full")
	}
}

// read decodes a message body or MIME part into m.Text or, if file is set, into an attachment.
func (m *Mail) read(h textproto.MIMEHeader, file string, body io.Reader) error {
	if _, params, _ := mime.ParseMediaType(h.Get("Content-Type")); params["boundary"] != "" {
		for parts := multipart.NewReader(body, params["boundary"]); ; {
			part, err := parts.NextPart()
			if err == io.EOF {
				return nil
			} else if err != nil {
				return err
			}
			if err := m.read(part.Header, part.FileName(), part); err != nil {
				return err
			}
		}
	}
	switch h.Get("Content-Transfer-Encoding") {
	case "base64":
		body = base64.NewDecoder(base64.StdEncoding, body)
	case "quoted-printable":
		body = quotedprintable.NewReader(body)
	}
	data, err := io.ReadAll(body)
	if file == "" {
		m.Text += strings.ReplaceAll(string(data), "\r\n", "\n")
	} else {
		m.Attachments[file] = data
	}
	return err
}
