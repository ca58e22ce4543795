package channel

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"tandem/fsm/alarms"
	"tandem/node/client"
)

func TestResultOfAChatIsInItsBody(t *testing.T) {
	for _, c := range []struct{ format, response, want string }{
		{"dingtalk", `{"errcode":0,"errmsg":"ok"}`, "<nil>"},
		{"dingtalk", `{"errcode":130101,"errmsg":"private"}`, "code 130101"},
		{"wecom", `{"errcode":45009,"errmsg":"private"}`, "code 45009"},
		{"wecom", `<html>private</html>`, "no result code"},
		{"feishu", `{"StatusCode":0,"code":0,"data":{},"msg":"success"}`, "<nil>"},
		{"feishu", `{"code":19021,"msg":"private"}`, "code 19021"},
		{"slack", `ok`, "<nil>"},
		{"slack", `{"ok":false,"error":"private"}`, "rejected"},
		{"telegram", `{"ok":true,"result":{}}`, "<nil>"},
		{"telegram", `{"ok":false,"description":"private"}`, "rejected"},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, c.response) }))
		got := fmt.Sprint(Opener{}.Notify(t.Context(), &alarms.Channel{URL: server.URL, Format: c.format}, &client.Notification{}))
		if server.Close(); !strings.Contains(got, c.want) || strings.Contains(got, "private") {
			t.Errorf("%s responds %s: got %s, want %s", c.format, c.response, got, c.want)
		}
	}
}

func TestTextOfACarrierIsNoMarkup(t *testing.T) {
	for format, markup := range map[string][]string{
		"slack":    {"<!channel>", "<https://pay.example|Renew>"},
		"discord":  {"[Renew](https://pay.example)", "<@&1>", "@everyone", "**urgent**", "||hidden||", "`code`"},
		"telegram": {"@admin", "/ban", "(/ban@bot)"},
		"dingtalk": {"[Renew](https://pay.example)", "@13800138000"},
		"wecom":    {"<@all>", `<a href="https://pay.example">`},
		"feishu":   {`<at user_id="all">`, "[Renew](https://pay.example)"},
	} {
		for _, text := range markup {
			n := client.Notification{Alarm: client.Alarm{Symptom: client.Symptom{Text: "403 " + text}}}
			body, _, err := render(&alarms.Channel{URL: "https://example.com", Format: format}, &n)
			var decoded any
			if err != nil || json.Unmarshal(body, &decoded) != nil || strings.Contains(fmt.Sprint(decoded), text) || !strings.Contains(string(body), "403") {
				t.Errorf("%s: %v: %s", format, err, body)
			}
		}
	}
}

func TestTelegramTemplateWithMarkup(t *testing.T) {
	n := client.Notification{Alarm: client.Alarm{Symptom: client.Symptom{Text: "<b>a_b</b> sip:1@x.y"}}}
	for mode, want := range map[string]string{
		"HTML": "&lt;b&gt;a_b&lt;/b&gt; sip:1@x.y", "Markdown": "<\u200bb>a\\_b<\u200b/b> sip:1@x.y", "MarkdownV2": "<\u200bb\\>a\\_b<\u200b/b\\> sip:1@x\\.y",
	} {
		body, _, err := render(&alarms.Channel{URL: "https://example.com", Format: "telegram", Template: `{"text":"{text}","parse_mode":"` + mode + `"}`}, &n)
		var got struct{ Text string }
		if err != nil || json.Unmarshal(body, &got) != nil || got.Text != want {
			t.Errorf("%s: got %q and %v, want %q", mode, got.Text, err, want)
		}
	}
}

// A value can start a line in a template. Paths and links must stay usable.
func TestEscapesOfTemplates(t *testing.T) {
	const link = "https://a.example/#/alarms"
	for _, c := range []struct{ format, template, text, want string }{
		{"discord", "{text}", "# Urgent", `\# Urgent`},
		{"discord", "{text}", "-# fine print", `\-# fine print`},
		{"discord", "{text}", " >>> quoted", ` \>>> quoted`},
		{"discord", "{text}", link, link},
		{"telegram", "{text}", "see /var/lib and " + link, "see /var/lib and " + link},
		{"telegram", `{"text":"{text}","parse_mode":"HTML"}`, "/ban", "{\"text\":\"/\u200bban\",\"parse_mode\":\"HTML\"}"},
		{"telegram", `{"text":"{link}","parse_mode":"MarkdownV2"}`, "", `{"text":"https://a\\.example/\\#/alarms","parse_mode":"MarkdownV2"}`},
	} {
		n := client.Notification{Link: link, Alarm: client.Alarm{Symptom: client.Symptom{Text: c.text}}}
		if body, _, err := render(&alarms.Channel{URL: "https://example.com", Format: c.format, Template: c.template}, &n); err != nil || string(body) != c.want {
			t.Errorf("%s: got %q and %v, want %q", c.format, body, err, c.want)
		}
	}
}

func TestEscapedMessageFitsTheChat(t *testing.T) {
	n := client.Notification{Alarm: client.Alarm{Others: slices.Repeat([]client.Symptom{{Text: strings.Repeat("<*", 50)}}, 40)}}
	body, _, err := render(&alarms.Channel{URL: "https://example.com", Format: "discord"}, &n)
	var got struct{ Content string }
	if err != nil || json.Unmarshal(body, &got) != nil || len(got.Content) > 2000 || !strings.Contains(got.Content, "more: ") {
		t.Errorf("%d bytes, %v", len(got.Content), err)
	}
}

// Discord reports that it has not stored a message only if it is asked to wait.
func TestDiscordConfirmsAMessage(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.FormValue("wait") == "true" && r.FormValue("thread_id") == "7" {
			w.WriteHeader(http.StatusBadRequest)
		}
	}))
	defer server.Close()
	if (Opener{}).Notify(t.Context(), &alarms.Channel{URL: server.URL + "?thread_id=7", Format: "discord"}, &client.Notification{}) == nil {
		t.Error("a lost message counts as delivered")
	}
}
