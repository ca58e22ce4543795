package main

import (
	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/fsm/core"
)

func (a *app) calendarCommand() *cobra.Command {
	n := a.noun(core.SubjectCalendar)
	set := n.editing("set", "Create or change %s", func(target) error { return nil })
	set.Example = `  tandem rate calendar set de --zone Europe/Berlin --period "peak=mon-fri 08:00-18:00" --day 2026-12-25 --day 2026-12-26=sat`
	cli.AliasFlags(set, map[string]string{"period": "periods", "day": "special"})
	return n.group(n.list(), n.show(nil), n.create(), set, n.remove())
}
