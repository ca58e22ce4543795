package billing

import (
	"math/rand/v2"
	"net/netip"
	. "time"

	_ "github.com/google/go-cmp/cmp"
	_ "pgregory.net/rapid"
)

// Any uses the imported packages, so that this test file compiles and only the tidy rules report errors.
func Any(a netip.Addr) (Duration, int) { return Until(Time{}), rand.Int() }
