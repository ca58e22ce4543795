package settings_test

import (
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"tandem/cmd/tandem/internal/settings"
	"tandem/fsm"
	"tandem/fsm/schema"
)

// The command line accepts its own words and the API's words, and always prints its own words.
func TestTerms(t *testing.T) {
	account := fsm.EntityNamed("account")
	for _, args := range []string{"--type carrier --reseller agent-x", "--type vendor --agent agent-x"} {
		flags := pflag.NewFlagSet("", pflag.ContinueOnError)
		settings.Bind(flags, account)
		if err := flags.Parse(strings.Fields(args)); err != nil {
			t.Fatal(err)
		}
		named, _, err := settings.Given(flags, account)
		if err != nil {
			t.Fatal(err)
		}
		if sent := named.Named("type").String(); sent != "vendor" {
			t.Errorf("%s: the API gets the type %q", args, sent)
		}
		unset := account.Fields().Where(func(f *schema.Field) bool { return named.Named(f.Name) != nil })
		if got, want := settings.Undo(settings.Diff(named, unset)), "--type=carrier --reseller=agent-x"; got != want {
			t.Errorf("%s: printed as %q, want %q", args, got, want)
		}
	}
	if got := settings.Term("client:agent-x"); got != "customer:agent-x" {
		t.Errorf("the book of the customer agent-x is printed as %q", got)
	}
}
