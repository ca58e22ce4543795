package reset

import (
	"context"
	"crypto/rand"
	"fmt"
	"time"

	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/alarms"
	"tandem/fsm/core"
	"tandem/node/notify/mail"
)

const (
	// InvitationLifetime is how long the link in an invitation works.
	InvitationLifetime = 7 * 24 * time.Hour
	// InvitationPrefix begins the token of an invitation. The token of a reset link never begins with it.
	InvitationPrefix = "invite_"
)

// Invite mails a user a link with the given token. It makes one attempt, and returns nil only if the mail server has accepted the
// mail. The error is [ErrNoChannel] if no channel sends links to this user.
func (m *Mailer) Invite(ctx context.Context, u *access.User, language, token string) error {
	var via *alarms.Channel
	var mails bool
	m.cfg.View(func(st *fsm.State) { via, mails = channelOf(st, u), st.Performs(core.DutyMail) })
	switch {
	case !mails:
		return errNoMail
	case via == nil:
		return ErrNoChannel
	}
	subject, text := englishInvitationSubject, englishInvitation
	if language == "zh-CN" {
		subject, text = chineseInvitationSubject, chineseInvitation
	}
	return m.submit(ctx, via, mail.Message{
		ID: "invitation." + rand.Text(), To: []string{u.MailAddress()}, Subject: subject,
		Text: fmt.Sprintf(text, via.ResetURL, u.ID, InvitationLifetime.Hours()/24, linkTo(via, u.ID, token)),
	})
}

const (
	englishInvitationSubject = "Your new login"
	englishInvitation        = `You have been given a login at %s with the user name %s.

To choose your password, open this link within %.0f days. It works only once.

%s

If you did not expect this invitation, ignore this message.
`
	chineseInvitationSubject = "您的新登录账号"
	chineseInvitation        = `已为您在 %s 创建登录账号，用户名为 %s。

请在 %.0f 天内打开以下链接设置密码。该链接只能使用一次。

%s

如果您没有预期收到此邀请，请忽略此邮件。
`
)
