package main

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var recordAs = flag.String("record", "", "write the interface of this code as the record of the given `version`")

func recordFile(version string) string { return "testdata/interface/" + version + ".txt" }

// item is something that users' files and programs can rely on, such as a flag. Its owner is the command, operation,
// schema or table that it belongs to. The item with an empty name stands for the owner itself.
type item struct{ kind, owner, name string }

// listing is an interface. It holds the facts about each item, such as its type, its unit and its allowed values.
type listing map[item][]string

// required is the only fact that breaks programs when it is added. All other facts break programs when they are removed.
const required = "required"

// add adds an item with the facts that are not empty.
func (l listing) add(kind, owner, name string, facts ...string) {
	at := item{kind, owner, name}
	facts = slices.DeleteFunc(slices.Concat(l[at], facts), func(f string) bool { return f == "" })
	l[at] = slices.Compact(slices.Sorted(slices.Values(facts)))
}

func factIf(holds bool, fact string) string {
	if holds {
		return fact
	}
	return ""
}

// each returns one fact for each value, such as "value udp".
func each(prefix string, values []string) (facts []string) {
	for _, v := range values {
		facts = append(facts, prefix+" "+v)
	}
	return facts
}

var unitWord = regexp.MustCompile(`(?:^|\b(?:in|many|of) )(milliseconds|seconds|minutes|hours|days|bytes|percent)\b`)

// unitsIn returns the units that the description of a number names.
func unitsIn(description string) (facts []string) {
	for _, m := range unitWord.FindAllStringSubmatch(strings.ToLower(description), -1) {
		facts = append(facts, "in "+m[1])
	}
	return facts
}

// String returns the sorted lines "KIND | OWNER | NAME | FACT; FACT".
func (l listing) String() string {
	var lines []string
	for at, facts := range l {
		lines = append(lines, strings.Join([]string{at.kind, at.owner, at.name, strings.Join(facts, "; ")}, " | "))
	}
	slices.SortFunc(lines, func(a, b string) int { return slices.Compare(strings.Split(a, " | "), strings.Split(b, " | ")) })
	return strings.ReplaceAll(strings.Join(lines, "\n")+"\n", " \n", "\n")
}

func parseListing(t *testing.T, text string) listing {
	l := listing{}
	for line := range strings.Lines(text) {
		cells := strings.Split(strings.TrimSpace(line)+" ", " | ")
		if len(cells) != 4 {
			t.Fatalf("invalid line in a record: %q", line)
		}
		l.add(cells[0], cells[1], cells[2], strings.Split(strings.TrimSpace(cells[3]), "; ")...)
	}
	return l
}

// currentInterface derives the listing from the code.
func currentInterface(t *testing.T) listing {
	l, api := listing{}, readOpenAPI(t)
	l.addCommand(commandTree())
	l.addExitCodes()
	l.addAPI(api)
	l.addNodeKeys()
	l.addApplyKeys(t)
	l.addParameters()
	l.addMetrics(t)
	l.addCommandColumns(t, api)
	l.addFileColumns(t, api)
	l.addReportColumns(t)
	return l
}

// breaks describes each difference that would break a program written for old, and that has no upgrade step.
func breaks(old, now listing, steps [][]string) (found []string) {
	owners := func(l listing) map[item]bool {
		set := map[item]bool{}
		for at := range l {
			set[item{at.kind, at.owner, ""}] = true
		}
		return set
	}
	oldOwners, nowOwners := owners(old), owners(now)
	report := func(at item, what string) {
		names := []string{at.name, at.owner}
		if at.name == "" {
			names = names[1:]
		}
		if !slices.ContainsFunc(steps, func(step []string) bool { return len(without(names, step)) == 0 }) {
			found = append(found, fmt.Sprintf("%s `%s`: %s", at.kind, strings.Join(names, "` of `"), what))
		}
	}
	for at, facts := range old {
		current, exists := now[at]
		switch owner, lost := (item{at.kind, at.owner, ""}), without(facts, append([]string{required}, current...)); {
		case !nowOwners[owner]:
			report(owner, "is gone")
		case !exists:
			report(at, "is gone")
		case len(lost) > 0:
			report(at, fmt.Sprintf("is no longer %q, but %q", lost, without(current, facts)))
		}
	}
	for at, facts := range now {
		if slices.Contains(facts, required) && !slices.Contains(old[at], required) && oldOwners[item{at.kind, at.owner, ""}] {
			report(at, "has become required")
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(found)))
}

