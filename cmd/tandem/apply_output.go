package main

import (
	"fmt"
	"slices"
	"strings"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/objects"
	"tandem/cmd/tandem/internal/render"
)

// mostExtras is the number of extra objects of one kind that a table lists without --all.
const mostExtras = 20

// printSteps lists the steps. Formats for programs get all of them.
func (r *applyRun) printSteps() error {
	p, steps, omitted := r.Printer(), r.steps, 0
	if r.Flags.Quiet {
		return nil
	}
	if p.Format == render.Table && !r.all {
		extras := map[string]int{}
		steps = slices.DeleteFunc(slices.Clone(steps), func(s objects.Step) bool {
			if s.Action == objects.Extra && s.Changes == nil {
				if extras[s.Kind]++; extras[s.Kind] > mostExtras {
					omitted++
					return true
				}
			}
			return s.Action == objects.Unchanged && (s.Note == "" || s.Note == objects.PasswordNotCompared)
		})
		if len(steps) == 0 {
			return nil
		}
	}
	err := render.List(p, steps, []render.Column[objects.Step]{
		cli.Col("KIND", func(s objects.Step) any { return s.Kind }),
		cli.Col("ID", func(s objects.Step) any { return s.ID }),
		cli.Col("ACTION", func(s objects.Step) any { return s.Action }),
		cli.Col("INDEX", func(s objects.Step) any { return cli.OrNone(s.Index) }),
		cli.Col("WHAT", func(s objects.Step) any { return stepText(s) }),
	})
	if err != nil || omitted == 0 {
		return err
	}
	return r.Say("and %s; --all lists them\n", cli.Count(omitted, "more extra object"))
}

func (r *applyRun) count(action string) (n int) {
	for _, s := range r.steps {
		if s.Action == action {
			n++
		}
	}
	return n
}

func (r *applyRun) summary() string {
	text := fmt.Sprintf("%d created, %d changed, %d unchanged", r.count(objects.Created), r.count(objects.Changed), r.count(objects.Unchanged))
	for _, action := range []string{objects.Extra, objects.Removed, objects.Kept} {
		if n := r.count(action); n > 0 {
			text += fmt.Sprintf(", %d %s", n, action)
		}
	}
	if r.dryRun {
		text += nothingChanged
	}
	if r.dryRun && r.digest != "" {
		text += "\nplan: " + r.digest
	}
	if slices.ContainsFunc(r.steps, func(s objects.Step) bool { return s.Note == objects.PasswordNotCompared }) {
		text += "\na dry run does not compare passwords"
	}
	if r.exitCode || r.prune {
		text += "\ncompared only what the files cover: " + strings.Join(objects.Covered(r.docs), ", ")
	}
	if unset := objects.Unset(r.docs); len(unset) > 0 {
		text += fmt.Sprintf("\nsecrets that were not set, because their optional references have no value: %d (%v)", len(unset), unset[0])
	}
	if r.ofTenants > 0 {
		text += fmt.Sprintf("\nobjects and settings that customers, resellers or identity providers have added, which are left alone: %d", r.ofTenants)
	}
	return text + "\n"
}

func stepText(s objects.Step) string {
	text := s.Note
	for _, c := range s.Changes {
		if text != "" {
			text += "; "
		}
		if s.Action == objects.Extra || s.Action == objects.Kept {
			text += fmt.Sprintf("%s %s is not in the files", c.Name, cli.Shown(c.Old))
		} else {
			text += fmt.Sprintf("%s %s -> %s", c.Name, cli.Shown(c.Old), cli.Shown(c.New))
		}
	}
	return text
}
