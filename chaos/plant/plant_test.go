package plant_test

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"tandem/chaos"
	"tandem/chaos/plant"
)

// TestSeeds checks that seeds.txt has a line for every planted bug and for every checker, and none for an unknown bug.
func TestSeeds(t *testing.T) {
	text, err := os.ReadFile("seeds.txt")
	if err != nil {
		t.Fatal(err)
	}
	listed, checkers, demo := map[plant.Bug]bool{}, map[string]bool{}, map[string]bool{}
	for line := range strings.Lines(string(text)) {
		if words := strings.Fields(line); len(words) > 4 && words[0] != "#" {
			if listed[plant.Bug(words[0])] = true; words[1] != "demo" {
				checkers[strings.Join(words[4:], " ")] = true
			} else {
				demo[strings.Join(words[4:], " ")] = true
			}
		}
	}
	if got, want := slices.Sorted(maps.Keys(listed)), bugs(t); !slices.Equal(got, want) {
		t.Errorf("seeds.txt has %v, want %v", got, want)
	}
	for _, name := range names(t, "../../cmd/tandem/lab/verdict", false, `v\.(?:[aA]dd|Fact|AtMost)\("(.+?)"`) {
		if !demo[name] {
			t.Errorf("the verdict's check %q has no planted bug in seeds.txt", name)
		}
	}
	for _, name := range append(chaos.Checkers(), names(t, "../sim", true, `violated\([\w.]+, "(.+?)"`)...) {
		if !checkers[name] {
			t.Errorf("the checker %q has no planted bug in seeds.txt", name)
		}
	}
}

// names returns the texts that a pattern captures in either the tests or the other Go files of a directory.
func names(t *testing.T, dir string, tests bool, pattern string) (all []string) {
	files, _ := filepath.Glob(dir + "/*.go")
	for _, file := range slices.DeleteFunc(files, func(f string) bool { return strings.HasSuffix(f, "_test.go") != tests }) {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range regexp.MustCompile(pattern).FindAllSubmatch(source, -1) {
			all = append(all, string(match[1]))
		}
	}
	if len(all) == 0 {
		t.Errorf("found no checks in %s", dir)
	}
	return all
}

// bugs returns the constants of type Bug, in alphabetical order.
func bugs(t *testing.T) (all []plant.Bug) {
	source, err := os.ReadFile("plant.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, match := range regexp.MustCompile(`Bug = "(.+?)"`).FindAllSubmatch(source, -1) {
		all = append(all, plant.Bug(match[1]))
	}
	slices.Sort(all)
	return all
}

// TestNothingIsPlanted checks that an ordinary build contains no planted bug.
func TestNothingIsPlanted(t *testing.T) {
	for _, b := range bugs(t) {
		if plant.On(b) && os.Getenv("TANDEM_PLANT") == "" {
			t.Errorf("%s is planted", b)
		}
	}
}
