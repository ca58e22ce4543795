package plant_test

import (
	"maps"
	"os"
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
	listed, checkers := map[plant.Bug]bool{}, map[string]bool{}
	for line := range strings.Lines(string(text)) {
		if words := strings.Fields(line); len(words) > 4 && words[0] != "#" {
			if listed[plant.Bug(words[0])] = true; words[1] != "demo" {
				checkers[strings.Join(words[4:], " ")] = true
			}
		}
	}
	if got, want := slices.Sorted(maps.Keys(listed)), bugs(t); !slices.Equal(got, want) {
		t.Errorf("seeds.txt has %v, want %v", got, want)
	}
	for _, name := range chaos.Checkers() {
		if !checkers[name] {
			t.Errorf("the checker %q has no planted bug in seeds.txt", name)
		}
	}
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
