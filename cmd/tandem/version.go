package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"runtime/debug"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"tandem/cluster/format"
	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/render"
	"tandem/fsm"
)

// release is the version of this source code. It ends in "-dev", except in the one commit that is released.
const release = "0.2.0-dev"

// The linker can set these variables, as in -X main.version=1.2.3.
var (
	version = "" // replaces the whole version
	commit  = "" // replaces the commit in Go's build information, which a git worktree or a container build lacks
)

// buildVersion returns the version of this program, such as "0.2.0" or "0.2.0-dev+1a2b3c4d5e6f".
func buildVersion() string {
	var settings []debug.BuildSetting
	if info, ok := debug.ReadBuildInfo(); ok {
		settings = info.Settings
	}
	return cmp.Or(version, versionAt(release, cmp.Or(commit, commitOf(settings))))
}

// versionAt appends a commit, if it is known, to a release. Nodes with equal versions assume that they run the same
// code, so only the unchanged commit of a release goes without it.
func versionAt(release, commit string) string {
	if commit == "" || !strings.HasSuffix(release, "-dev") && !strings.HasSuffix(commit, ".dirty") {
		return release
	}
	return release + "+" + commit
}

// commitOf returns the first 12 digits of the commit that Go has recorded in a build, followed by ".dirty" if the
// checkout had changes. It returns "" for a build from a source archive.
func commitOf(settings []debug.BuildSetting) string {
	var hash, dirty string
	for _, s := range settings {
		switch {
		case s.Key == "vcs.revision":
			hash = s.Value
		case s.Key == "vcs.modified" && s.Value == "true":
			dirty = ".dirty"
		}
	}
	return fmt.Sprintf("%.12s%s", hash, dirty)
}

func (a *app) versionCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "version", Short: "Print the version and the dependencies", Args: cobra.NoArgs,
		Long: "Prints the version. --deps lists the Go modules in this binary with their versions and checksums, so that you\n" +
			"can check them for known vulnerabilities. --sbom prints the same list in the CycloneDX format.",
	}
	deps := cmd.Flags().Bool("deps", false, "list the modules in this program")
	sbom := cmd.Flags().Bool("sbom", false, "print a bill of materials (CycloneDX 1.5, JSON)")
	cmd.MarkFlagsMutuallyExclusive("deps", "sbom")
	cmd.RunE = func(*cobra.Command, []string) error {
		switch p := a.Printer(); {
		case *deps:
			return render.List(p, modules(), []render.Column[module]{
				cli.Col("MODULE", func(m module) any { return m.Path }),
				cli.Col("VERSION", func(m module) any { return m.Version }),
				cli.Col("CHECKSUM", func(m module) any { return m.Sum }),
			})
		case *sbom:
			e := json.NewEncoder(a.Out)
			e.SetIndent("", "  ")
			return e.Encode(materials(modules()))
		case p.Format != render.Table:
			type V struct {
				Version string `json:"version"`
				Format  string `json:"format"` // of the oldest feature level, so that the previous release accepts this binary
				Level   uint16 `json:"level"`
			}
			return render.Object(p, V{buildVersion(), format.Name(fsm.MinLevel), fsm.Level}, []render.Column[V]{cli.Col("VERSION", func(v V) any { return v.Version })})
		}
		_, err := fmt.Fprintf(a.Out, "tandem %s\n", buildVersion())
		return err
	}
	return cmd
}

// module is a Go module that was compiled into the program.
type module struct {
	Path    string `json:"path"`
	Version string `json:"version"`
	Sum     string `json:"sum,omitempty"`
}

// modules returns the program's dependencies. The Go release comes first, because it can have vulnerabilities too. The
// modules follow, sorted by path.
func modules() []module {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return nil
	}
	out := []module{{Path: "stdlib", Version: info.GoVersion}}
	for _, d := range info.Deps {
		d = cmp.Or(d.Replace, d)
		out = append(out, module{d.Path, d.Version, d.Sum})
	}
	slices.SortFunc(out[1:], func(a, b module) int { return cmp.Compare(a.Path, b.Path) })
	return out
}

// material is a component of a CycloneDX document.
type material struct {
	Type    string `json:"type"`
	Ref     string `json:"bom-ref,omitempty"`
	Name    string `json:"name"`
	Version string `json:"version"`
	URL     string `json:"purl,omitempty"` // package URL; see github.com/package-url/purl-spec
}

// materials returns a software bill of materials. It omits the timestamp and the serial number, so that the same
// program always gives the same document.
func materials(from []module) any {
	components := make([]material, 0, len(from))
	for _, m := range from {
		url := "pkg:golang/" + m.Path + "@" + m.Version
		components = append(components, material{Type: "library", Ref: url, Name: m.Path, Version: m.Version, URL: url})
	}
	type about struct {
		Component material `json:"component"`
	}
	return struct {
		Format     string     `json:"bomFormat"`
		Spec       string     `json:"specVersion"`
		Version    int        `json:"version"`
		Metadata   about      `json:"metadata"`
		Components []material `json:"components"`
	}{"CycloneDX", "1.5", 1, about{material{Type: "application", Name: "tandem", Version: buildVersion()}}, components}
}