func without(list, unwanted []string) []string {
	return slices.DeleteFunc(slices.Clone(list), func(s string) bool { return slices.Contains(unwanted, s) })
}

// Everything that a release offered must still be there, unless the changelog has an upgrade step for it.
func TestInterfaceOfReleases(t *testing.T) {
	now := currentInterface(t)
	if *recordAs != "" {
		f, err := os.OpenFile(recordFile(*recordAs), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
		if err != nil {
			t.Fatalf("a release is recorded only once: %v", err)
		}
		_, err = f.WriteString(now.String())
		if err := errors.Join(err, f.Close()); err != nil {
			t.Fatal(err)
		}
		return
	}
	changelog := readText(t, changelogFile)
	releases := regexp.MustCompile(`(?m)^## (\d\S*)`).FindAllStringSubmatch(changelog, -1)
	if len(releases) == 0 {
		t.Fatal("CHANGELOG.md lists no release")
	}
	for _, m := range releases {
		old := parseListing(t, readText(t, recordFile(m[1])))
		if found := breaks(old, now, stepsSince(changelog, m[1])); found != nil {
			t.Errorf("programs for version %s would break. Undo each change, or give it an upgrade step as CONTRIBUTING.md "+
				"describes in \"Changing the interface\":\n%s", m[1], strings.Join(found, "\n"))
		}
	}
}

// Each kind of item in the real record is guarded, and only a step with the right names excuses a change.
func TestInterfaceBreaksAreFound(t *testing.T) {
	text := readText(t, recordFile("0.1.0"))
	old := parseListing(t, text)
	if old.String() != text || breaks(old, old, nil) != nil {
		t.Fatal("the record is not in its sorted form, or differs from itself")
	}
	for at, fact := range map[item]string{
		{"command", "tandem account topup", ""}:         "accepts 2 arguments",
		{"command", "tandem gateway", ""}:               "alias gw",
		{"command", "tandem cdr search", "--limit"}:     "int",
		{"exit code", "tandem", "no leader"}:            "4",
		{"operation", "GET /cdrs", "mode"}:              "value card",
		{"request", "AccountSettings", "advance"}:       "string",
		{"response", "CDR", "duration"}:                 "format double",
		{"node key", "sip", "commit_wait"}:              "duration",
		{"apply key", "account", "advance"}:             "amount",
		{"parameter", "SS_SIP_TIMEOUT_INVITE", ""}:      "in s",
		{"metric", "tandem_calls_total", ""}:            "counter",
		{"column", "GET /cdrs/export", "fee"}:           "position 10",
		{"column", "tandem cdr sink", "duration_ms"}:    "postgres bigint",
		{"column", "tandem cdr history cdrs", "charge"}: "DECIMAL(18, 6)",
		{"column", "tandem report profit", "revenue"}:   "number",
	} {
		removed, changed, extended := maps.Clone(old), maps.Clone(old), maps.Clone(old)
		delete(removed, at)
		changed[at] = append(without(old[at], []string{fact}), "something else")
		extended.add(at.kind, at.owner, at.name, "something else")
		extended.add(at.kind, at.owner, "new")
		extended.add(at.kind, "new", "new", required)
		if found := breaks(old, extended, nil); found != nil {
			t.Errorf("%v: additions are reported: %q", at, found)
		}
		demanding := maps.Clone(old)
		demanding.add(at.kind, at.owner, at.name, required)
		wrong := [][]string{{at.name, "another owner"}, {factIf(at.name != "", at.owner), "another name"}}
		for what, now := range map[string]listing{"removed": removed, "changed": changed, "required": demanding} {
			if found := breaks(old, now, wrong); len(found) != 1 || !strings.Contains(found[0], at.owner) {
				t.Errorf("%v %s: found %q", at, what, found)
			}
			if found := breaks(old, now, [][]string{{at.owner, at.name}}); found != nil {
				t.Errorf("%v %s, with an upgrade step: found %q", at, what, found)
			}
		}
	}
}
