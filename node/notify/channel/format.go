package channel

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"tandem/fsm/alarms"
	"tandem/node/client"
)

// maxMessage is the maximum size in bytes of a notification's text, because Discord and WeCom reject messages of more
// than about 2,000 bytes. The notification's list of related problems (symptoms) is truncated to fit.
const maxMessage = 1900

var (
	placeholder = regexp.MustCompile(`\{\w+\}`)
	jsonStart   = regexp.MustCompile(`^[\s\[]*\{\s*"`)
)

// CheckTemplate returns an error if a channel's template is invalid.
func CheckTemplate(c *alarms.Channel) error {
	_, _, err := render(c, &client.Notification{})
	return err
}

// render returns the body and the content type of a notification. Templates contain only placeholders and no logic, so
// they cannot loop. In a JSON template, every value is escaped automatically.
func render(c *alarms.Channel, n *client.Notification) (body []byte, contentType string, err error) {
	chat := chats[c.Format]
	template := cmp.Or(c.Template, chat.template)
	if template == "" && !c.IsMail() {
		body, err = json.Marshal(n)
		return body, "application/json", err
	}
	escape, escapeLink := chat.escapeFor(template)
	values, isJSON := placeholders(n, escape), jsonStart.MatchString(template)
	body = placeholder.ReplaceAllFunc([]byte(cmp.Or(template, chats["text"].template)), func(name []byte) []byte {
		value, known := values[string(name)]
		if !known {
			err = fmt.Errorf("unknown placeholder %s: use one of %s", name, strings.Join(slices.Sorted(maps.Keys(values)), " "))
		}
		if string(name) == "{link}" {
			value = escapeLink(value)
		} else {
			value = escape(value)
		}
		if isJSON {
			quoted, _ := json.Marshal(value) // marshalling a string cannot fail
			return quoted[1 : len(quoted)-1]
		}
		return []byte(value)
	})
	if !isJSON {
		return body, "text/plain; charset=utf-8", err
	}
	if err == nil && !json.Valid(body) {
		err = errors.New("does not produce valid JSON: put placeholders inside quotes")
	}
	return body, "application/json", err
}

func placeholders(n *client.Notification, escape func(string) string) map[string]string {
	a := &n.Alarm
	return map[string]string{
		"{summary}": summary(n), "{message}": message(n, escape), "{change}": n.Change, "{cluster}": n.Cluster, "{repeated}": fmt.Sprint(n.Attempt > 1),
		"{id}": fmt.Sprint(a.ID), "{state}": a.State, "{group}": a.Group, "{severity}": a.Severity, "{kind}": a.Kind,
		"{subject}": a.Subject, "{text}": a.Text, "{meaning}": a.Meaning, "{next}": a.Next, "{since}": utc(a.Since), "{link}": n.Link,
	}
}

// summary returns a notification as one line, such as "[critical, repeated] gateway telco-1 does not answer (and 39
// more)".
func summary(n *client.Notification) string {
	tags := n.Alarm.Severity
	switch {
	case n.Alarm.State == alarms.AlarmClosed.String():
		tags = n.Alarm.State
	case n.Change != alarms.ChangeOpened.String():
		tags += ", " + n.Change
	}
	if n.Attempt > 1 {
		tags += ", repeated"
	}
	return "[" + tags + "] " + n.Alarm.Headline()
}

// message returns the human-readable text of a notification. It leaves room for escape, but does not apply it.
func message(n *client.Notification, escape func(string) string) string {
	var b strings.Builder
	a := &n.Alarm
	fmt.Fprintf(&b, "%s\n\nAbout: %s\nSince: %s\n", summary(n), a.Group, utc(a.Since))
	if a.Closed.IsZero() {
		fmt.Fprintf(&b, "Means: %s\nNext:  %s\n", a.Meaning, a.Next)
	} else {
		fmt.Fprintf(&b, "Until: %s\nNext:  nothing, the alarm is resolved; details: tandem alarm history %d\n", utc(a.Closed), a.ID)
	}
	if a.ID != 0 && a.State == alarms.AlarmOpen.String() {
		fmt.Fprintf(&b, "Acknowledge: tandem alarm ack %d\n", a.ID)
	}
	if n.Link != "" {
		fmt.Fprintf(&b, "Open:  %s\n", n.Link)
	}
	fmt.Fprintf(&b, "From:  node %s of Tandem cluster %s\n", n.Node, n.Cluster)
	if n.Attempt > 1 {
		fmt.Fprintf(&b, "\nThis is delivery attempt %d, so you may have received this message before.\n", n.Attempt)
	}
	for i, y := range a.Others {
		if len(escape(b.String()+y.Line())) > maxMessage {
			fmt.Fprintf(&b, "\nand %d more: tandem alarm show %d", len(a.Others)-i, a.ID)
			break
		}
		b.WriteString("\n- " + y.Line())
	}
	return b.String()
}

func utc(t client.Time) string { return t.UTC().Format(time.DateTime) + " UTC" }
