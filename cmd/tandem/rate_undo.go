package main

import (
	"fmt"
	"strconv"

	"tandem/cmd/tandem/internal/settings"
	"tandem/node/client"
)

// rateUndo returns the command line for the undo of a rate's change, or "" if the API has found no exact undo.
func rateUndo(table, prefix string, u *client.RateUndo) string {
	if u == nil {
		return ""
	}
	c, line := &u.Change, fmt.Sprintf("tandem rate close %s %s", settings.Quote(table), settings.Quote(prefix))
	flag := func(name, value string) { line += " --" + name + " " + settings.Quote(value) }
	if !u.Close {
		line = fmt.Sprintf("tandem rate set %s %s %s", settings.Quote(table), settings.Quote(prefix), c.Price)
		if c.First != 0 {
			flag("increments", fmt.Sprintf("%d/%d", c.First, c.Next))
		}
		flag("connect-fee", c.ConnectFee.String())
		flag("minimum", strconv.Itoa(int(*c.Minimum)))
		flag("free", strconv.Itoa(int(*c.Free)))
		flag("sections", *c.Sections)
		flag("area", *c.Area)
	}
	for _, f := range [...][2]string{{"kind", c.Kind}, {"class", c.Class}, {"hours", c.Period}, {"from", c.From}} {
		if f[1] != "" {
			flag(f[0], f[1])
		}
	}
	return line
}

// importUndo returns the command line that reverts an import, given the rate table before and after it. It returns "" if a
// rollback would not restore everything: a saved import profile, or a scheduled version that the import has replaced. In a
// table with a notice period, the rollback could be rejected as an increase.
func importUndo(before, after client.RateTable, done client.Import) string {
	rollback := "tandem rate rollback " + settings.Quote(after.ID)
	switch {
	case done.Version == 0 || done.Saved || after.NoticeDays > 0 || before.ID != after.ID:
	case done.Pending && after.Pending == before.Pending+1:
		return fmt.Sprintf("%s --version %d", rollback, done.Version)
	case !done.Pending && after.Version == done.Version && after.Previous == before.Version && before.Version != 0:
		return rollback
	}
	return ""
}
