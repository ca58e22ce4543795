package lists

import (
	"fmt"
	"slices"
	"strings"

	"tandem/fsm/core"
	"tandem/fsm/number"
	"tandem/fsm/schema"
)

// patterns holds the entries of a number list that stand for many numbers.
type patterns struct {
	ranges []number.Range // sorted
	// wildcards holds the sorted prefixes of entries such as 4490*. They only block. The * may also be a dialled key, so a
	// list that permits calls matches such an entry literally.
	wildcards []string
}

func patternsOf(l *NumberList) (p patterns) {
	for _, entry := range l.Numbers {
		if prefix, ok := number.WildcardIn(entry); ok {
			p.wildcards = append(p.wildcards, prefix)
		} else if r, ok := number.RangeIn(entry); ok {
			p.ranges = append(p.ranges, r)
		}
	}
	p.ranges, _ = number.Ranges(p.ranges) // RangeIn has checked them
	slices.Sort(p.wildcards)
	return p
}

func (x *indexes) setPatterns(list string, p patterns) {
	if delete(x.patterns, list); len(p.ranges)+len(p.wildcards) > 0 {
		x.patterns[list] = p
	}
}

// maxExamined limits how many users of a list CheckPatterns reads. A million accounts can share one list.
const maxExamined = 1000

// CheckPatterns returns an error if a changed list has a range or a new wildcard that would not have the effect that its
// author expects. It is meant for requests, and not for Apply.
func (s *State) CheckPatterns(l *NumberList) error {
	p, examined := patternsOf(l), 0
	added := slices.DeleteFunc(p.wildcards, func(prefix string) bool { return number.Listed(s.ix.patterns[l.Name].wildcards, prefix) })
	if len(added)+len(p.ranges) > 0 && !s.env.Since(core.LevelListPatterns) {
		return fmt.Errorf("a prefix or a range in a number list needs feature level %d: finish the upgrade, or use a number group", core.LevelListPatterns)
	}
	if len(added) == 0 {
		return nil
	}
	permits := l.Name == Whitelist || l.Name == EmergencyList
	for by := range s.env.ReferrersOf(l.Subject()) {
		if examined++; permits || examined > maxExamined {
			break
		}
		permits = Permits(schema.Of(s.env.Record(by)), l.Name)
	}
	if permits {
		return fmt.Errorf("%s* may be a prefix or a number with a *, and this list permits calls: put it into a number group instead", added[0])
	}
	return nil
}

// Permits reports whether the settings of an object use a number list to permit numbers, for example as a white list. The
// other uses are black lists and the list of a fraud rule.
func Permits(settings schema.Fields, list string) bool {
	return slices.ContainsFunc(settings, func(f *schema.Field) bool {
		return f.Ref == core.ListRef.Ref && f.String() == list && f.Name != "list" && !strings.HasSuffix(f.Name, "_blacklist")
	})
}

// admitRanges rejects the ranges of a list that cannot have any.
func (s *State) admitRanges(l *NumberList) core.Outcome {
	for i, entry := range l.Numbers {
		switch {
		case number.Valid(entry) == nil:
		case !s.env.Since(core.LevelListPatterns):
			return core.Invalidf(fmt.Sprintf("numbers[%d]", i), "%v", number.Valid(entry))
		case l.Name == EmergencyList:
			return core.Invalidf("numbers", "the emergency list cannot have ranges: emergency calls need no balance, so list each number individually")
		}
	}
	return core.Outcome{}
}

// Blocks is like [State.Has] for a list that blocks calls, in which an entry such as 4490* also stands for a prefix.
func (s *State) Blocks(list string, n number.Form) bool {
	return s.Has(list, n) || s.env.Since(core.LevelListPatterns) && n.Under(s.ix.patterns[list].wildcards)
}
