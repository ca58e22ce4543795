package settings_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"tandem/cmd/tandem/internal/settings"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/schema"
)

// given parses arguments as the flags of both kinds of gateway, or of another entity.
func given(t *testing.T, kind core.SubjectKind, args ...string) (schema.Fields, error) {
	t.Helper()
	fs := pflag.NewFlagSet("test", pflag.ContinueOnError)
	settings.Bind(fs, fsm.EntityOf(kind), fsm.EntityOf(core.SubjectMapping))
	if err := fs.Parse(args); err != nil {
		t.Fatal(err)
	}
	named, _, err := settings.Given(fs, fsm.EntityOf(kind))
	return named, err
}

func TestFlagsNameTheirSettings(t *testing.T) {
	named, err := given(t, core.SubjectRouting, "--prefixes", "86,any", "--prefixes", "44", "--ring", "45", "--nat", "--max-calls", "0",
		"--min-profit", "-0.001", "--callee-plan", "00:,0:44,49", "--priority=-3", "--password", "not shown")
	got, _ := json.Marshal(named.Patch())
	want := `{"max_calls":null,"min_profit":"-0.001","nat":true,"prefixes":["","44","86"],"priority":-3,"ring":45,` +
		`"rules":{"callee_plan":[{"from":"00"},{"from":"0","to":"44,49"}]}}`
	if err != nil || string(got) != want {
		t.Errorf("%s, %v", got, err)
	}
}

func TestBadFlags(t *testing.T) {
	for arg, want := range map[string]string{
		"--tech-prefix=9":  "--tech-prefix does not apply to a routing gateway",
		"--max-calls=-1":   `--max-calls: "-1" must be a whole number from 0 to 4294967295 calls`,
		"--ring=soon":      `--ring: "soon" is not a duration such as 90s or 1h30m`,
		"--expires=5":      "--expires: 5s is out of range: use 20 to 7200 seconds",
		"--callee-plan=00": `--callee-plan: "00": must have the form FROM:TO`,
		"--media=maybe":    `--media: "maybe" must be one of auto, on, off, must-on`,
		"--account=":       "--account: is required",
		"--host=a\r\nVia":  `--host: "a\r\nVia" contains a control character`,
	} {
		if _, err := given(t, core.SubjectRouting, arg); err == nil || err.Error() != want {
			t.Errorf("%s: %v, want %s", arg, err, want)
		}
	}
}

// The undo flags that a change prints must restore every setting of every entity, whether or not it was set before.
func TestUndo(t *testing.T) {
	text, err := os.ReadFile("../../../../fsm/testdata/versions/level-1/settings.json")
	filled, bad := schema.Decode(text)
	if err != nil || bad != nil {
		t.Fatal(err, bad)
	}
	for name, values := range filled {
		e := fsm.EntityNamed(filepath.Dir(name))
		optional := func(f *schema.Field) bool { return !f.Required }
		set, unset := e.Fields().Where(optional), e.Fields().Where(optional)
		if err := set.Load(values.(map[string]any)); err != nil {
			t.Fatal(err)
		}
		for _, change := range [][2]schema.Fields{{set, unset}, {unset, set}} {
			changes := settings.Diff(change[0], change[1])
			args := regexp.MustCompile(`(?:[^ ']|'[^']*')+`).FindAllString(settings.Undo(changes), -1)
			for i := range args {
				args[i] = strings.ReplaceAll(args[i], "'", "")
			}
			back, err := given(t, e.Kind, args...)
			if err != nil || len(back) != len(changes) || len(back.Unlike(change[0])) > 0 {
				t.Errorf("%s: %v is no way back: %v, %v", name, args, settings.Diff(change[0], back), err)
			}
		}
	}
}

func TestQuote(t *testing.T) {
	for text, want := range map[string]string{"": "''", "a,b": "a,b", "a b": "'a b'", "it's": `'it'\''s'`} {
		if got := settings.Quote(text); got != want {
			t.Errorf("%q: %s", text, got)
		}
	}
}
