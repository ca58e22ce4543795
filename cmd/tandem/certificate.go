package main

import (
	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/render"
	"tandem/fsm/core"
	"tandem/node/client"
)

func (a *app) certificateCommand() *cobra.Command {
	type C = client.Certificate
	n := a.noun(core.SubjectCertificate)
	show := n.show(func(t target) error {
		_, err := showObject(a, t, []render.Column[C]{
			cli.Col("EXPIRES", func(c C) any { return c.Expires }),
			cli.Col("NEXT ORDER", func(c C) any { return c.NextOrder }),
			cli.Col("ERROR", func(c C) any { return c.Error }),
		})
		return err
	})
	return n.group(n.list(), show, n.create(), n.set(), n.remove())
}

func (a *app) signingKeyCommand() *cobra.Command {
	type K = client.SigningKey
	n := a.noun(core.SubjectSigningKey)
	show := n.show(func(t target) error {
		_, err := showObject(a, t, []render.Column[K]{
			cli.Col("SIGNER", func(k K) any { return k.Signer }),
			cli.Col("EXPIRES", func(k K) any { return k.Expires }),
		})
		return err
	})
	return n.group(n.list(), show, n.create(), n.set(), n.remove())
}
