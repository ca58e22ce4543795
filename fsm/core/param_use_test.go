package core

import (
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"
)

// TestEveryParameterIsRead fails if a system parameter has no effect. Each parameter's field must be read somewhere
// outside the registry and the tests.
func TestEveryParameterIsRead(t *testing.T) {
	read := map[string]bool{}
	reading := regexp.MustCompile(`(?:[pP]arams(?:\.Load)?(?:\(\))?|[^&]\bp)\.([A-Z]\w*)`)
	for _, root := range []string{"..", "../../node"} {
		err := filepath.WalkDir(root, func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			text, err := os.ReadFile(path)
			for _, m := range reading.FindAllSubmatch(text, -1) {
				read[string(m[1])] = true
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	params := new(Params)
	for _, p := range Registry() {
		offset := reflect.ValueOf(p.field(params)).Pointer() - reflect.ValueOf(params).Pointer()
		for _, f := range reflect.VisibleFields(reflect.TypeFor[Params]()) {
			if f.Offset <= offset && offset < f.Offset+f.Type.Size() && !read[f.Name] {
				t.Errorf("%s has no effect: nothing reads Params.%s", p.Name, f.Name)
			}
		}
	}
}
