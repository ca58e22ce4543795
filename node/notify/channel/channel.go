// Package channel creates mail, webhook and SFTP senders from the channels in the replicated state. It also formats alarm
// notifications for people, chat systems and programs.
//
// It never decides what is sent or when. It decrypts a channel's password for each message and does not keep it.
//
//	server, err := opener.Mail(&c)
//	err = opener.Notify(ctx, &c, &notification)
package channel

import (
	"context"
	"fmt"
	"net"
	"strings"

	"tandem/fsm/alarms"
	"tandem/node/client"
	"tandem/node/host/vault"
	"tandem/node/notify/mail"
	"tandem/node/notify/upload"
	"tandem/node/notify/webhook"
)

// Opener turns the settings of a notification channel into a mail server or a webhook endpoint, decrypting the
// channel's password.
type Opener struct {
	Vault *vault.Vault
	// Console is the URL of this node's console, such as "https://10.0.0.11:8443". If it is empty, messages have no link.
	Console string
	// Receipts keeps a mail that is repeated for some recipients from reaching the others again. It may be nil.
	Receipts *mail.Receipts
	// Dial opens the connection to the server. If it is nil, the host's network is used.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
}

// Mail returns the SMTP server settings of an email notification channel, including the decrypted password.
func (o Opener) Mail(c *alarms.Channel) (mail.Server, error) {
	password, err := o.password(c)
	return mail.Server{URL: c.URL, User: c.User, Password: password, From: c.From, Receipts: o.Receipts, Dial: o.Dial}, err
}

// SFTP returns the server of an SFTP channel, including the decrypted password.
func (o Opener) SFTP(c *alarms.Channel) (upload.Server, error) {
	password, err := o.password(c)
	return upload.Server{URL: c.URL, User: c.User, Password: password, HostKey: c.HostKey, Dial: o.Dial}, err
}

// Test sends a notification through c. For an SFTP server, it checks instead that a file can be written.
func (o Opener) Test(ctx context.Context, c *alarms.Channel, n *client.Notification) error {
	if !c.IsSFTP() {
		return o.Notify(ctx, c, n)
	}
	server, err := o.SFTP(c)
	if err != nil {
		return err
	}
	return server.Test(ctx)
}

// Webhook returns the endpoint of a webhook channel.
func (o Opener) Webhook(c *alarms.Channel) (webhook.Endpoint, error) {
	secret, err := o.password(c)
	return webhook.Endpoint{URL: strings.ReplaceAll(c.URL, "{password}", secret), Secret: secret, Dial: o.Dial}, err
}

func (o Opener) password(c *alarms.Channel) (string, error) {
	owner, sealed := c.Sealed()
	if *sealed == "" {
		return "", nil
	}
	password, err := o.Vault.Open(owner, *sealed)
	if err != nil {
		return "", fmt.Errorf("password of channel %q: %w", c.ID, err)
	}
	return password, nil
}

// Notify makes one attempt to send an alarm notification through c.
func (o Opener) Notify(ctx context.Context, c *alarms.Channel, n *client.Notification) error {
	n = new(*n)
	if o.Console != "" {
		n.Link = o.Console + "/#/alarms"
		if n.Alarm.ID != 0 {
			n.Link += fmt.Sprint("?open=", n.Alarm.ID)
		}
	}
	body, contentType, err := render(c, n)
	if err != nil {
		return err
	}
	if c.IsMail() {
		server, err := o.Mail(c)
		if err != nil {
			return err
		}
		return server.Send(ctx, mail.Message{ID: n.ID, To: c.To, Subject: summary(n), Text: string(body)})
	}
	endpoint, err := o.Webhook(c)
	if err != nil {
		return err
	}
	endpoint.URL = chats[c.Format].address(endpoint.URL)
	return endpoint.Post(ctx, webhook.Message{ID: n.ID, Attempt: int(n.Attempt), ContentType: contentType, Body: body, Check: chats[c.Format].check})
}

// Reason returns a delivery error as one short line. The text is sanitized because the error may quote the reply of a
// hostile server.
func Reason(err error) string { return alarms.SymptomText(err.Error()) }
