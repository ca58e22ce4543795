package migrate

import (
	"path/filepath"
	"slices"
	"testing"

	"tandem/cmd/tandem/internal/objects"
)

func TestSwitchesAreCarriedOverOnlyWhenGiven(t *testing.T) {
	p := translated(t, "e_customer 2 locktype=1")
	if len(p.Findings) != 1 || p.Findings[0].Effect != enforced || p.Findings[0].NeedsReview() {
		t.Errorf("findings of a locked carrier: %+v", p.Findings)
	}
	o, dir := p.options, t.TempDir()
	o.Switches = map[string]string{carrierSwitch: "Off"}
	p = Translate(p.source, o)
	if err := p.Write(dir); err != nil || o.Check() != nil || len(p.Findings) != 0 {
		t.Fatal(err, o.Check(), p.Findings)
	}
	doc, err := objects.Load(filepath.Join(dir, "objects.toml"))
	if err != nil || !slices.Equal(doc.Parameters, []objects.Parameter{{Name: carrierSwitch, Value: "0"}}) {
		t.Errorf("%v, %v", doc, err)
	}
	for _, o.Switches = range []map[string]string{{"TIME_ZONE": "UTC"}, {carrierSwitch: "2"}} {
		if o.Check() == nil {
			t.Errorf("%v is accepted", o.Switches)
		}
	}
}

func TestOnlyAWaitingCustomerMirrorsItsDeniedPrefixes(t *testing.T) {
	p, dir := translated(t, "e_gatewaymappingsetting 1 calloutcalleeprefixes=9 calloutcalleeprefixesallow=0"), t.TempDir()
	if err := p.Write(dir); err != nil {
		t.Fatal(err)
	}
	doc, err := objects.Load(filepath.Join(dir, "objects.toml"))
	replaces := map[string]bool{}
	for _, o := range doc.Objects {
		replaces[o.ID] = o.ReplaceMembers
	}
	if err != nil || !replaces["in"] || replaces["out"] || replaces["telco"] {
		t.Errorf("%v, %v", replaces, err)
	}
}
