package console

import (
	"encoding/json"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"tandem/fsm/access"
	"tandem/fsm/core"
	"tandem/node/api/view"
	"tandem/node/office/report"
)

// acronyms corresponds to the expression in src/lib/text.ts.
var acronyms = regexp.MustCompile(`\b(cps|ip|nats|nat|otlp|hep|pai|ppi|rpid|s?rtp|sdp|sip|dtmf|did|id|asr|acd|pdd|totp|tls|udp|tcp|uri|url|csv|pdf)s?\b`)

// labelOf returns the text that the function label in src/lib/text.ts translates for a name of the API.
func labelOf(name string) string {
	words := strings.NewReplacer("-", " ", "_", " ", ".", " ", "addrs", "addresses").Replace(name)
	words = acronyms.ReplaceAllStringFunc(words, func(word string) string {
		if singular, plural := strings.CutSuffix(word, "s"); plural && acronyms.MatchString(singular) && word != "nats" {
			return strings.ToUpper(singular) + "s"
		}
		return strings.ToUpper(word)
	})
	return strings.ToUpper(words[:1]) + words[1:]
}

// labelled lists the enumerations of the API whose values the console shows through its function label.
const labelled = `Alarm.state Alarm.severity AlarmEvent.change BlacklistEntry.list Call.state CallerIdentity.result
	CDR.ended_by CDR.method DeckLayout.dash DeckLayout.dates DeckLayout.decimal DeckLayout.separator DeckNote.meaning
	RateVersion.state Subscription.status Transfer.kind`

// Every name that the server sends and the console shows as a word has a translation.
func TestChineseLabels(t *testing.T) {
	names := slices.Concat(enumerated(t), strings.Fields("create change remove"))
	var texts []string
	for kind := core.SubjectKind(1); kind < core.SubjectKinds; kind++ {
		names = append(names, kind.String())
	}
	for kind := range core.Kind(255) {
		if kind.Administrative() {
			names = append(names, view.AuditAction(&access.Audited{Action: kind}))
		}
	}
	for r := core.EndNormal; r <= core.LastEndReason; r++ {
		names = append(names, r.String())
	}
	for code := core.UnknownSource; code <= core.Replaced; code++ {
		names = append(names, code.String())
	}
	for _, p := range core.Registry() {
		names = append(append(names, p.Group), p.Choices...)
		texts = append(texts, p.Unit)
	}
	for _, kind := range report.Kinds() {
		names = slices.Concat(names, []string{kind.Name}, kind.By, kind.Selections)
	}
	for _, name := range names {
		texts = append(texts, labelOf(name))
	}
	texts = append(texts, reportTitles(t)...)
	slices.Sort(texts)
	chinese, word := translations(t, "*.json"), regexp.MustCompile(`[a-z]{2}`)
	for _, text := range slices.Compact(texts) {
		if chinese[text] == "" && word.MatchString(text) {
			t.Errorf("add %q to src/zh/labels.json", text)
		}
	}
}

func enumerated(t *testing.T) (values []string) {
	var document struct {
		Components struct {
			Schemas map[string]struct {
				Properties map[string]struct{ Enum []any }
			}
		}
	}
	raw, err := os.ReadFile("../openapi.json")
	if err == nil {
		err = json.Unmarshal(raw, &document)
	}
	if err != nil {
		t.Fatal(err)
	}
	for path := range strings.FieldsSeq(labelled) {
		schema, property, _ := strings.Cut(path, ".")
		enum := document.Components.Schemas[schema].Properties[property].Enum
		if len(enum) == 0 {
			t.Errorf("%s is not an enumeration", path)
		}
		for _, value := range enum {
			if value != "" {
				values = append(values, value.(string))
			}
		}
	}
	return values
}

// reportTitles returns the titles of the tables, columns, rows and facts of reports: the strings in their sources that begin with a
// capital letter and are not sentences. Invoices and mails have their own translations.
func reportTitles(t *testing.T) (titles []string) {
	files, _ := filepath.Glob("../../office/report/*.go") // the pattern is valid
	title := regexp.MustCompile(`^[A-Z][a-z][^.:]*$`)
	for _, path := range files {
		if name := filepath.Base(path); strings.HasSuffix(name, "_test.go") || strings.HasPrefix(name, "invoice") || name == "language.go" {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(file, func(n ast.Node) bool {
			_, joined := n.(*ast.BinaryExpr)
			if literal, ok := n.(*ast.BasicLit); ok && title.MatchString(formatOf(literal)) {
				titles = append(titles, formatOf(literal))
			}
			return !joined
		})
	}
	return titles
}
