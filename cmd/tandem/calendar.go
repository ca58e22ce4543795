package main

import (
	"github.com/spf13/cobra"

	"tandem/fsm/core"
)

func (a *app) calendarCommand() *cobra.Command {
	n := a.noun(core.SubjectCalendar)
	set := n.editing("set", "Create a %s, or change it; what is not given stays", func(target) error { return nil })
	set.Example = `  tandem calendar set de --zone Europe/Berlin --period "peak=mon-fri 08:00-18:00" --day 2026-12-25 --day 2026-12-26=sat`
	aliasFlags(set, map[string]string{"period": "periods", "day": "special"})
	return group("calendar", n.entities[0].Help, n.list(), n.show(nil), n.create(), set, n.remove())
}
