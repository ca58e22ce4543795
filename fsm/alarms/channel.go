package alarms

import (
	"errors"
	"slices"
	"strings"
	"time"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/schema"
	"tandem/fsm/table"
)

// Channel is a destination for messages to people or programs: a mail server, a webhook or a chat.
type Channel struct {
	ID       string
	URL      string
	User     string
	Password string // encrypted by the node that received it
	From     string
	To       []string

	Alarms     core.Severity // the lowest severity that the channel receives; 0: none
	SendClosed bool
	Delay      time.Duration
	Format     string
	Template   string
}

const maxChannels = 64

// ChannelRef is the type of a setting that names a channel.
var ChannelRef = schema.Ref("channel")

var (
	channelURL    = schema.Text(1024).Checked(validChannelURL)
	channelFormat = schema.OneOf("json", "text", "slack", "discord", "telegram", "dingtalk", "wecom", "feishu")
	channelBody   = schema.Text(core.MaxDetail)
)

// ChannelEntity describes the channel as an entity.
var ChannelEntity = core.Entity{
	Kind: core.SubjectChannel, Path: "/channels", Key: "id",
	Help: "Mail servers, webhooks and chats that messages are sent to",
	New:  func(id string) core.Record { return &Channel{ID: id} },
}

// Subject implements [core.Record].
func (c *Channel) Subject() core.Subject { return core.Subject{Kind: core.SubjectChannel, ID: c.ID} }

// Describe implements [core.Record].
func (c *Channel) Describe(d *schema.Description) {
	d.Group("server")
	schema.Add(d, 1, "url", &c.URL, channelURL, "smtp://HOST (STARTTLS), smtps://HOST, smtp+plain://HOST, or the http(s) URL of a webhook").Required().Common()
	schema.Add(d, 2, "username", &c.User, core.LongText, "Account at the mail server")
	schema.Add(d, 3, "password", &c.Password, core.SealedText, "Of that account; for a webhook the signing key, or what {password} in its path stands for").Common()
	d.Group("mail")
	schema.Add(d, 20, "from", &c.From, core.MailAddress, "Sender of mail").Common()
	schema.Add(d, 21, "to", &c.To, core.MailRecipients, "Recipients of alarms").Common()
	d.Group("alarms")
	schema.Add(d, 40, "alarms", &c.Alarms, alarmSeverity, "It gets all alarms that are at least this severe").Common().Default("only those of rules that name it")
	schema.Add(d, 41, "send_closed", &c.SendClosed, schema.Bool, "It also gets a message when an alarm closes")
	schema.Add(d, 42, "delay", &c.Delay, schema.Duration, "How long a message waits for more symptoms of the same alarm").Within(1, 3600).Default("45 s")
	schema.Add(d, 43, "format", &c.Format, channelFormat, "Body of a webhook").Default("json")
	schema.Add(d, 44, "template", &c.Template, channelBody, "A body of your own, with placeholders such as {summary} and {next}")
}

// Fields implements [core.Encodable].
func (c *Channel) Fields(w *wire.Codec) {
	core.WireName(w, &c.ID)
	schema.Wire(w, c)
	w.Extra().End()
}

// IsMail reports whether the channel is a mail server rather than a webhook.
func (c *Channel) IsMail() bool { return strings.HasPrefix(c.URL, "smtp") }

// Server returns the scheme and host of the URL. It omits the path, because chat systems put a secret token there.
func (c *Channel) Server() string { return core.ServerOf(c.URL) }

// Sealed implements [core.SecretRecord]. The password is encrypted for an owner string that includes the server's name,
// so nobody can obtain the password by pointing the channel at another server.
func (c *Channel) Sealed() (owner string, secret *string) {
	return "channel " + c.ID + " " + c.Server(), &c.Password
}

func (s *State) admitChannel(_ *core.Tx, c, old *Channel) core.Outcome {
	switch {
	case old != nil && old.IsMail() != c.IsMail():
		return core.Invalidf("url", "mail and webhooks are not interchangeable: create another channel")
	case old != nil && c.Password != "" && c.Password == old.Password && c.Server() != old.Server():
		return core.Invalidf("password", "give it again for the new server")
	case c.IsMail() && c.From == "":
		return core.Invalidf("from", "mail needs a sender")
	case c.IsMail() && c.Alarms != 0 && len(c.To) == 0:
		return core.Invalidf("to", "alarms need a recipient")
	case c.IsMail() && c.Format != "":
		return core.Invalidf("format", "only for webhooks")
	case !c.IsMail() && (c.User != "" || c.From != "" || len(c.To) > 0):
		return core.Invalidf("url", "username, from and to are only for mail")
	case c.User != "" && strings.HasPrefix(c.URL, "smtp+plain:"):
		return core.Invalidf("username", "a password is not sent without TLS: use smtp:// or smtps://")
	}
	return core.Outcome{}
}

func (s *State) releaseChannel(_ *core.Tx, c *Channel) core.Outcome {
	for _, d := range table.All(s.deliveries) {
		if d.Channel == c.ID {
			s.deliveries.Remove(d.ID)
		}
	}
	return core.Outcome{}
}

func validChannelURL(url string) error {
	switch scheme, host := core.SchemeAndHost(url); {
	case !slices.Contains([]string{"smtp", "smtps", "smtp+plain", "http", "https"}, scheme) || host == "":
		return errors.New("want smtp://, smtps://, smtp+plain://, https:// or http://, and a host")
	case strings.ContainsAny(host, "@{ "):
		return errors.New("want HOST or HOST:PORT after the scheme; username and password are settings of their own")
	}
	return nil
}

// Channel returns the channel with the given ID.
func (s *State) Channel(id string) (Channel, bool) { return table.Copy(s.channels, id) }

// Channels returns all channels, sorted by ID.
func (s *State) Channels() []Channel { return table.Page(s.channels, "", maxChannels) }
