package view

import (
	"crypto/sha256"
	"fmt"

	"tandem/fsm"
	"tandem/node/client"
)

// Level describes the feature level of a state, and what raising it to the given level would change.
func Level(st *fsm.State, to uint16) client.Level {
	out := client.Level{Level: st.Level(), Possible: to, Changes: []client.LevelChange{}}
	for _, c := range st.LevelChanges(to) {
		out.Changes = append(out.Changes, client.LevelChange{Level: uint16(c.Gate), Object: c.Object, Change: c.Change, Keep: c.Keep})
	}
	if len(out.Changes) > 0 {
		out.Confirmation = fmt.Sprintf("%.8x", sha256.Sum256(fmt.Appendf(nil, "%#v", out.Changes)))
	}
	return out
}
