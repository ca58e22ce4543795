//go:build plants

package plant

import "os"

// planted is the deliberate bug that this test build enables. It is read from the environment once, at startup.
var planted = Bug(os.Getenv("TANDEM_PLANT"))

// On reports whether the deliberate bug b is enabled in this test build.
func On(b Bug) bool { return b == planted }
