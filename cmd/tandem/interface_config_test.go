package main

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"tandem/cmd/tandem/internal/objects"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/schema"
	"tandem/node/host/config"
)

func (l listing) addNodeKeys() {
	for _, k := range config.Keys() {
		table, name, _ := strings.Cut(k.Name, ".")
		l.add("node key", table, name, append(unitsIn(factIf(k.Kind == "number", k.Doc)), k.Kind)...)
	}
}

// addApplyKeys adds the tables of the files for "tandem apply", which include the settings of all entities.
func (l listing) addApplyKeys(t *testing.T) {
	tables := map[string]schema.Fields{
		"parameter": schema.Of(&objects.Parameter{}), "topup": schema.Of(&objects.TopUp{}),
		"rate_deck": schema.Of(&objects.RateDeck{}), "reconciliation": schema.Of(&objects.Reconciliation{}),
	}
	for _, e := range fsm.Entities() {
		if e.Path != "" {
			tables[strings.ReplaceAll(e.Name(), " ", "_")] = slices.Concat(schema.Of(&objects.Object{Entity: &e}), e.Fields())
		}
	}
	for title, fields := range tables {
		_, err := objects.Parse("objects.toml", []byte("[["+title+"]]"))
		if wrong, ok := errors.AsType[*config.Error](err); ok && wrong.Key == title {
			t.Logf("apply rejects the table: %v", err)
			continue
		}
		l.addSettings(title, "", fields)
	}
}

func (l listing) addSettings(table, prefix string, fields schema.Fields) {
	for _, f := range fields {
		// A member is required only in a file that uses its object, so the object is its owner.
		l.add("apply key", table+prefix, f.Path(), append(shapeFacts(&f.Shape), factIf(f.Required, required))...)
		l.addSettings(table, prefix+"."+f.Path(), f.Members)
	}
}

func shapeFacts(s *schema.Shape) []string {
	return append(each("value", s.Values), string(s.Kind), factIf(s.Items > 0, "list"), factIf(s.Unit != "", "in "+s.Unit),
		factIf(s.Ref != "", "names "+s.Ref))
}

func (l listing) addParameters() {
	kinds := map[core.ParameterKind]string{
		core.ParameterFlag: "flag", core.ParameterCount: "count", core.ParameterTime: "time", core.ParameterMoney: "money",
		core.ParameterChoice: "choice", core.ParameterLengths: "lengths", core.ParameterNetworks: "networks",
		core.ParameterZone: "zone", core.ParameterName: "name", core.ParameterOrder: "order", core.ParameterText: "text",
	}
	for _, p := range core.Registry() {
		l.add("parameter", p.Name, "", kinds[p.Kind], factIf(p.Unit != "", "in "+p.Unit), factIf(p.Optional, "value "+core.None))
		l.add("parameter", p.Name, "", slices.Concat(each("value", p.Choices), each("alias", p.Aliases))...)
	}
}
