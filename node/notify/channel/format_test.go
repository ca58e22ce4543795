package channel

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"tandem/fsm"
	"tandem/fsm/alarms"
	"tandem/fsm/core"
	"tandem/node/client"
)

func TestEveryFormatCarriesHostileText(t *testing.T) {
	y := client.Symptom{Severity: "critical", Kind: "registration", Subject: "out", Text: `403 "},{next}\`, Next: "ask the carrier"}
	n := client.Notification{Attempt: 2, Change: "opened", Alarm: client.Alarm{ID: 7, State: "open", Symptom: y, Others: slices.Repeat([]client.Symptom{y}, 200)}}
	for _, format := range fsm.EntityOf(core.SubjectChannel).Fields().Named("format").Values {
		body, contentType, err := render(&alarms.Channel{URL: "https://example.com", Format: format}, &n)
		text, isJSON := string(body), format != "text"
		if err != nil || json.Valid(body) != isJSON || (contentType == "application/json") != isJSON || !strings.Contains(text, "{next}") ||
			!strings.Contains(text, y.Next) || format != "json" && !strings.Contains(text, "[critical, repeated] registration out") {
			t.Errorf("%s: %v, %s: %s", format, err, contentType, text)
		}
	}
	if text := message(&n, func(text string) string { return text }); len(text) > 2000 || !strings.HasSuffix(text, "more: tandem alarm show 7") {
		t.Errorf("%d bytes: %s", len(text), text)
	}
}

func TestTemplatesAreChecked(t *testing.T) {
	for template, good := range map[string]bool{`{summary}: {next}`: true, `[{"a":"{text}","n":{id}}]`: true, `{sumary}`: false, `{"a":{text}}`: false} {
		if err := CheckTemplate(&alarms.Channel{Template: template}); (err == nil) != good {
			t.Errorf("%s: %v", template, err)
		}
	}
}
