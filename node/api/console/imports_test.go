package console

import (
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// layers lists the folders and modules of src from the bottom up. A module may import from its own layer and below.
var layers = []string{"lib", "ui", "screens", "screens/menu", "screens/app", "screens/deferred", "main"}

func layerOf(module string) int {
	return max(slices.Index(layers, module), slices.Index(layers, path.Dir(module)))
}

// importsOf returns the modules that each module imports, statically or on demand. It leaves out "typeof import", which
// loads no code.
func importsOf(t *testing.T) map[string][]string {
	t.Helper()
	files, err := filepath.Glob("src/*/*.ts*")
	if err != nil || len(files) == 0 {
		t.Fatal("no sources: ", err)
	}
	imports, statement := map[string][]string{}, regexp.MustCompile(`(typeof )?(?:from |import[ (])"(\.[^"]+)"`)
	for _, file := range append(files, "src/main.tsx") {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		module := strings.TrimSuffix(strings.TrimPrefix(file, "src/"), path.Ext(file))
		for _, match := range statement.FindAllStringSubmatch(string(source), -1) {
			if match[1] == "" {
				imports[module] = append(imports[module], path.Join(path.Dir(module), match[2]))
			}
		}
	}
	return imports
}

// No module imports from a higher layer, and there is no import cycle.
func TestImportOrder(t *testing.T) {
	imports, checked := importsOf(t), map[string]bool{}
	var visit func(module string, importers []string)
	visit = func(module string, importers []string) {
		if i := slices.Index(importers, module); i >= 0 {
			t.Errorf("import cycle: %s -> %s", strings.Join(importers[i:], " -> "), module)
		}
		if checked[module] {
			return
		}
		checked[module] = true
		for _, imported := range imports[module] {
			if layer := layerOf(imported); layer < 0 || layer > layerOf(module) {
				t.Errorf("%s must not import %s; the order is %v", module, imported, layers)
			}
			visit(imported, append(importers, module))
		}
	}
	for module := range imports {
		visit(module, nil)
	}
}
