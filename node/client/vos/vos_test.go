package vos

import (
	"math"
	"strings"
	"testing"

	"tandem/fsm/core"
)

func FuzzNames(f *testing.F) {
	for _, name := range []string{"acme", "Gold rates", "北京 客户_1", "..", "xn--a b", "\xff", "x [VOS3000 id 17]", strings.Repeat("长名", 40)} {
		f.Add(name)
	}
	f.Fuzz(func(t *testing.T, name string) {
		if name == "" || strings.HasPrefix(name, encoded) {
			return
		}
		if _, row := CutRow(Note(name)); row != "" {
			t.Errorf("the note of %q has the mark of row %s", name, row)
		}
		if id := ID(name); !rowMark.MatchString(name) && (!core.IsName(id) || Name(id, Note(name)) != name || ID(Name(id, "")) != id) {
			t.Errorf("%q has the ID %q, whose name is %q", name, id, Name(id, Note(name)))
		}
	})
}

func TestNamesSurviveWithoutANote(t *testing.T) {
	for name, id := range map[string]string{"acme": "acme", "Gold rates": "vos--Gold_20rates", "北京": "vos--xn--1lq90i"} {
		if ID(name) != id || Name(id, "") != name {
			t.Errorf("%q: ID %q, name %q", name, ID(name), Name(id, ""))
		}
	}
}

func TestMoney(t *testing.T) {
	if p, err := Price(3.9166666666666665e-5, 1); err != nil || p.String() != "0.00235" {
		t.Error(p, err)
	}
	for money, want := range map[float64]string{-12.299999999999: "-12.30", -1e-12: "0.00", MaxMoney: "4000000000.00"} {
		if a, err := Amount(money); err != nil || a.String() != want {
			t.Error(money, a, err)
		}
	}
	for _, bad := range []float64{math.NaN(), math.Inf(1), -MaxMoney - 1} {
		_, amountErr := Amount(bad)
		if _, err := Price(bad, 60); err == nil || amountErr == nil {
			t.Errorf("%v was accepted", bad)
		}
	}
}

func TestRulesAndLists(t *testing.T) {
	plan, err := Plan("00:, 0:44;49")
	if text, _ := FormatPlan(plan); err != nil || text != "00:,0:44;49" || plan[1].To != "44,49" {
		t.Error(plan, text, err)
	}
	for _, bad := range []string{"44", "4:x", "~4:5", "4:5,4:6"} {
		if _, err := Plan(bad); err == nil {
			t.Errorf("%q was accepted", bad)
		}
	}
	allow, deny, err := Filter("49, 44,", false)
	if text, allowed, _ := FormatFilter(allow, deny); err != nil || allowed || text != "44,49" {
		t.Error(text, allowed, err)
	}
	if _, err := Prefixes("44*"); err == nil {
		t.Error("a wildcard was accepted")
	}
}
