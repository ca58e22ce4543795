package reset

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"tandem/chaos/contain"
	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/alarms"
	"tandem/fsm/core"
	"tandem/node/client"
	"tandem/node/host/retry"
	"tandem/node/notify/channel"
	"tandem/node/notify/mail"
)

const (
	// maxWaiting limits the requests that wait while the mail server is slow, and also the mails that wait for another attempt.
	// Further requests are logged and dropped.
	maxWaiting = 256
	// patience is how long a mail is repeated. The user then still has time to open the link.
	patience = access.ResetLifetime * 2 / 3
	// firstRetry is the first pause between the retries of a mail.
	firstRetry = time.Second
)

// Config holds the dependencies of a [Mailer]. All fields are required.
type Config struct {
	View     func(func(*fsm.State))
	Propose  func(ctx context.Context, class cluster.Priority, key string, body core.Body) (fsm.Result, error)
	Channels channel.Opener
	Logger   *slog.Logger
}

// Mailer creates reset links and mails them, one at a time. A mail that fails temporarily is repeated in the
// background. It waits only in memory, because it holds a secret; after a node failure, the user must ask again.
type Mailer struct {
	cfg       Config
	waiting   chan request
	repeating sync.WaitGroup
	repeated  atomic.Int32 // the number of goroutines in repeating
}

type request struct {
	client.ResetRequest
	from string // IP address
}

// NewMailer returns a mailer. It sends nothing until [Mailer.Run] is called.
func NewMailer(cfg Config) *Mailer { return &Mailer{cfg: cfg, waiting: make(chan request, maxWaiting)} }

// Run handles requests until ctx ends.
func (m *Mailer) Run(ctx context.Context) error {
	defer m.repeating.Wait()
	for {
		select {
		case <-ctx.Done():
			return nil
		case r := <-m.waiting:
			for _, r.User = range m.usersMeant(r.User) {
				m.report(r, m.send(ctx, r))
			}
		}
	}
}

func (m *Mailer) report(r request, err error) {
	if err != nil {
		m.cfg.Logger.Warn("password reset link not sent", "user", r.User, "from", r.from, "err", channel.Reason(err))
	}
}

func (m *Mailer) enqueue(r request) {
	select {
	case m.waiting <- r:
	default:
		m.cfg.Logger.Warn("password reset request dropped because too many are waiting", "from", r.from)
	}
}

// send commits a password reset link and mails it. It returns no error if the user has just been deleted.
func (m *Mailer) send(ctx context.Context, r request) error {
	var user access.User
	var via *alarms.Channel
	var allowed, mails bool
	secret := client.NewCredential()
	b := &access.RequestReset{User: r.User, Hash: secret.Hash(), From: r.from}
	m.cfg.View(func(st *fsm.State) {
		user, _ = st.Access.User(r.User)
		b.Revision = st.Access.Revision(user.Subject())
		allowed = user.MayRequestReset(st.At(), r.from)
		via, mails = channelOf(st, &user), st.Performs(core.DutyMail)
	})
	switch {
	case user.ID == "":
		return nil
	case !mails:
		return errNoMail
	case via == nil:
		return ErrNoChannel
	case !allowed:
		return errors.New("this user cannot get a reset link; possible causes are a missing email address or password, a " +
			"disabled user, a forbidden IP address, or too many requested links")
	}
	result, err := m.cfg.Propose(ctx, cluster.PriorityStart, "", b)
	if err != nil {
		return err
	}
	if result.Code != core.OK {
		return errors.New(result.Detail)
	}
	subject, text := englishSubject, englishText
	if r.Language == "zh-CN" {
		subject, text = chineseSubject, chineseText
	}
	message := mail.Message{
		ID: "reset." + rand.Text(), To: []string{user.MailAddress()}, Subject: subject,
		Text: fmt.Sprintf(text, user.ID, r.from, access.ResetLifetime.Minutes(), linkTo(via, user.ID, secret.Secret)),
	}
	again := func() error { return m.submit(ctx, m.currentChannel(b), message) }
	if err = m.submit(ctx, via, message); err != nil && temporary(err) && m.repeated.Load() < maxWaiting {
		m.repeated.Add(1)
		m.repeating.Go(contain.Func(m.cfg.Logger, "password reset mail", func() {
			defer m.repeated.Add(-1)
			m.report(r, retry.Plan{First: firstRetry, Patience: patience}.Do(ctx, temporary, again))
		}))
		return fmt.Errorf("%w; the mail will be repeated", err)
	}
	return err
}

// linkTo returns the link to the screen that sets a password. The token is in the URL's fragment, which browsers do not send to
// servers or proxies.
func linkTo(via *alarms.Channel, user, token string) string {
	return strings.TrimSuffix(via.ResetURL, "/") + "/#/reset-password?" + url.Values{"user": {user}, "token": {token}}.Encode()
}

var (
	// ErrNoChannel means that no mail channel is set up to send links to a user.
	ErrNoChannel = errors.New(`the mail channel "default" does not exist or has no reset_url`)
	errNoMail    = errors.New("the cluster is a copy or has been replaced, and sends no mail")
	errWithdrawn = errors.New("the link is no longer valid, or its mail channel is gone")
)

func temporary(err error) bool { return err != errWithdrawn && !mail.Permanent(err) }

// currentChannel reads the channel of a link again, so that a corrected password takes effect. It returns nil if the link
// must no longer be sent.
func (m *Mailer) currentChannel(b *access.RequestReset) (via *alarms.Channel) {
	m.cfg.View(func(st *fsm.State) {
		if user, _ := st.Access.User(b.User); user.Reset.Hash == b.Hash && st.Performs(core.DutyMail) {
			via = channelOf(st, &user)
		}
	})
	return via
}

// submit makes one attempt to mail a link.
func (m *Mailer) submit(ctx context.Context, via *alarms.Channel, message mail.Message) error {
	if via == nil {
		return errWithdrawn
	}
	server, err := m.cfg.Channels.Mail(via)
	if err != nil {
		return err
	}
	return server.Send(ctx, message)
}

// defaultChannel is the ID of the mail channel for password reset links. It is used unless the user's reseller has its
// own channel.
const defaultChannel = "default"

// channelOf returns the mail channel for a user's password reset links, or nil. A portal user gets the channel whose ID
// equals the ID of the account's reseller, if there is one. All other users get defaultChannel.
//
// Whoever runs the mail server can read the links and take over logins. Channels are therefore selected only by ID,
// which an administrator controls.
func channelOf(st *fsm.State, u *access.User) *alarms.Channel {
	ids := []string{defaultChannel}
	if own, _ := st.Ledger.Account(u.Account); u.Role == access.RolePortal {
		ids = []string{own.Reseller, defaultChannel}
	}
	for _, id := range ids {
		if c, _ := st.Alarms.Channel(id); c.ResetURL != "" {
			return &c
		}
	}
	return nil
}

const (
	englishSubject = "Reset your password"
	englishText    = `A password reset for the user %s was requested from the IP address %s.

To choose a new password, open this link within %.0f minutes. It works only once.

%s

If you did not request this, ignore this message. Your password stays the same.
`
	chineseSubject = "重置密码"
	chineseText    = `用户 %s 的密码重置请求来自 IP 地址 %s。

请在 %.0f 分钟内打开以下链接设置新密码。该链接只能使用一次。

%s

如果这不是您本人的操作，请忽略此邮件，您的密码不会改变。
`
)
