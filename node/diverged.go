package node

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"
)

// replaceState waits until the other nodes agree that this node's state has diverged (RULES.md, rule 11). It then hands
// over the node's addresses and calls and has the state replaced, which ends the process. If no node can take over, or
// the quorum would be lost, it only logs an alarm.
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
			n.log.Error("alarm", "kind", "diverged", "text", "this node's state is wrong and stays so", "err", err)
		}
	}
}

// keepIn returns a function that creates timestamped files in dir for copies of a diverged state.
func keepIn(dir string) func(name string) (io.WriteCloser, error) {
	return func(name string) (io.WriteCloser, error) {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return nil, fmt.Errorf("directory for copies of the state: %w", err)
		}
		name = time.Now().UTC().Format("20060102T150405.000000Z-") + name
		return os.OpenFile(filepath.Join(dir, name), os.O_CREATE|os.O_WRONLY|os.O_EXCL, 0o600)
	}
}
