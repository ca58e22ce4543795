package fsm_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/core"
)

// restrictingWorld follows the usual objects. It sets no parameter.
const restrictingWorld = `node n1 at=203.0.113.1
topup acme 100
price std 7:0.60/1/1
set routing-gateway carrier-out prefixes=44,49
set gateway-group others
set routing-gateway elsewhere account=carrier addrs=198.51.100.2 prefixes=33 group=others
set mapping-gateway pbx account=acme username=pbx
set time-rule shut hours=00:00-24:00 closed=true
set time-rule always hours=00:00-24:00
set area uk prefixes=44
set area de prefixes=49 type=mobile
list callers 442079460001
list callees 4915112345
phone 442079460001 account=acme
phone 7001 account=acme
register 7001 sip:desk@192.0.2.77`

// restrictionCase shows a call or request that one setting stops.
type restrictionCase struct {
	record  string // as in the command "set", such as "account acme"
	setting string // NAME=VALUE
	before  string // commands that create what the probe needs
	probe   probe  // nil: the setting could have no effect on the record, so the change must be rejected
	variant string // tells apart the cases of one setting and record
}

// probe tries calls or requests, and reports whether all of them are accepted.
type probe func(p *story) bool

func (c *restrictionCase) cell() string {
	name, _, _ := strings.Cut(c.setting, "=")
	return strings.TrimSpace(c.record + " " + name + " " + c.variant)
}

// holds reports whether the setting alone stops the probe at a feature level.
func (c *restrictionCase) holds(t *testing.T, level uint16) bool {
	prepared := func() *story {
		p := storyAt(t, level)
		p.unchecked = true
		p.must(restrictingWorld + "\n" + c.before)
		return p
	}
	if strings.Contains(c.before, "param ") {
		t.Fatal("a restriction must not need a parameter")
	}
	if c.probe == nil {
		return strings.Contains(prepared().run("set "+c.record+" "+c.setting), "would have no effect")
	}
	if !c.probe(prepared()) {
		t.Fatal("the probe fails without the setting")
	}
	p := prepared()
	p.must("set " + c.record + " " + c.setting)
	return !c.probe(p)
}

// TestEveryRestrictionApplies sets each restriction that the state machine enforces alone on a default cluster. It also
// records the restrictions that have no effect at feature level 1.
func TestEveryRestrictionApplies(t *testing.T) {
	ignoredAtLevel1 := []string{
		"account acme access_ips", "account acme access_ips of a phone", "account acme access_ips of a registration",
		"account carrier access_ips", "account carrier locked", "account carrier expiry",
		"mapping-gateway pbx port", "mapping-gateway pbx port of a registration", "account acme deny_types in no area",
	}
	for _, c := range restrictionCases() {
		t.Run(c.cell(), func(t *testing.T) {
			if !c.holds(t, fsm.Level) {
				t.Errorf("%s stops nothing", c.setting)
			}
			if got, want := c.holds(t, 1), c.probe != nil && !slices.Contains(ignoredAtLevel1, c.cell()); got != want {
				t.Errorf("at level 1, the restriction holds: %v, want %v", got, want)
			}
		})
	}
}

func TestEverySettingDeclaresWhetherItRestricts(t *testing.T) {
	covered := map[string]bool{}
	for _, c := range restrictionCases() {
		words := strings.Fields(c.cell())
		covered[strings.ReplaceAll(words[0], "-", " ")+": "+words[2]] = true
	}
	for kind := range core.SubjectKinds {
		e := fsm.EntityOf(kind)
		if e == nil {
			continue
		}
		for _, f := range e.Fields() {
			switch name, enforcer := e.Name()+": "+f.Name, access.EnforcerOf(kind, f); {
			case enforcer == access.UnknownEnforcer:
				t.Errorf("%s: declare in fsm/access/restricting.go whether this setting restricts", name)
			case enforcer == access.EnforcedByState && !covered[name]:
				t.Errorf("%s: add a call or request that this setting stops to restrictionCases", name)
			case enforcer != access.EnforcedByState && covered[name]:
				t.Errorf("%s has a case, but is not declared as enforced by the state machine", name)
			}
		}
	}
}

// trying returns a probe that runs commands until one of them is rejected.
func trying(lines ...string) probe {
	return func(p *story) bool {
		return !slices.ContainsFunc(strings.Split(strings.Join(lines, "\n"), "\n"), func(line string) bool {
			out := p.run(line)
			return out != "" && !strings.HasPrefix(out, "ok")
		})
	}
}

// getting returns a probe that starts a call, and looks for a text in its plan.
func getting(text string) probe {
	return func(p *story) bool { return strings.Contains(p.run("start c"), text) }
}

// numbered repeats commands, and replaces # by 10, 11 and so on.
func numbered(count int, lines string) string {
	var all []string
	for i := range count {
		all = append(all, strings.ReplaceAll(lines, "#", fmt.Sprint(10+i)))
	}
	return strings.Join(all, "\n")
}

func TestProvisionalDefaults(t *testing.T) {
	for name, until := range map[string]uint16{"SS_ACCESS_IP_CHECK": 1, "SERVER_VERIFY_CLEARING_CUSTOMER": 1, "RTP_TIMEOUT": 2, "TIME_ZONE": 0} {
		p, err := core.LookupParameter(name)
		for level := uint16(1); level <= 2; level++ {
			if got := storyAt(t, level).state.DefaultIsProvisional(&p); err != nil || got != (level <= until) {
				t.Errorf("%s at level %d: %t, %v", name, level, got, err)
			}
		}
	}
}
