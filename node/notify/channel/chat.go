package channel

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"strings"
)

// chat describes the webhook of a chat system.
type chat struct {
	template string
	// escape keeps a value from becoming markup, a mention or a disguised link. It is nil if the text has no markup.
	escape func(string) string
	// query is a parameter that the URL needs.
	query string
	// check reads the result from a response with a 2xx status. It is nil if the system reports failures by the status.
	check func(response []byte) error
}

// chats holds the built-in formats by name.
var chats = map[string]chat{
	"text":     {template: `{message}`},
	"slack":    {template: `{"text":"{message}","mrkdwn":false}`, escape: inertAfter(entities), check: okField},
	"telegram": {template: `{"text":"{message}"}`, escape: inertInTelegram(strings.NewReplacer()), check: okField},
	// Without wait=true, Discord reports success even for a message that it does not store.
	"discord":  {template: `{"content":"{message}","allowed_mentions":{"parse":[]}}`, escape: inertInDiscord, query: "wait=true"},
	"dingtalk": {template: `{"msgtype":"text","text":{"content":"{message}"}}`, escape: inert, check: resultCode},
	"wecom":    {template: `{"msgtype":"text","text":{"content":"{message}"}}`, escape: inert, check: resultCode},
	"feishu":   {template: `{"msg_type":"text","content":{"text":"{message}"}}`, escape: inert, check: resultCode},
}

// parseModes holds the escapes of Telegram's markup languages, one of which a template can select with parse_mode.
var parseModes = map[string]func(string) string{
	"html": inertInTelegram(entities), "markdown": inertInTelegram(backslashes("_*`[")), "markdownv2": inertInTelegram(markdownV2),
}

var (
	parseMode = regexp.MustCompile(`"parse_mode"\s*:\s*"(\w+)"`)
	entities  = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;")
	// openers matches the start of a tag or of a mention. The @ inside an address, such as sip:100@example.com, is not a mention.
	openers = regexp.MustCompile(`<|\B@`)
	breaks  = strings.NewReplacer("](", "]\u200b(", "@everyone", "@\u200beveryone", "@here", "@\u200bhere")

	markdownV2 = backslashes("\\_*[]()~`>#+-=|{}.!")
	// slashed matches a word after a slash that Telegram may turn into a bot command, and the parts of a link that only look like one.
	slashed = regexp.MustCompile(`//\w*|/#/alarms\b|\B/\w+[/<>]?`)
	command = regexp.MustCompile(`^/\w+$`)

	discordMarks = backslashes("\\*_~|`")
	// discordBlocks matches the start of a line that Discord shows as a heading, as small print or as a quotation.
	discordBlocks = regexp.MustCompile(`(?m)^( *)(-?#|>)`)
)

// escapeFor returns the functions that keep a value, and our own link, from becoming markup in a template.
func (c chat) escapeFor(template string) (value, link func(string) string) {
	unchanged := func(text string) string { return text }
	var mode string
	if found := parseMode.FindStringSubmatch(template); found != nil {
		mode = strings.ToLower(found[1])
	}
	switch {
	case c.escape == nil:
		return unchanged, unchanged
	case mode == "markdownv2": // Telegram rejects the whole message for one dot without a backslash
		return parseModes[mode], markdownV2.Replace
	case parseModes[mode] != nil:
		return parseModes[mode], unchanged
	}
	return c.escape, unchanged
}

// inert breaks tags, mentions and links with an invisible character, because most chat systems have no escape for them.
func inert(text string) string { return breaks.Replace(openers.ReplaceAllString(text, "$0\u200b")) }

func inertAfter(escape *strings.Replacer) func(string) string {
	return func(text string) string { return inert(escape.Replace(text)) }
}

// inertInTelegram is like inertAfter, but also breaks bot commands, which a reader would send to the chat by tapping them.
func inertInTelegram(escape *strings.Replacer) func(string) string {
	return func(text string) string {
		return inert(escape.Replace(slashed.ReplaceAllStringFunc(text, func(word string) string {
			if command.MatchString(word) {
				return "/\u200b" + word[1:]
			}
			return word
		})))
	}
}

func inertInDiscord(text string) string {
	return inert(discordBlocks.ReplaceAllString(discordMarks.Replace(text), `${1}\${2}`))
}

// backslashes returns a replacer that puts a backslash before each of the given characters.
func backslashes(special string) *strings.Replacer {
	var pairs []string
	for _, c := range special {
		pairs = append(pairs, string(c), `\`+string(c))
	}
	return strings.NewReplacer(pairs...)
}

// address adds the chat's parameter to a channel's URL, unless the URL sets that parameter itself.
func (c chat) address(text string) string {
	name, _, _ := strings.Cut(c.query, "=")
	u, err := url.Parse(text)
	if c.query == "" || err != nil || u.Query().Has(name) {
		return text
	}
	u.RawQuery = strings.TrimPrefix(u.RawQuery+"&"+c.query, "&")
	return u.String()
}

// okField checks the response of Telegram or of Slack's Web API. Slack's webhooks respond with plain text instead.
func okField(response []byte) error {
	var r struct{ OK *bool }
	if json.Unmarshal(response, &r) == nil && r.OK != nil && !*r.OK {
		return errors.New(`the chat system has rejected the message with "ok": false`)
	}
	return nil
}

// resultCode checks the response of DingTalk, WeCom or Feishu, in which the code 0 means success.
func resultCode(response []byte) error {
	var r struct{ Errcode, Code, StatusCode *int64 }
	if json.Unmarshal(response, &r) != nil || r.Errcode == nil && r.Code == nil && r.StatusCode == nil {
		return errors.New("the response has no result code: check the channel's URL and format")
	}
	for _, code := range []*int64{r.Errcode, r.Code, r.StatusCode} {
		if code != nil && *code != 0 {
			return fmt.Errorf("the chat system has rejected the message with the code %d", *code)
		}
	}
	return nil
}
