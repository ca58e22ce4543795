package main

import (
	"cmp"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"tandem/fsm"
)

func (a *app) calendarCommand() *cobra.Command {
	n := a.noun(fsm.SubjectCalendar)
	set := n.editing("set", "Create a %s, or change it; what is not given stays", func(target) error { return nil })
	set.Example = `  tandem calendar set de --zone Europe/Berlin --period "peak=mon-fri 08:00-18:00" --day 2026-12-25 --day 2026-12-26=sat`
	singular := map[string]string{"period": "periods", "day": "special"}
	set.Flags().SetNormalizeFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
		return pflag.NormalizedName(cmp.Or(singular[name], name))
	})
	return group("calendar", n.entities[0].Help, n.list(), n.show(nil), n.create(), set, n.remove())
}
