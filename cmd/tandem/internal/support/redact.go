package support

import (
	"bytes"
	"encoding/json"
	"regexp"
	"time"

	"tandem/node/api/privacy"
	"tandem/node/client/vos"
)

var (
	// urls captures the scheme and the host of a URL. The other parts can be secrets, as in the webhooks of chats.
	urls = regexp.MustCompile(`(?i)([a-z][a-z0-9+.-]*://)(?:[^\s"/]*@)?([^\s"\\/?#]*)[^\s"\\]*`)
	// tokens matches an API token.
	tokens = regexp.MustCompile(`tandem_(?:[0-9a-f]+|rescue)_[\w-]+`)
	// credentials captures the label before a secret, as in "password=..." or "Bearer ...".
	credentials = regexp.MustCompile(`(?i)((?:(?:password|secret|token|response)(?:=|\\?"?: *)|Bearer )+)(?:\\?"[^"]*"|[^\s"]+)`)
	// importedIDs matches an ID that encodes a name from VOS3000. The name can be a telephone number with spaces.
	importedIDs = regexp.MustCompile(`vos--[\w-]+`)
	// labels matches the labels of a sample in the Prometheus text format.
	labels = regexp.MustCompile(`\{.*\}`)
)

// redact removes secrets and whole telephone numbers from free text.
func redact(text string) string {
	text = importedIDs.ReplaceAllStringFunc(text, func(id string) string { return vos.Name(id, "") })
	text = urls.ReplaceAllString(text, "$1$2")
	text = tokens.ReplaceAllString(text, "REDACTED")
	text = credentials.ReplaceAllString(text, "${1}REDACTED")
	return privacy.Text(text)
}

// redactJSON redacts the strings of a JSON document. Its numbers are counts and sizes, and stay unchanged.
func redactJSON(document []byte, indent string) ([]byte, error) {
	var value any
	in := json.NewDecoder(bytes.NewReader(document))
	in.UseNumber()
	if err := in.Decode(&value); err != nil {
		return nil, err
	}
	var redacted bytes.Buffer
	out := json.NewEncoder(&redacted)
	out.SetEscapeHTML(false)
	out.SetIndent("", indent)
	err := out.Encode(redactValue("", value))
	return redacted.Bytes(), err
}

func redactValue(key string, value any) any {
	switch v := value.(type) {
	case string:
		if key == "password" || key == "secret" {
			return "REDACTED"
		}
		// The digits of times, versions and hashes would be mistaken for telephone numbers.
		if _, err := time.Parse(time.RFC3339Nano, v); err != nil && key != "version" && key != "format" && key != "hash" {
			return redact(v)
		}
	case []any:
		for i := range v {
			v[i] = redactValue(key, v[i])
		}
	case map[string]any:
		object := make(map[string]any, len(v))
		for key, member := range v {
			object[redact(key)] = redactValue(key, member)
		}
		return object
	}
	return value
}

// redactMetrics redacts the labels of metrics, which contain the names of gateways.
func redactMetrics(text []byte) []byte {
	return labels.ReplaceAllFunc(text, func(l []byte) []byte { return []byte(redact(string(l))) })
}

func redactLog(log []byte) (redacted []byte) {
	for line := range bytes.Lines(log) {
		object, err := redactJSON(line, "")
		if err != nil || line[0] != '{' {
			object = []byte(redact(string(line)))
		}
		redacted = append(redacted, object...)
	}
	return redacted
}
