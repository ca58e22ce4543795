package cli

import (
	"fmt"
	"strings"
	"testing"

	"tandem/node/client"
)

// One rejected request does not show what the earlier requests of a command have changed.
func TestRejectionAfterOtherChanges(t *testing.T) {
	f := Explain(fmt.Errorf("stopped after 3 objects: %w", &client.Problem{Code: client.CodeInvalid, Detail: "unknown account"}))
	if f.Next == "" || strings.Contains(f.What+f.Why+f.Next, "nothing was changed") {
		t.Errorf("%+v", f)
	}
}
