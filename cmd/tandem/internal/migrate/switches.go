package migrate

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"

	"tandem/fsm/core"
)

const (
	carrierSwitch = "SERVER_VERIFY_CLEARING_CUSTOMER"
	addressSwitch = "SS_ACCESS_IP_CHECK"
)

// switches lists the parameters of VOS3000 that can turn off a restriction of an account. The import cannot read them from
// the database, and Tandem enforces the restrictions by default.
var switches = []string{carrierSwitch, addressSwitch, "SS_ENABLE_CALL_LIMIT"}

func (o *Options) checkSwitches() error {
	for _, name := range slices.Sorted(maps.Keys(o.Switches)) {
		if !slices.Contains(switches, name) {
			return fmt.Errorf("--switch: %q is not one of %s", name, strings.Join(switches, ", "))
		}
		if _, _, err := core.ParseParameter(name, o.Switches[name]); err != nil {
			return fmt.Errorf("--switch: %w", err)
		}
	}
	return nil
}

// writeSwitches writes a parameter for each switch whose value in VOS3000 the operator has given.
func (o *Options) writeSwitches(doc *bytes.Buffer) {
	for _, name := range slices.Sorted(maps.Keys(o.Switches)) {
		_, value, _ := core.ParseParameter(name, o.Switches[name]) // validated by Check
		fmt.Fprintf(doc, "[[parameter]]\nname = '%s'\nvalue = '%s'\n\n", name, value)
	}
}

// noteCarrierSwitch reports a carrier's lock or expiry, which VOS3000 may have ignored, unless the operator has given the
// value of its switch.
func (a *account) noteCarrierSwitch(v value) {
	if _, given := a.plan.options.Switches[carrierSwitch]; !given {
		a.report(v, enforced, "the carrier gets no calls while it is locked or after it has expired; if your VOS3000 ignores this, add --switch "+carrierSwitch+"=0")
	}
}
