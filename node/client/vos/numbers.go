package vos

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"tandem/fsm/number"
	"tandem/node/client"
)

// List splits a list at its commas. It removes spaces around the items, and leaves out empty items.
func List(text string) (items []string) {
	for item := range strings.SplitSeq(text, ",") {
		if item = strings.TrimSpace(item); item != "" {
			items = append(items, item)
		}
	}
	return items
}

// Prefixes parses a list of prefixes such as "44,49", and sorts it. It rejects *, which VOS3000 may treat as a wildcard
// while Tandem would match it literally.
func Prefixes(text string) ([]string, error) {
	if strings.Contains(text, "*") {
		return nil, errors.New("wildcards in prefixes are not supported: list each prefix")
	}
	return number.Prefixes(List(text))
}

// Filter translates a list of prefixes and its "allow" flag to an allow list and a deny list. An empty list restricts
// nothing, whatever the flag says.
func Filter(text string, allowed bool) (allow, deny []string, err error) {
	prefixes, err := Prefixes(text)
	if allowed {
		return prefixes, nil, err
	}
	return nil, prefixes, err
}

// FormatFilter is the inverse of [Filter]. It returns an error if both lists have prefixes, or if a list has the empty
// prefix, which matches all numbers.
func FormatFilter(allow, deny []string) (text string, allowed bool, err error) {
	switch {
	case slices.Contains(allow, "") || slices.Contains(deny, ""):
		return "", false, errors.New("a VOS3000 list cannot hold the empty prefix")
	case len(deny) == 0:
		return strings.Join(allow, ","), true, nil
	case len(allow) == 0:
		return strings.Join(deny, ","), false, nil
	}
	return "", false, errors.New("a VOS3000 list cannot hold both allowed and blocked prefixes")
}

// Plan translates rewrite rules such as "00:,0:44;49" to a dial plan. Semicolons separate the targets of one rule.
func Plan(text string) (plan []client.Transform, _ error) {
	for _, rule := range List(text) {
		from, to, ok := strings.Cut(rule, ":")
		if !ok || strings.HasPrefix(from, "~") {
			return nil, fmt.Errorf("invalid rewrite rule %q: write FROM:TO, such as 0:44", rule)
		}
		plan = append(plan, client.Transform{From: from, To: strings.ReplaceAll(to, ";", ",")})
	}
	if _, err := number.CompileSent(rulesOf(plan)); err != nil {
		return nil, err
	}
	return plan, nil
}

func rulesOf(plan []client.Transform) (rules []number.Rule) {
	for _, t := range plan {
		rules = append(rules, number.Rule(t))
	}
	return rules
}

// FormatPlan is the inverse of [Plan]. It returns an error if the dial plan has a regular expression.
func FormatPlan(plan []client.Transform) (string, error) {
	var rules []string
	for _, t := range plan {
		if strings.HasPrefix(t.From, "~") {
			return "", fmt.Errorf("a VOS3000 rewrite rule cannot hold the regular expression %q", t.From)
		}
		rules = append(rules, t.From+":"+strings.ReplaceAll(t.To, ",", ";"))
	}
	return strings.Join(rules, ","), nil
}
