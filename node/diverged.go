package node

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"
)

// replaceState repairs this node if the other nodes agree that its state differs from theirs (RULES.md, rule 11). It
// hands over the node's addresses and calls, and then ends the process so that the state can be replaced. It only logs
// an alarm if no node can take over, or if stopping this node would break the quorum.
func (n *Node) replaceState(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-n.contradicted:
		}
		var err error
		if !n.opts.Witness {
			err = n.failover.Leave(ctx, nil)
		}
		if err == nil {
			err = n.cluster.Reinstall()
		}
		if err != nil {
			n.log.Error("alarm", "kind", "diverged", "text", "this node's state is wrong and cannot be replaced", "err", err)
		}
	}
}

// keepIn returns a function that creates a timestamped file in dir. When this node's state differs from that of the
// other nodes, a copy of the state is saved in such a file.
func keepIn(dir string) func(name string) (io.WriteCloser, error) {
	return func(name string) (io.WriteCloser, error) {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return nil, fmt.Errorf("directory for copies of the state: %w", err)
		}
		name = time.Now().UTC().Format("20060102T150405.000000Z-") + name
		return os.OpenFile(filepath.Join(dir, name), os.O_CREATE|os.O_WRONLY|os.O_EXCL, 0o600)
	}
}
