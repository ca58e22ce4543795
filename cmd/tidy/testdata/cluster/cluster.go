// Package cluster imports the state machine. It must not. Do not call it.
package cluster

import _ "tandem/fsm/core"
