package main

import (
	"fmt"
	"slices"

	"tandem/cmd/tandem/internal/settings"
	"tandem/node/client"
)

// besides returns a test for the entries that have the same number, list and scope as b.
func besides(b client.BlacklistEntry) func(client.BlacklistEntry) bool {
	return func(o client.BlacklistEntry) bool {
		return o.Number == b.Number && o.List == b.List && o.Scope == b.Scope
	}
}

// hasEntry reports whether one of the entries has the same key as b, so that b would replace it.
func hasEntry(entries []client.BlacklistEntry, b client.BlacklistEntry) bool {
	return slices.ContainsFunc(entries, func(o client.BlacklistEntry) bool { return besides(b)(o) && o.Account == b.Account })
}

// entryCommand returns a command line that names exactly one blacklist entry.
func entryCommand(verb string, b client.BlacklistEntry) string {
	line := fmt.Sprintf("tandem blacklist %s %s --list %s", verb, settings.Quote(b.Number), b.List)
	if b.Scope != "" {
		line += " --scope " + settings.Quote(b.Scope)
	}
	if b.Account != "" {
		line += " --account " + settings.Quote(b.Account)
	}
	return line
}

// blockUndo returns the command line that removes a new blacklist entry, and none of the number's earlier entries. It returns
// "" if the entry has replaced an earlier entry, because the removal would lift that block too.
func blockUndo(before []client.BlacklistEntry, added client.BlacklistEntry) string {
	switch {
	case hasEntry(before, added):
		return ""
	case added.Account == "" && slices.ContainsFunc(before, besides(added)):
		added.Account = "*"
	}
	return entryCommand("rm", added)
}

// unblockUndo returns the command line that restores the blacklist after a removal, given a number's entries before and after
// it. Only a single permanent entry that was added by hand can be restored exactly. For anything else, it returns "".
func unblockUndo(before, after []client.BlacklistEntry) string {
	removed := slices.DeleteFunc(slices.Clone(before), func(b client.BlacklistEntry) bool { return hasEntry(after, b) })
	if len(removed) != 1 || !removed[0].Manual || !removed[0].Until.IsZero() {
		return ""
	}
	b := removed[0]
	line := entryCommand("add", b) + " --forever"
	if b.Direction != "" {
		line += " --direction " + b.Direction
	}
	if b.Memo != "" {
		line += " --memo=" + settings.Quote(b.Memo)
	}
	return line
}
