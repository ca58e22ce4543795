package main

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"tandem/cmd/tandem/manual"
)

const changelogFile = "../../CHANGELOG.md"

func readText(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

var (
	// stepSubject matches the part of a list item before its first colon. A colon in backquotes does not count.
	stepSubject = regexp.MustCompile("(?m)^\\* ((?:`[^`\n]+`|[^`:\n]|\n  )+):(?: |\n  )\\S")
	backquoted  = regexp.MustCompile("`([^`]+)`")
)

// stepsSince returns the upgrade steps of the versions that a changelog lists above the given version, or of all versions
// if it is empty. A step is a list item under the heading "Upgrade steps". It is returned as the names in backquotes
// before its first colon, so the names of replacements are not among them.
func stepsSince(changelog, version string) (steps [][]string) {
	for _, section := range strings.Split(changelog, "\n## ")[1:] {
		if strings.Fields(section)[0] == version {
			break
		}
		_, list, _ := strings.Cut(section, "\n### Upgrade steps\n")
		list, _, _ = strings.Cut(list, "\n#")
		for _, item := range stepSubject.FindAllStringSubmatch(list, -1) {
			var names []string
			for _, m := range backquoted.FindAllStringSubmatch(item[1], -1) {
				names = append(names, m[1])
			}
			steps = append(steps, names)
		}
	}
	return steps
}

func TestUpgradeStepsAreParsed(t *testing.T) {
	const changelog = "# Changelog\n\n## Unreleased\n\n### Changes\n\n* `mentioned`: not a step.\n\n" +
		"### Upgrade steps\n\n* `a:b` of `c`\n  and `d`: use `replacement`.\n* `no advice`\n* `empty advice`:\n\n" +
		"### Later\n\n* `later`: not a step.\n\n" +
		"## 0.2.0 (2027-02-01)\n\n### Upgrade steps\n\n* `older`: use `replacement`.\n\n## 0.1.0\n"
	for version, want := range map[string][][]string{
		"0.2.0": {{"a:b", "c", "d"}},
		"0.1.0": {{"a:b", "c", "d"}, {"older"}},
	} {
		if got := stepsSince(changelog, version); !slices.EqualFunc(got, want, slices.Equal) {
			t.Errorf("since %s: got %q, want %q", version, got, want)
		}
	}
}

// An operator who has only the binary must find each upgrade step too.
func TestUpgradeStepsAreInTheManual(t *testing.T) {
	page, _ := manual.Find("upgrading")
	for _, name := range slices.Concat(stepsSince(readText(t, changelogFile), "")...) {
		if !strings.Contains(page.Text, "`"+name+"`") {
			t.Errorf("CHANGELOG.md has an upgrade step for `%s`, which manual/upgrading.md does not name", name)
		}
	}
}

// The newest section of the changelog describes the version in the source.
func TestChangelogMatchesTheVersion(t *testing.T) {
	newest := strings.Split(readText(t, changelogFile), "\n## ")[1]
	number, suffix, _ := strings.Cut(release, "-")
	want := number + " "
	if suffix != "" {
		want = "Unreleased\n\nThis will be version " + number + ","
	}
	if !strings.HasPrefix(newest, want) {
		t.Errorf("the version is %s, so the newest section of CHANGELOG.md must start with %q", release, want)
	}
}
