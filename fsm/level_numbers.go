package fsm

import (
	"fmt"
	"slices"
	"strings"

	"tandem/fsm/cards"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/fraud"
	"tandem/fsm/ledger"
	"tandem/fsm/lists"
	"tandem/fsm/number"
	"tandem/fsm/rates"
	"tandem/fsm/table"
)

// numberChanges collects the objects whose calls change with the way in which numbers are read.
type numberChanges struct {
	state    *State
	about    core.Subject    // the object that is being examined
	blocking map[string]bool // the number lists that block calls
	short    []string        // the short emergency numbers
	prices   rates.Replay
	all      []core.LevelChange
}

// numberLevelChanges lists these objects in the order of their entities and IDs.
func (s *State) numberLevelChanges() []core.LevelChange {
	if s.env.Since(core.LevelNumberPlans) {
		return nil
	}
	c := numberChanges{state: s, blocking: map[string]bool{lists.DoNotOriginate: true}, short: s.Lists.ShortEmergencies(), prices: s.Rates.Replay()}
	for _, kind := range []core.SubjectKind{ // number lists follow the objects that use them
		core.SubjectAccount, core.SubjectMapping, core.SubjectRouting, core.SubjectPhone, core.SubjectTimeRule, core.SubjectCardBatch,
		core.SubjectFraudRule, core.SubjectNumberList, core.SubjectNetworkList, core.SubjectLookup, core.SubjectRateTable,
	} {
		for page := s.env.Store(kind).Page("", table.MaxPage); len(page) > 0; page = s.env.Store(kind).Page(c.about.ID, table.MaxPage) {
			for _, r := range page {
				c.about = r.Subject()
				c.record(r)
			}
		}
	}
	return c.all
}

func (c *numberChanges) add(g core.Gate, change, keep string) {
	c.all = append(c.all, core.LevelChange{Gate: g, Object: c.about.String(), Change: change, Keep: keep})
}

// set returns the command that changes the object with the given flags.
func (c *numberChanges) set(flags string) string {
	name, role := EntityOf(c.about.Kind).Command()
	return fmt.Sprintf("tandem %s set %s%s %s", name, c.about.ID, role, flags)
}

func (c *numberChanges) record(r core.Record) {
	switch r := r.(type) {
	case *ledger.Account:
		c.policy(&r.Policy, slices.ContainsFunc(r.Layers, func(l ledger.Layer) bool { return len(l.BlockCallee) > 0 }))
	case *cards.Batch:
		c.policy(&r.Policy, false)
	case *directory.MappingGateway:
		c.rules(&r.Rules)
		c.porting(&r.Profile)
		c.emergencyForms(r)
	case *directory.Phone:
		c.rules(&r.Rules)
		c.porting(&r.Profile)
		c.emergencyForms(r.Ingress())
	case *directory.RoutingGateway:
		c.rules(&r.Rules)
	case *directory.TimeRule:
		c.rules(&r.Rules)
	case *fraud.FraudRule:
		c.blocking[r.List] = true
		c.types("--types", r.Types)
		c.prefixes(len(r.Prefixes) > 0 && r.Prefixes[0] != "")
	case *lists.NumberList:
		c.numberList(r)
	case *lists.NetworkList:
		if r.Expires != 0 && len(r.Networks) > 0 && r.ExpiresWithFeed() {
			c.add(core.LevelFeedExpiry, "its expiry no longer lifts the networks that were added by hand", c.set("--networks ''")+", after the expiry")
		}
	case *directory.Lookup:
		if r.Table != "" {
			c.add(core.LevelRoutingNumbers, "a routing number in its table gets the callee's country code, or fails the lookup if it is in another country",
				"tandem gateway set GATEWAY --callee-table "+r.Table+", if the table is meant to send calls to other countries")
		}
	case *rates.RateTable:
		c.emergencyPrices(r)
		if c.pricesWithinCountries(r) {
			c.add(core.LevelNumberPlans, "a number with a trunk 0 after its country code is priced and sent without the 0",
				"tandem rate set "+r.ID+" 440 PRICE, for each country code whose 0 must stay")
		}
	}
}

func (c *numberChanges) policy(p *lists.Policy, layered bool) {
	c.blocking[p.CallerBlack], c.blocking[p.CalleeBlack] = true, true
	c.types("--deny-types", p.Rights.DenyTypes)
	c.prefixes(len(p.BlockCallee) > 0 || layered)
}

func (c *numberChanges) rules(r *directory.NumberRules) {
	c.blocking[r.CallerBlack], c.blocking[r.CalleeBlack] = true, true
	c.types("--deny-types", r.Rights.DenyTypes)
	c.prefixes(len(r.DenyCaller)+len(r.DenyCallee)+len(r.DenyForwarder)+len(r.DenyPairs) > 0)
}

func (c *numberChanges) types(flag string, types []lists.AreaType) {
	if slices.ContainsFunc(types, func(t lists.AreaType) bool { return t != lists.AreaSatellite }) {
		c.add(core.LevelNumberTypes, "its number types come from the numbering plans, so a number outside all areas no longer counts as fixed",
			c.set(flag+" ''")+", and name the prefixes of your areas instead")
	}
}

func (c *numberChanges) prefixes(denies bool) {
	if denies {
		c.add(core.LevelNumberPlans, "the prefixes that it blocks also match if the number or the prefix has a trunk 0 after the country code, or the prefix has 00 or 011",
			"none, because such a call reaches the blocked number; to let it pass, remove the prefix with "+c.set("--help")+
				", or, if 001 must not block China's mobile numbers, put them into an area with --country CN")
	}
}

func (c *numberChanges) porting(p *directory.Profile) {
	if p.Porting.Or(c.state.env.Params.RoutePorted) {
		c.add(core.LevelRoutingNumbers, "a routing number that it sends without the country code is used, and no longer ignored",
			c.set("--routing-number off")+", which ignores all its routing numbers")
	}
}

func (c *numberChanges) numberList(l *lists.NumberList) {
	if !c.blocking[l.Name] {
		return
	}
	c.add(core.LevelNumberPlans, "it also blocks its numbers with a trunk 0 after the country code, or with extra digits at the end, and its entries match without 00, 011 or a trunk 0",
		"tandem blacklist add NUMBER --allow, for each longer number that must pass")
	var wildcards []string
	for _, entry := range l.Numbers {
		if _, ok := number.WildcardIn(entry); ok {
			wildcards = append(wildcards, "'"+entry+"'")
		}
	}
	if len(wildcards) > 0 {
		c.add(core.LevelListPatterns, "an entry that ends with * blocks all numbers that start with its digits",
			fmt.Sprintf("tandem number list drop %s %s", l.Name, strings.Join(wildcards, " ")))
	}
}

// pricesWithinCountries reports whether a rate table has a prefix that is longer than its country code.
func (c *numberChanges) pricesWithinCountries(t *rates.RateTable) bool {
	for _, v := range c.state.Rates.RateVersions(t.ID) {
		rows, _ := c.state.Rates.RateChunks(t.ID, v.Version)
		for row := range rows.From("1") {
			if end := number.TrunkEnd(row.Prefix); end > 1 && len(row.Prefix) >= end {
				return true
			}
		}
	}
	return false
}
