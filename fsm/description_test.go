package fsm

import (
	"slices"
	"strings"
	"testing"

	"tandem/fsm/access"
	"tandem/fsm/core"
	"tandem/fsm/schema"
)

func isLabel(text string) bool {
	words := len(strings.Fields(text))
	return words >= 2 && words <= 5
}

func isLevel(level schema.Level) bool { return level == schema.Basic || level == schema.Advanced }

func accepts(f *schema.Field, text string) bool { return f.Parse(text) == nil && f.Check() == nil }

// hasSyntax reports whether a user has to know how the value is written. Choices, numbers, references and free text
// need no example.
func hasSyntax(f *schema.Field) bool {
	if f.Kind == schema.KindString {
		return f.Ref == "" && !f.Secret && (f.Items > 0 || !accepts(f, "any text!"))
	}
	return f.Kind == schema.KindAmount || f.Kind == schema.KindTime || f.Kind == schema.KindObject
}

func hasRole(e *core.Entity, name string) bool {
	return slices.ContainsFunc(e.Roles, func(r schema.Role) bool { return r.Name == name })
}

// Every setting has what a form needs: a label, a level, a valid example, and roles that exist.
func TestSettingsAreExplained(t *testing.T) {
	for _, e := range Entities() {
		fields := e.Fields()
		for _, role := range e.Roles {
			if role.Setting != "" && fields.Named(role.Setting) == nil {
				t.Errorf("%s: role %s depends on the unknown setting %s", e.Name(), role.Name, role.Setting)
			}
		}
		for _, f := range fields {
			t.Run(e.Name()+"/"+f.Name, func(t *testing.T) {
				checkExplained(t, f)
				checkInherited(t, f, fields)
			})
		}
	}
}

func checkExplained(t *testing.T, f *schema.Field) {
	for _, each := range append(schema.Fields{f}, f.Members...) {
		if !isLabel(each.Label) || !isLevel(each.Level) || each.Help == "" {
			t.Errorf("%s: want a label of two to five words, a level and help; the label is %q", each.Name, each.Label)
		}
	}
	if f.Example == "" && hasSyntax(f) || f.Example != "" && !accepts(f, f.Example) {
		t.Errorf("want a valid example, have %q", f.Example)
	}
	if f.Captions != nil && len(f.Captions) != len(f.Values) {
		t.Errorf("the captions %q do not match the values %q", f.Captions, f.Values)
	}
	for _, role := range f.Roles {
		if !slices.ContainsFunc(Entities(), func(e core.Entity) bool { return hasRole(&e, role) }) {
			t.Errorf("no entity has the role %q", role)
		}
	}
	if f.RefRole != "" && !hasRole(EntityNamed(f.Ref), f.RefRole) {
		t.Errorf("a %s cannot have the role %q", f.Ref, f.RefRole)
	}
}

// checkInherited verifies that the source of a setting's default exists, and that the documented default matches the
// default of the system parameter.
func checkInherited(t *testing.T, f *schema.Field, siblings schema.Fields) {
	if f.Inherit == "" {
		return
	}
	if ref := siblings.Named(f.Inherit); ref != nil {
		if EntityNamed(ref.Ref).Fields().Named(f.Name) == nil {
			t.Errorf("a %s has no such setting to inherit", ref.Ref)
		}
		return
	}
	p, err := core.LookupParameter(f.Inherit)
	if err != nil {
		t.Fatal(err)
	}
	if want := strings.TrimSpace(p.Default + " " + p.Unit); p.Kind != core.ParameterFlag && f.Default != want {
		t.Errorf("the default is given as %q, but %s is %q", f.Default, p.Name, want)
	}
}

func TestParametersAreExplained(t *testing.T) {
	plain := []core.ParameterKind{core.ParameterFlag, core.ParameterCount, core.ParameterTime, core.ParameterChoice}
	for _, p := range core.Registry() {
		if !isLabel(p.Label) || !isLevel(p.Level) {
			t.Errorf("%s: want a label of two to five words and a level; the label is %q", p.Name, p.Label)
		}
		if p.Example == "" && !slices.Contains(plain, p.Kind) {
			t.Errorf("%s: want an example", p.Name)
		}
		// The API expands the name of a time zone before the state machine parses it.
		if _, err := p.Parse(p.Example); err != nil && p.Example != "" && p.Kind != core.ParameterZone {
			t.Error(err)
		}
	}
}

func TestSettingsDeclareWhetherTheyCharge(t *testing.T) {
	for _, e := range entities {
		for _, f := range e.Fields() {
			if access.EffectOf(e.Kind, f) == access.Undeclared {
				t.Errorf("%s: declare in fsm/access/charging.go whether the setting %s can cause a charge", e.Name(), f.Name)
			}
		}
	}
}

func TestAdvanceIsNeverGuessedToBeSeconds(t *testing.T) {
	if fields := EntityOf(core.SubjectAccount).Fields(); accepts(fields.Named("advance_time"), "5") || accepts(fields.Named("advance"), "5s") {
		t.Error("advance must be money, and advance_time must need a unit")
	}
}
