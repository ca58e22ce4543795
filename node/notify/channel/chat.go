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
	"telegram": {template: `{"text":"{message}"}`, escape: inert, check: okField},
	// Without wait=true, Discord reports success even for a message that it does not store.
	"discord":  {template: `{"content":"{message}","allowed_mentions":{"parse":[]}}`, escape: inertAfter(backslashes("\\*_~|`")), query: "wait=true"},
	"dingtalk": {template: `{"msgtype":"text","text":{"content":"{message}"}}`, escape: inert, check: resultCode},
	"wecom":    {template: `{"msgtype":"text","text":{"content":"{message}"}}`, escape: inert, check: resultCode},
	"feishu":   {template: `{"msg_type":"text","content":{"text":"{message}"}}`, escape: inert, check: resultCode},
}

// parseModes holds the escapes of Telegram's markup languages, one of which a template can select with parse_mode.
var parseModes = map[string]func(string) string{
	"html": inertAfter(entities), "markdown": inertAfter(backslashes("_*`[")), "markdownv2": inertAfter(backslashes("\\_*[]()~`>#+-=|{}.!")),
}

var (
	parseMode = regexp.MustCompile(`"parse_mode"\s*:\s*"(\w+)"`)
	entities  = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;")
	// openers matches the start of a tag or of a mention. The @ inside an address, such as sip:100@example.com, is not a mention.
	openers = regexp.MustCompile(`<|\B@`)
	breaks  = strings.NewReplacer("](", "]\u200b(", "@everyone", "@\u200beveryone", "@here", "@\u200bhere")
)

// escapeFor returns the function that keeps a value from becoming markup in a template.
func (c chat) escapeFor(template string) func(string) string {
	if mode := parseMode.FindStringSubmatch(template); mode != nil && parseModes[strings.ToLower(mode[1])] != nil && c.escape != nil {
		return parseModes[strings.ToLower(mode[1])]
	}
	if c.escape == nil {
		return func(text string) string { return text }
	}
	return c.escape
}

// inert breaks tags, mentions and links with an invisible character, because most chat systems have no escape for them.
func inert(text string) string { return breaks.Replace(openers.ReplaceAllString(text, "$0\u200b")) }

func inertAfter(escape *strings.Replacer) func(string) string {
	return func(text string) string { return inert(escape.Replace(text)) }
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
