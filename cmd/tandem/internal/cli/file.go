package cli

import (
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"
)

// importTimeout is the default timeout of a rate import. A million prefixes take several seconds.
const importTimeout = 3 * time.Minute

// AllowTimeForFiles extends the default timeout. It is the PreRun function of commands that process large files.
func (a *Session) AllowTimeForFiles(*cobra.Command, []string) {
	if !a.Flags.Set.Changed("timeout") {
		a.Flags.Timeout = importTimeout
	}
}

// ReadFile reads a file, or standard input for "-".
func (a *Session) ReadFile(file string) ([]byte, error) {
	if file == "-" {
		return io.ReadAll(a.In)
	}
	return os.ReadFile(file)
}
