package readiness

import (
	"fmt"
	"slices"

	"tandem/fsm/cards"
	"tandem/fsm/core"
	"tandem/fsm/dids"
	"tandem/fsm/directory"
	"tandem/fsm/fraud"
	"tandem/fsm/ivr"
	"tandem/fsm/lists"
	"tandem/fsm/stir"
)

func (c *check) did(n *dids.DID) {
	if n.Account == "" {
		return
	}
	c.add(c.DIDs.Gaps(n)...)
	if n.Target.Forward != "" {
		c.prices(c.Ledger.FindAccount(n.Account), "")
	}
}

// Diverts reports whether a DID, which may be nil, keeps the callers of a number away from the access number of that name.
func Diverts(n *dids.DID, access string) bool {
	return n != nil && n.Account != "" && !n.Gone && n.Target.Menu != access && n.Fallback.Menu != access
}

func (c *check) accessNumber(*ivr.AccessNumber) {
	if n := c.DIDs.Find(c.about.ID); Diverts(n, c.about.ID) {
		g := core.Blocker(n.Subject(), "access_number", "Nobody who dials this number reaches it, because it is a rented DID whose calls go elsewhere.",
			"Send the calls of the DID to this access number, or choose another number.")
		g.Blocks = !c.usedBy(core.SubjectDID) // another DID can still lead to it
		c.add(g)
	} else if !c.usedBy(core.SubjectDID) {
		at := core.Subject{Kind: core.SubjectDID}
		if n := c.DIDs.Find(c.about.ID); n != nil {
			at = n.Subject()
		}
		c.add(core.Caution(at, "access_number", "Only your own customers can call it, because no DID leads to it.", "Send the calls of a DID to it."))
	}
}

func (c *check) boundNumber(*cards.BoundNumber) { c.needsAccessNumber() }

func (c *check) needsAccessNumber() {
	if !exists(c, core.SubjectAccessNumber, func(n *ivr.AccessNumber) bool { return n.Service != ivr.ServiceEcho }) {
		c.add(core.Blocker(core.Subject{Kind: core.SubjectAccessNumber}, "",
			"There is no access number that callers can dial to use it.", "Add an access number for calling cards."))
	}
}

func (c *check) emptyList(list core.Subject) bool {
	l, ok := c.Record(list).(*lists.NumberList)
	return ok && len(l.Numbers)+len(l.Groups) == 0
}

func (c *check) numberList(l *lists.NumberList) {
	if !slices.Contains([]string{lists.EmergencyList, lists.Whitelist, lists.DoNotOriginate}, l.Name) {
		c.needsUser(core.SubjectMapping, "callee_blacklist", "Choose it as a blacklist or whitelist of a gateway or phone.")
	}
}

func (c *check) numberGroup(g *lists.NumberGroup) {
	c.hasNumbers(g.Table)
	c.needsUser(core.SubjectNumberList, "groups", "Add it to a number list.")
}

func (c *check) numberTable(t *lists.NumberTable) {
	c.hasNumbers(t.ID)
	c.needsUser(core.SubjectLookup, "table", "Choose it in a lookup, a number group or a dial plan.")
}

func (c *check) hasNumbers(table string) {
	if t, ok := c.Record(core.Subject{Kind: core.SubjectNumberTable, ID: table}).(*lists.NumberTable); ok && t.Active.Version == 0 {
		c.add(core.Caution(t.Subject(), "", fmt.Sprintf("Number table %q is empty, so it matches nothing.", t.ID), "Import a file of numbers."))
	}
}

func (c *check) networkList(l *lists.NetworkList) {
	c.expired("expires", l.Expires)
	c.hasNumbers(l.Table)
}

func (c *check) lookup(l *directory.Lookup) {
	if !l.Disabled {
		c.hasNumbers(l.Table)
	}
}

func (c *check) fraudRule(r *fraud.FraudRule) {
	if list := (core.Subject{Kind: core.SubjectNumberList, ID: r.List}); !r.Disabled && c.emptyList(list) {
		c.add(core.Caution(list, "numbers", "Its list of destinations is empty.", "Add numbers to the list, or choose another list."))
	}
}

func (c *check) signingKey(k *stir.SigningKey) {
	if !k.Disabled {
		c.needsUser(core.SubjectAccount, "signing_key", "Choose it in an account or a routing gateway.")
	}
}
