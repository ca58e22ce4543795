package call

import (
	"cmp"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"tandem/sip"
)

// TestQuirksOfTheManual applies the commands of each example on the manual's page, places the call, and compares the
// lines that the page shows.
func TestQuirksOfTheManual(t *testing.T) {
	page, err := os.ReadFile("../../cmd/tandem/manual/quirks.md")
	if err != nil {
		t.Fatal(err)
	}
	ours := strings.NewReplacer("192.0.2.1", "10.0.0.1", "198.51.100.1", "10.2.0.1", "acme-in", "in", "telco-out", "gw1")
	examples := strings.Split(ours.Replace(string(page)), "\n## ")[1:]
	if len(examples) < 10 {
		t.Errorf("the page has %d examples", len(examples))
	}
	for _, example := range examples {
		linesOf := func(label string) (lines []string) {
			for _, m := range regexp.MustCompile(`(?m)^`+label+` +(.+)$`).FindAllStringSubmatch(example, -1) {
				lines = append(lines, m[1])
			}
			return lines
		}
		title, _, _ := strings.Cut(example, "\n")
		bubble(t, title, "10", func(t *testing.T, w *world) {
			for _, command := range linesOf("tandem gateway (?:set|header-rule create)") {
				id, flags, _ := strings.Cut(command, " ")
				w.configure(id, settingsOf(flags)...)
			}
			w.caller.call("442079460001", sending(linesOf("customer sends")...), func(s *sip.InviteSpec) { s.From = "<sip:4930123456@10.1.0.1>" })
			settle()
			invite := regexp.MustCompile(`;tag=.*\r`).ReplaceAllString(w.one.text(sip.INVITE), "\r")
			wanted := linesOf("carrier receives")
			for _, line := range wanted {
				if !slices.Contains(strings.Split(invite, "\r\n"), line) {
					t.Errorf("%q is not a line of:\n%s", line, invite)
				}
			}
			for _, name := range linesOf("carrier lacks") {
				expect(t, invite, "!\n"+name+":")
			}
			w.one.says(200, true)
			settle()
			w.one.sendBye()
			w.over()
			if cdr := w.ledger.lastCDR(t); len(wanted) == 0 || cdr.Answered == 0 || string(cdr.Stored) != strings.Join(linesOf("CDR stores"), "\n") {
				t.Errorf("%d lines were compared; CDR: %+v", len(wanted), cdr)
			}
		})
	}
}

// settingsOf converts command-line flags to the arguments of [world.configure].
func settingsOf(flags string) (settings []string) {
	for _, m := range regexp.MustCompile(`--(\S+)(?: '([^']*)'| ([^-]\S*))?`).FindAllStringSubmatch(flags, -1) {
		if m[1] != "role" {
			settings = append(settings, strings.ReplaceAll(m[1], "-", "_")+"="+cmp.Or(m[2], m[3], "true"))
		}
	}
	return settings
}
