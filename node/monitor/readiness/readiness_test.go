package readiness

import (
	"testing"

	"tandem/fsm"
	"tandem/fsm/core"
)

func TestEveryEntityHasACheck(t *testing.T) {
	for kind := range core.SubjectKinds {
		if (fsm.EntityOf(kind) == nil) != (checks[kind] == nil) {
			t.Errorf("%s: each entity, and nothing else, needs a readiness function in checks", kind)
		}
	}
}
