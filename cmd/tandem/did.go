package main

import (
	"github.com/spf13/cobra"

	"tandem/cmd/tandem/inventory"
	"tandem/fsm/core"
)

func (a *app) didCommand() *cobra.Command {
	n := a.noun(core.SubjectDID)
	show := n.show(func(t target) error {
		_, err := showObject(a, t, inventory.StatusColumns())
		return err
	})
	return n.group(append(inventory.Commands(a.Session), show, n.create(), n.set(), n.remove())...)
}
