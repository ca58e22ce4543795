// Package scenarios embeds the scenario files that "tandem lab chaos" can run by name. Users can copy and edit these
// files. This package never parses a scenario. Package game parses the scenarios and evaluates the results.
//
//	text, err := scenarios.Files.ReadFile("leader-kill.toml")
package scenarios

import "embed"

// Files holds one TOML file for each scenario. README.md explains how to run the scenarios.
//
//go:embed *.toml
var Files embed.FS
