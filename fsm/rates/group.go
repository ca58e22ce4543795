package rates

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"tandem/billing"
	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/schema"
)

// Limits on the origin groups of one version of a rate table. A prefix takes its digits plus one byte.
const (
	MaxGroups     = 1000
	MaxOrigins    = 16 << 10 // bytes in one group
	maxAllOrigins = 64 << 10 // bytes in all groups, including their names
)

// Except starts the origins of a group that holds all callers except those with the listed prefixes.
const Except = "not "

// Group is an origin group: a named set of callers that rows can have a price for. Groups belong to a version of a
// rate table, because each carrier defines its own, and changes them with its rate decks.
type Group struct {
	Name string
	// Origins lists the caller prefixes in ascending order, separated by spaces, such as "33 43 49". The list may start
	// with [Except].
	Origins string
}

// Fields implements [core.Encodable].
func (g *Group) Fields(c *wire.Codec) {
	core.WireName(c, &g.Name)
	wireOrigins(c, &g.Origins)
	c.Extra().End()
}

func wireOrigins(c *wire.Codec, v *string) { c.String(v, MaxOrigins) }

// Groups is a list of origin groups, sorted by name. It is replaced as a whole, and never modified in place.
type Groups []Group

func (gs Groups) search(name string) (int, bool) {
	return slices.BinarySearchFunc(gs, name, func(g Group, name string) int { return strings.Compare(g.Name, name) })
}

// Origins returns the origins of the named group, or "" if there is no such group.
func (gs Groups) Origins(name string) string {
	if i, found := gs.search(name); found {
		return gs[i].Origins
	}
	return ""
}

// With returns a copy of the list in which g is added, or replaces the group with the same name.
func (gs Groups) With(g Group) Groups {
	i, found := gs.search(g.Name)
	rest := gs[i:]
	if found {
		rest = rest[1:]
	}
	return slices.Concat(gs[:i], Groups{g}, rest)
}

// Check returns an error if a group is invalid, or if the groups exceed a limit.
func (gs Groups) Check() error {
	if err := gs.CheckSize(); err != nil {
		return err
	}
	for i, g := range gs {
		if err := g.check(); err != nil {
			return fmt.Errorf("origin group %.*q: %w", core.MaxName, g.Name, err)
		}
		if i > 0 && gs[i-1].Name >= g.Name {
			return errors.New("the origin groups are not sorted by name")
		}
	}
	return nil
}

// CheckSize returns an error if the groups together exceed a limit.
func (gs Groups) CheckSize() error {
	size := 0
	for _, g := range gs {
		size += len(g.Name) + len(g.Origins)
	}
	if size > maxAllOrigins || len(gs) > MaxGroups {
		return fmt.Errorf("a rate table can have at most %d origin groups, with %d digits in total", MaxGroups, maxAllOrigins)
	}
	return nil
}

func (g *Group) check() error {
	switch {
	case BuiltIn(g.Name):
		return errors.New("this name is reserved for a built-in class: choose another name")
	case len(g.Name) > core.MaxName || len(g.Origins) > MaxOrigins:
		return fmt.Errorf("the name can have at most %d characters, and the prefixes %d digits in total", core.MaxName, MaxOrigins)
	}
	last := ""
	for p := range strings.SplitSeq(strings.TrimPrefix(g.Origins, Except), " ") {
		if p <= last || p[0] == '0' || len(p) > billing.MaxPrefix || strings.Trim(p, "0123456789") != "" {
			return fmt.Errorf("invalid caller prefix %.40q: list each prefix once, starting with its country code, such as 49", p)
		}
		last = p
	}
	return schema.CheckText(g.Name)
}

// checkClass returns an error if a row's class is neither built in nor one of the groups.
func (gs Groups) checkClass(class string) error {
	if BuiltIn(class) || gs.Origins(class) != "" {
		return nil
	}
	return fmt.Errorf("origin group %q not found: give the group's caller prefixes, or use one of the classes %s, %s, %s, %s and %s",
		class, Interstate, Intrastate, Indeterminate, InvalidCaller, OtherCallers)
}

// classes holds the origin groups of a version in the form that lookups use.
type classes struct {
	groups     map[string]groupIndex
	surcharges bool // the version has rows of KindSurcharge
}

type groupIndex struct {
	prefixes *billing.Tariff
	except   bool
}

func (v *rateVersion) classes() classes {
	c := classes{surcharges: v.Surcharges, groups: make(map[string]groupIndex, len(v.Groups))}
	for _, g := range v.Groups {
		list, except := strings.CutPrefix(g.Origins, Except)
		all := strings.Fields(list)
		prefixes, err := billing.BuildTariffOf(len(all), func(i int) billing.Row { return billing.Row{Prefix: all[i]} }, nil)
		if err != nil {
			panic("fsm: origin groups are checked before they are stored: " + err.Error())
		}
		c.groups[g.Name] = groupIndex{prefixes, except}
	}
	return c
}

// rank returns how specifically an origin group describes a caller, or rankNone if the caller is not in the group.
func (c *classes) rank(group, caller string) rank {
	g := c.groups[group]
	switch _, length, listed := g.prefixes.Lookup(caller); {
	case listed == g.except:
		return rankNone
	case g.except:
		return rankExcept
	default:
		return rankGroup + rank(length)
	}
}

// note records in a version that it has the given row.
func (v *rateVersion) note(r *RateRow) {
	v.Classes, v.Surcharges = v.Classes || r.Class != "", v.Surcharges || r.Kind == KindSurcharge
	v.Locks = v.Locks || r.Kind == KindLocked
}

// putVersion stores a version, and keeps count of the versions that have classes.
func (s *State) putVersion(k core.VersionKey, v rateVersion) {
	s.ix.countFeatures(&v, +1)
	if old := s.versions.Get(k); old != nil {
		s.ix.countFeatures(old, -1)
	}
	s.versions.Put(k, v)
}

// countFeatures adds a version to the counts of versions with classes and with locks, or removes it if sign is -1.
func (x *indexes) countFeatures(v *rateVersion, sign int) {
	if v.Classes {
		x.classed += sign
	}
	if v.Locks {
		x.locking += sign
	}
}

// HasClasses reports whether any price in any rate table depends on the caller. If none does, a [Query] needs no caller.
func (s *State) HasClasses() bool { return s.ix.classed > 0 }

// ByCaller reports whether the locks of a rate table or the prices of its current version depend on the caller.
func (s *State) ByCaller(table string) bool {
	return s.current(table).Classes || s.locksOf(table) != nil && s.tables.Get(table).LocksByCaller
}

// Groups returns the origin groups of a rate table's current version.
func (s *State) Groups(table string) Groups { return s.current(table).Groups }

// current returns a rate table's current version, or the zero version if there is none.
func (s *State) current(table string) (v rateVersion) {
	if t := s.tables.Get(table); t != nil {
		if found := s.versions.Get(core.VersionKey{Table: table, Version: t.versionAt(s.env.Now)}); found != nil {
			v = *found
		}
	}
	return v
}
