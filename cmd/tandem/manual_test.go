package main

import (
	"encoding/json"
	"errors"
	"os"
	"regexp"
	"strings"
	"testing"

	"tandem/cmd/tandem/cli"
	"tandem/cmd/tandem/manual"
)

// Every command in the manual exists, with its flags and as many words as it takes.
func TestManualCommands(t *testing.T) {
	checked := 0
	for _, p := range manual.Pages() {
		if p.Title == "" || strings.HasPrefix(p.Title, "#") {
			t.Errorf("%s: the first line is no title", p.Topic)
		}
		for _, b := range p.Blocks() {
			if b.Kind != "sh" && b.Kind != "console" {
				continue
			}
			for i, line := range strings.Split(b.Text, "\n") {
				for part := range strings.SplitSeq(line, " | ") {
					command, ok := strings.CutPrefix(strings.TrimSpace(part), "tandem ")
					if !ok {
						continue
					}
					checked++
					if err := understood(command); err != nil {
						t.Errorf("%s.md:%d: tandem %s: %v", p.Topic, b.Line+i, command, err)
					}
				}
			}
		}
	}
	if checked < 40 {
		t.Errorf("only %d commands found", checked)
	}
}

// understood reports whether a command line would be accepted.
func understood(line string) error {
	root := (&app{&cli.Session{Env: func(string) string { return "" }}}).root()
	root.InitDefaultCompletionCmd()
	line, _, _ = strings.Cut(line, " >") // into a file
	line, _, _ = strings.Cut(line, " #")
	cmd, rest, err := root.Find(words(strings.ReplaceAll(line, `"`, "'")))
	if err != nil {
		return err
	}
	if err := cmd.ParseFlags(rest); err != nil {
		return err
	}
	return cmd.ValidateArgs(cmd.Flags().Args())
}

func TestHelpTopics(t *testing.T) {
	for _, tt := range []struct{ args, want string }{
		{"help start", "# The first cluster"},
		{"help backup", "Flags and commands: tandem backup --help"},
		{"help account topup", "tandem account topup"},
		{"help help", "The first cluster"},
		{"help nothing", "is neither a command nor a topic"},
	} {
		if out, _ := run("127.0.0.1:1", words(tt.args)...); !strings.Contains(out, tt.want) {
			t.Errorf("tandem %s lacks %q:\n%s", tt.args, tt.want, out)
		}
	}
}

// Every request that the pages about the API name is in its document.
func TestManualRequests(t *testing.T) {
	text, err := os.ReadFile("../../node/api/openapi.json")
	var api struct{ Paths map[string]map[string]any }
	if err := errors.Join(err, json.Unmarshal(text, &api)); err != nil {
		t.Fatal(err)
	}
	request := regexp.MustCompile("`(GET|PUT|POST|PATCH|DELETE) (/[^`?]+)")
	for _, topic := range []string{"api", "control", "vos3000"} {
		page, _ := manual.Find(topic)
		found := request.FindAllStringSubmatch(page.Text, -1)
		if len(found) == 0 {
			t.Errorf("%s names no request", topic)
		}
		for _, m := range found {
			if api.Paths[m[2]][strings.ToLower(m[1])] == nil {
				t.Errorf("%s: %s %s is not there", topic, m[1], m[2])
			}
		}
	}
}
