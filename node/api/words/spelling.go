package words

import (
	"slices"
	"strings"
)

// maxVariants limits the spellings of a name's beginning that [Spelling] follows at a time.
const maxVariants = 8

// Spelling returns the ID that a typed name stands for, whatever its case and the spaces around it. If several IDs differ
// only in case, it prefers the typed spelling, and then lower case to capitals. If none fits, it returns the trimmed name
// and false.
//
// The function next returns the first ID that sorts after its argument, or nothing. Spelling calls it at most 16 times for
// each byte of the name, however many IDs there are.
func Spelling(typed string, exists func(id string) bool, next func(after string) []string) (id string, found bool) {
	if typed = strings.TrimSpace(typed); typed == "" || exists(typed) {
		return typed, typed != ""
	}
	begins := func(prefix string) bool {
		return exists(prefix) || slices.ContainsFunc(next(prefix), func(id string) bool { return strings.HasPrefix(id, prefix) })
	}
	variants := []string{""}
	for _, r := range typed {
		var longer []string
		for _, v := range variants {
			for _, letter := range slices.Compact([]string{strings.ToLower(string(r)), strings.ToUpper(string(r))}) {
				if len(longer) < maxVariants && begins(v+letter) {
					longer = append(longer, v+letter)
				}
			}
		}
		variants = longer
	}
	if i := slices.IndexFunc(variants, exists); i >= 0 {
		return variants[i], true
	}
	return typed, false
}
