package main

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/help"
	"tandem/cmd/tandem/manual"
	"tandem/fsm/core"
)

// Every command in the manual must exist, and must accept the flags and the number of arguments that are shown.
func TestManualCommands(t *testing.T) {
	checked := 0
	for _, p := range help.Pages(commandTree()) {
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
	root := commandTree()
	line, _, _ = strings.Cut(line, " >") // drop the redirection to a file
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
		{"help start", "# Start a cluster"},
		{"help fraud", "Flags and commands: tandem fraud --help"},
		{"help account topup", "tandem account topup"},
		{"help", "Start a cluster"},
		{"help xylophone", "not found in the manual"},
		{"help commands", "`tandem fraud rule dry-run ID`"},
		{"help ss_qos_rtp", "`[media]`"},
		{"help SERVER_BILLING_FEE_PRECISTION", "tandem param set SERVER_BILLING_FEE_PRECISION"},
		{"param get SS_CDR_RECORD_TO_FILE", "--type file"},
		{"param set SS_GATEWAY_ASR_CALCULATE On", "ROUTE_ORDER"},
	} {
		if out, _ := run("127.0.0.1:1", words(tt.args)...); !strings.Contains(out, tt.want) {
			t.Errorf("tandem %s lacks %q:\n%s", tt.args, tt.want, out)
		}
	}
}

func TestHelpSearch(t *testing.T) {
	for query, topic := range map[string]string{
		"quorum": "majority", "least cost": "lcr", "price list": "rates", "Witness": "two-sites", "statements": "reports", "agent": "resellers",
	} {
		if out, _ := run("127.0.0.1:1", "help", query); !strings.HasPrefix(out, "tandem help "+topic+" ") {
			t.Errorf("%s: want %s first:\n%s", query, topic, out)
		}
	}
	if _, code := run("127.0.0.1:1", "help", "(\xff[ \\s"); code != cli.ExitUsage {
		t.Errorf("search for invalid text: exit %d", code)
	}
}

func TestManualContents(t *testing.T) {
	files, err := filepath.Glob("manual/*.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		topic := strings.TrimSuffix(filepath.Base(file), ".md")
		if _, ok := manual.Find(topic); !ok && topic != "README" {
			t.Errorf("manual/README.md has no link to %s", file)
		}
	}
}

func TestSettingsHelp(t *testing.T) {
	for _, tt := range []struct{ args, want, unwanted string }{
		{"gateway create --help", "--role routing --help", "--prefixes list"},
		{"gateway create --role routing --help", "--prefixes list", "--after-busy"},
		{"gateway create --role routing --help-all", "--after-busy", "--max-cps-by-ip"},
		{"account create --help", "--credit", "--prepaid"},
		{"account create --type reseller --help-all", "--reseller-numbers", "--agent"},
		{"account set --type carrier --help-all", "--max-owed", "--help-all shows"},
	} {
		out, code := run("127.0.0.1:1", words(tt.args)...)
		if code != 0 || !strings.Contains(out, tt.want) || strings.Contains(out, tt.unwanted) {
			t.Errorf("%s: exit %d, want %q but not %q:\n%s", tt.args, code, tt.want, tt.unwanted, out)
		}
	}
}

// Each command has a summary, and its examples use only commands and flags that exist.
func TestCommandHelp(t *testing.T) {
	var check func(*cobra.Command)
	check = func(c *cobra.Command) {
		if c.Short == "" {
			t.Errorf("%s has no summary", c.CommandPath())
		}
		for line := range strings.Lines(strings.ReplaceAll(c.Example, "\\\n", "")) {
			if command, ok := strings.CutPrefix(strings.TrimSpace(line), "tandem "); ok {
				if err := understood(strings.TrimSuffix(command, " &")); err != nil {
					t.Errorf("example of %s: %s: %v", c.CommandPath(), command, err)
				}
			}
		}
		for _, below := range c.Commands() {
			check(below)
		}
	}
	check(commandTree())
}

// Every request that the manual's API pages mention must be in the API description.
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

func TestExistingParametersHaveNoCounterpart(t *testing.T) {
	for _, p := range core.Registry() {
		for _, name := range append([]string{p.Name}, p.Aliases...) {
			if manual.Counterpart(name) != "" {
				t.Errorf("the manual says that Tandem has no parameter %s", name)
			}
		}
	}
}
