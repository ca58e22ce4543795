// Package phones tests the import order. It does nothing. Do not call it.
package phones

import (
	_ "tandem/node/api"
	_ "tandem/node/data/cdr"
	_ "tandem/node/edge/trunks"
)
