package readiness

import (
	"cmp"
	"fmt"
	"net/url"
	"strings"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/exports"
	"tandem/node/client"
)

// Show converts a gap to the form that the API returns, with the console's page and the command that close it.
func Show(s *fsm.State, g core.Gap) client.Gap {
	out := client.Gap{Blocks: g.Blocks, Problem: g.Problem, Fix: g.Fix, Link: "/cluster", Command: "tandem help h323"}
	if e := fsm.EntityOf(g.At.Kind); e != nil {
		found := s.Record(g.At) != nil
		out.Part, out.Link, out.Command = e.Name(), link(e, g, found), command(e, g, found)
	} else if g.At.Kind == core.SubjectParameter {
		out.Link, out.Command = "/params?q="+g.At.ID, "tandem param set "+g.At.ID+" VALUE"
	}
	return out
}

// PathOf returns the path of an entity's collection in the API and in the console.
func PathOf(e *core.Entity) string { return cmp.Or(e.Path, "/"+core.Plural(e.Name())) }

// imported reports whether a gap is closed by importing a file.
func imported(g core.Gap) bool {
	return g.Setting == "" && (g.At.Kind == core.SubjectRateTable || g.At.Kind == core.SubjectNumberTable || g.At.Kind == core.SubjectFont)
}

func link(e *core.Entity, g core.Gap, found bool) string {
	own, open := g.At == core.Subject{Kind: core.SubjectLetterhead, ID: exports.DefaultLetterhead}, e.Path+"?open="+url.QueryEscape(g.At.ID)
	setting := "tab=settings&setting=" + g.Setting
	if f := e.Fields().Named(g.Setting); f != nil {
		setting = "tab=settings&setting=" + f.Path()
	}
	switch {
	case own && g.Setting == "channel":
		return "/mail"
	case own || e.Kind == core.SubjectFont:
		return "/company"
	case g.Owner != "":
		return "/accounts?tab=gateways&open=" + url.QueryEscape(g.Owner)
	case !found && g.Setting != "":
		return e.Path + "?" + setting
	case !found || e.Path == "":
		return PathOf(e)
	case imported(g):
		return open + "&tab=import"
	case g.Setting != "":
		return open + "&" + setting
	}
	return open
}

// command returns a command line in which words in capitals stand for the operator's input.
func command(e *core.Entity, g core.Gap, found bool) string {
	noun, flags := e.Command()
	id, verb := cmp.Or(g.At.ID, strings.ToUpper(e.Key)), "set"
	f := e.Fields().Named(g.Setting)
	switch {
	case imported(g):
		return fmt.Sprintf("tandem %s import %s FILE", strings.Replace(noun, "rate table", "rate", 1), id)
	case f == nil && g.Owner == "":
		return fmt.Sprintf("tandem %s --help", noun)
	case f == nil:
	case f.Secret:
		flags += " --" + f.Flag() + " -"
	case f.Value() == any(false): // an existing object has a lock to lift, and a new object needs a feature
		flags += fmt.Sprintf(" --%s=%t", f.Flag(), !found)
	default:
		flags += " --" + f.Flag() + " " + strings.ToUpper(f.Name)
	}
	if g.Owner != "" {
		flags += " --account " + g.Owner + " --addrs ADDRESS"
	}
	if !found && g.At.ID+g.Owner != "" {
		verb = "create"
	}
	return fmt.Sprintf("tandem %s %s %s%s", noun, verb, id, flags)
}
