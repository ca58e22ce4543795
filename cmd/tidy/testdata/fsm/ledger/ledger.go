// Package ledger tests the import order. It does nothing. Do not call it.
package ledger

import (
	_ "tandem/fsm/calls"
	_ "tandem/fsm/core"
)
