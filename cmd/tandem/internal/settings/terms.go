package settings

import (
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"tandem/fsm/schema"
)

// Term translates the API's name for a setting, value, role or ledger book into the command line's name. It replaces
// "client" with "customer", "vendor" with "carrier", and "agent" with "reseller". For example, is_agent becomes
// is_reseller, and client:acme becomes customer:acme. Text after a colon was chosen by the user and stays unchanged.
func Term(name string) string {
	head, _, _ := strings.Cut(name, ":")
	terms := head
	for _, pair := range [...][2]string{{"client", "customer"}, {"vendor", "carrier"}, {"agent", "reseller"}} {
		terms = strings.ReplaceAll(terms, pair[0], pair[1])
	}
	if terms == head {
		return name // this runs for every flag of every command at each start, so it must not allocate
	}
	return terms + name[len(head):]
}

// FromTerm is the inverse of [Term]. It returns the element of apiValues that Term translates to the given text. If
// there is none, it returns the text unchanged.
func FromTerm(text string, apiValues ...string) string {
	if i := slices.IndexFunc(apiValues, func(v string) bool { return Term(v) == text }); i >= 0 && !slices.Contains(apiValues, text) {
		return apiValues[i]
	}
	return text
}

// UseTerms renames the flags in fs to the command line's terms (see [Term]). The API's names, such as --agent, are
// still accepted.
func UseTerms(fs *pflag.FlagSet) {
	fs.SetNormalizeFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName { return pflag.NormalizedName(Term(name)) })
}

// Text returns the value of a setting as the command line prints it.
func Text(f *schema.Field) string {
	if f.Kind == schema.KindEnum {
		return Term(f.String())
	}
	return f.String()
}
