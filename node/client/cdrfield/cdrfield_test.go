package cdrfield

import (
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"tandem/node/client"
)

// releasedNames returns the names of the columns that an output had in version 0.1.0, in their order.
func releasedNames(t *testing.T, o Output) (names []string) {
	text, err := os.ReadFile("testdata/0.1.0/" + map[Output]string{Export: "export.csv", Sinks: "sink.csv", Parquet: "table-parquet.txt"}[o])
	if err != nil {
		t.Fatal(err)
	}
	header, _, _ := strings.Cut(string(text), "\n")
	for _, m := range regexp.MustCompile(`(?:^|,)([^ ,]+)`).FindAllStringSubmatch(header, -1) {
		names = append(names, m[1])
	}
	return names
}

func TestNewColumnsHaveOneName(t *testing.T) {
	plain := regexp.MustCompile(`^[a-z][a-z0-9_]*$`)
	for o := Export; o < Outputs; o++ {
		released := releasedNames(t, o)
		for i, c := range Columns(o) {
			_, inAPI := c.Field.In(API)
			switch {
			case i < len(released):
				if c.Name != released[i] {
					t.Errorf("%s: column %d is %s, but was %s in 0.1.0", o, i+1, c.Name, released[i])
				}
			case c.Name != c.Field.Name:
				t.Errorf("%s: the new column %s must be named %s, like its field", o, c.Name, c.Field.Name)
			case !inAPI || !plain.MatchString(c.Name):
				t.Errorf("%s: the new column %s must be a member of the API's CDR, with a name that SQL accepts", o, c.Name)
			case c.Kind == Duration && strings.HasSuffix(c.Name, "_ms"):
				t.Errorf("%s: the new duration %s is in seconds, so its name must not end in _ms", o, c.Name)
			case o == Parquet && (c.TextAt != nil || c.CallAt != nil || c.Add != nil):
				t.Errorf("%s: the new column %s must not be a stored value, because older files lack it", o, c.Name)
			}
		}
	}
}

func TestColumnsAreComplete(t *testing.T) {
	for o := range Outputs {
		seen := map[string]bool{}
		for i, c := range Columns(o) {
			if position := c.Field.places[o].position; o != API && position != i+1 {
				t.Errorf("%s: %s has position %d, but the next free position is %d", o, c.Name, position, i+1)
			}
			if seen[c.Name] {
				t.Errorf("%s: two columns are named %s", o, c.Name)
			}
			if seen[c.Name] = true; o >= Sinks && c.Text == nil && c.Number == nil {
				t.Errorf("%s: %s has no value that follows from the stored CDR", o, c.Name)
			}
		}
	}
}

// The members of objects are not generated, so their names could differ from the description.
func TestNamesExistInTheAPI(t *testing.T) {
	for _, f := range Fields() {
		if _, ok := f.In(API); !ok {
			continue
		}
		owner := reflect.TypeFor[client.CDR]()
		for member := range strings.SplitSeq(f.Name, ".") {
			for owner.Kind() != reflect.Struct {
				owner = owner.Elem()
			}
			members := slices.Collect(owner.Fields())
			i := slices.IndexFunc(members, func(m reflect.StructField) bool { return strings.Split(m.Tag.Get("json"), ",")[0] == member })
			if i < 0 {
				t.Fatalf("%s: %s has no member %s", f.Name, owner, member)
			}
			owner = members[i].Type
		}
	}
}
