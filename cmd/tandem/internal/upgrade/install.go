package upgrade

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"time"

	"tandem/cluster/format"
	"tandem/node/client"
	"tandem/node/host/durable"
)

// Install atomically replaces the file at path with a copy of program. A new process gets either the old or the new
// program, never a mixture, and running processes keep the old program.
func Install(program, path string) error {
	from, err := os.Open(program)
	if err != nil {
		return err
	}
	defer from.Close()
	err = durable.Write(path, 0o755, func(fresh *os.File) error {
		_, err := io.Copy(fresh, from)
		return err
	})
	if err != nil {
		return fmt.Errorf("install %s: %w", path, err)
	}
	return nil
}

// Program describes a tandem binary.
type Program struct {
	Version string
	Levels  format.Levels // the feature levels at which it can run
	Checks  bool          // it has the command "cluster upgrade check"
}

// Inspect asks a binary for its version and its feature levels.
func Inspect(ctx context.Context, path string) (Program, error) {
	var v struct {
		Version, Format string
		Level           uint16 // version 0.1.0 does not report it
	}
	out, err := exec.CommandContext(ctx, path, "version", "--output", "json").Output()
	if err == nil && (json.Unmarshal(out, &v) != nil || v.Version == "") {
		err = fmt.Errorf("its version output is %q", out)
	}
	if err != nil {
		return Program{}, fmt.Errorf("%s is not a tandem binary: %w", path, err)
	}
	oldest := format.Level(v.Format)
	if oldest == 0 {
		return Program{}, format.Levels{}.Check(path, v.Format)
	}
	return Program{Version: v.Version, Levels: format.Levels{Oldest: oldest, Newest: max(oldest, v.Level)}, Checks: v.Level > 0}, nil
}

// maxOutput is how many bytes from the end of a command's output an error includes.
const maxOutput = 1000

// commandTimeout limits a shell command. "systemctl restart" would wait forever for a node that cannot join its cluster.
const commandTimeout = 15 * time.Minute

// Command returns a function that runs an operator's shell command for a node; see [Output].
func Command(line string) func(ctx context.Context, node client.Node) error {
	return func(ctx context.Context, node client.Node) error {
		_, err := Output(ctx, line, node)
		return err
	}
}

// Output runs an operator's shell command for a node, and returns its output. The environment has the node's name in
// TANDEM_NODE.
func Output(ctx context.Context, line string, node client.Node) ([]byte, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, commandTimeout, fmt.Errorf("not finished after %v", commandTimeout))
	defer cancel()
	cmd := exec.CommandContext(ctx, "/bin/sh", "-c", line)
	cmd.WaitDelay = time.Second // a child of the shell may keep the output open
	cmd.Env = append(os.Environ(), "TANDEM_NODE="+node.Node)
	out, err := cmd.CombinedOutput()
	if err != nil && !errors.Is(err, exec.ErrWaitDelay) {
		out = bytes.TrimSpace(out)
		return nil, fmt.Errorf("%s: %w: %s", line, cmp.Or(context.Cause(ctx), err), out[max(0, len(out)-maxOutput):])
	}
	return out, nil
}
