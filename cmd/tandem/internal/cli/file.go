package cli

import (
	"bytes"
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

// readStep is how many bytes ReadFile reads between two pauses. The command often runs on a node, where reading a large
// rate deck in one system call can block a core, and the calls that wait for it, for a tenth of a second.
const readStep = 512 << 10

// ReadFile reads a file, or standard input for "-".
func (a *Session) ReadFile(file string) ([]byte, error) {
	if file == "-" {
		return io.ReadAll(a.In)
	}
	f, err := os.Open(file)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	content := bytes.NewBuffer(make([]byte, 0, info.Size()+bytes.MinRead))
	for {
		if n, err := content.ReadFrom(io.LimitReader(f, readStep)); err != nil || n < readStep {
			return content.Bytes(), err
		}
		time.Sleep(time.Millisecond)
	}
}
