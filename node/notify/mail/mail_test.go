package mail_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tandem/node/notify/mail"
	"tandem/node/notify/mail/mailtest"
)

// serve starts a server for a scheme and returns an account that it accepts.
func serve(t *testing.T, scheme string) (mail.Server, *mailtest.Server) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	account := mail.Server{URL: scheme + "://example.com", From: "Tandem <noc@example.com>", CA: x509.NewCertPool()}
	account.Dial = func(context.Context, string, string) (net.Conn, error) { return net.Dial("tcp", l.Addr().String()) }
	var cfg mailtest.Config
	if scheme != "smtp+plain" {
		web := httptest.NewTLSServer(nil) // started only to obtain its certificate
		web.Close()
		account.CA.AddCert(web.Certificate())
		account.User, account.Password = "noc", "secret"
		cfg = mailtest.Config{TLS: web.TLS, User: "noc", Password: "secret"}
	}
	if scheme == "smtps" {
		l = tls.NewListener(l, cfg.TLS)
	}
	server := mailtest.Serve(l, cfg)
	t.Cleanup(server.Close)
	return account, server
}

func TestMailArrivesWhole(t *testing.T) {
	for _, scheme := range []string{"smtp", "smtps", "smtp+plain"} {
		account, server := serve(t, scheme)
		m := mail.Message{
			ID: "statement-7", To: []string{"a@example.org", "b@example.org"}, Subject: "账单\r\nBcc: thief@example.net", Text: "Grüße\n.\nend",
			Attachments: []mail.Attachment{{Name: "7.pdf", Type: "application/pdf", Data: bytes.Repeat([]byte{0, 255, '\n'}, 1000)}},
		}
		if err := account.Send(t.Context(), m); err != nil {
			t.Fatal(err)
		}
		got := <-server.Inbox
		if !slices.Equal(got.To, m.To) || !strings.HasPrefix(got.Subject, "账单") || got.Text != m.Text || got.Header.Get("Bcc") != "" ||
			got.Header.Get("Message-ID") != "<statement-7@example.com>" || !bytes.Equal(got.Attachments["7.pdf"], m.Attachments[0].Data) {
			t.Errorf("%s: got %v %q", scheme, got.Header, got.Text)
		}
	}
}

func TestNothingIsSentUnsafely(t *testing.T) {
	for _, c := range []struct {
		scheme, want string
		spoil        func(*mail.Server)
	}{
		{"smtp", "502", func(s *mail.Server) { s.User = "" }},
		{"smtp", "Sender address rejected", func(s *mail.Server) { s.From = mailtest.Unowned }},
		{"smtp", "535", func(s *mail.Server) { s.Password = "wrong" }},
		{"smtp", "certificate", func(s *mail.Server) { s.CA = x509.NewCertPool() }},
		{"smtps", "certificate", func(s *mail.Server) { s.URL = "smtps://example.net" }},
		{"smtp+plain", "STARTTLS", func(s *mail.Server) { s.URL = "smtp://example.com" }},
		{"smtp+plain", "without TLS", func(s *mail.Server) { s.User = "noc" }},
	} {
		account, server := serve(t, c.scheme)
		c.spoil(&account)
		err := account.Send(t.Context(), mail.Message{To: []string{"a@example.org"}})
		if err == nil || !strings.Contains(err.Error(), c.want) || len(server.Inbox) > 0 || mail.Permanent(err) || mail.Rejected(err) {
			t.Errorf("got %v and %d mails, want an error with %q", err, len(server.Inbox), c.want)
		}
	}
}

func TestEachRecipientGetsAMailOnce(t *testing.T) {
	for other, permanent := range map[string]bool{mailtest.Closed: true, mailtest.Foreign: true, mailtest.Busy: false} {
		account, server := serve(t, "smtp")
		account.Receipts = new(mail.Receipts)
		for range 2 {
			err := account.Send(t.Context(), mail.Message{ID: "7", To: []string{other, "noc@example.org"}})
			if !mail.Rejected(err) || mail.Permanent(err) != permanent || !strings.Contains(err.Error(), other) || len(server.Inbox) != 1 {
				t.Fatalf("%s: %d mails: %v", other, len(server.Inbox), err)
			}
		}
		if got := <-server.Inbox; !slices.Equal(got.To, []string{"noc@example.org"}) {
			t.Errorf("the mail went to %s", got.To)
		}
	}
}

func TestDeniedRelayIsAFaultOfTheChannel(t *testing.T) {
	account, _ := serve(t, "smtp+plain")
	if err := account.Send(t.Context(), mail.Message{To: []string{mailtest.Foreign}}); err == nil || mail.Rejected(err) {
		t.Errorf("got %v", err)
	}
}

func TestSilentServerDoesNotOutlastTheContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conn, _ := net.Pipe()
		account := mail.Server{URL: "smtp://example.com", From: "noc@example.com"}
		account.Dial = func(context.Context, string, string) (net.Conn, error) { return conn, nil }
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		start := time.Now()
		err := account.Send(ctx, mail.Message{To: []string{"a@example.org"}})
		if !errors.Is(err, context.DeadlineExceeded) || time.Since(start) != time.Second {
			t.Errorf("got %v after %v", err, time.Since(start))
		}
	})
}

func TestEndlessReplyIsCutOff(t *testing.T) {
	ours, theirs := net.Pipe()
	go func() {
		defer theirs.Close()
		_, _ = theirs.Write(bytes.Repeat([]byte("220-"+strings.Repeat("x", 1018)+"\r\n"), 2048)) // the client hangs up
	}()
	account := mail.Server{URL: "smtp://example.com", From: "noc@example.com"}
	account.Dial = func(context.Context, string, string) (net.Conn, error) { return ours, nil }
	if err := account.Send(t.Context(), mail.Message{To: []string{"a@example.org"}}); err == nil || !strings.Contains(err.Error(), "exceed 1 MB") {
		t.Errorf("got %.200v", err)
	}
}
