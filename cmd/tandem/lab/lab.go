// Package lab holds the commands that test a cluster: demo, load, chaos and bench.
//
// It reads flags and prints results. It never places calls or injects faults itself, because its sub-packages do that
// work. The program adds [Commands] to its command tree.
package lab

import (
	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
)

// commands implements the commands that test a cluster.
type commands struct{ *cli.Session }

// Commands returns the commands demo and lab.
func Commands(s *cli.Session) []*cobra.Command {
	a := commands{s}
	return []*cobra.Command{
		a.demoCommand(),
		cli.Group("lab", "Generate test calls, inject faults and run benchmarks", a.loadCommand(), a.chaosCommand(), a.benchCommand()),
	}
}
