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
	"path/filepath"
	"time"

	"tandem/node/client"
)

// Install atomically replaces the file at path with a copy of program. A new process gets either the old or the new
// program, never a mixture, and running processes keep the old program.
func Install(program, path string) error {
	from, err := os.Open(program)
	if err != nil {
		return err
	}
	defer from.Close()
	fresh, err := os.CreateTemp(filepath.Dir(path), ".tandem-*")
	if err != nil {
		return err
	}
	_, err = io.Copy(fresh, from)
	err = errors.Join(err, fresh.Chmod(0o755), fresh.Sync(), fresh.Close())
	if err == nil {
		err = os.Rename(fresh.Name(), path)
	}
	if err != nil {
		return errors.Join(fmt.Errorf("install %s: %w", path, err), os.Remove(fresh.Name()))
	}
	return nil
}

// VersionOf asks a program for its version and its format fingerprint.
func VersionOf(ctx context.Context, program string) (version, fingerprint string, err error) {
	var v struct{ Version, Format string }
	out, err := exec.CommandContext(ctx, program, "version", "--output", "json").Output()
	if err == nil && (json.Unmarshal(out, &v) != nil || v.Version == "") {
		err = fmt.Errorf("its version output is %q", out)
	}
	if err != nil {
		return "", "", fmt.Errorf("%s is not a tandem binary: %w", program, err)
	}
	return v.Version, cmp.Or(v.Format, "unknown"), nil
}

// maxOutput is how many bytes from the end of a command's output an error includes.
const maxOutput = 1000

// commandTimeout limits a shell command. "systemctl restart" would wait forever for a node that cannot join its cluster.
const commandTimeout = 15 * time.Minute

// Command returns a function that runs an operator's shell command for a node. The environment has the node's name in
// TANDEM_NODE.
func Command(line string) func(ctx context.Context, node client.Node) error {
	return func(ctx context.Context, node client.Node) error {
		ctx, cancel := context.WithTimeoutCause(ctx, commandTimeout, fmt.Errorf("not finished after %v", commandTimeout))
		defer cancel()
		cmd := exec.CommandContext(ctx, "/bin/sh", "-c", line)
		cmd.WaitDelay = time.Second // a child of the shell may keep the output open
		cmd.Env = append(os.Environ(), "TANDEM_NODE="+node.Node)
		out, err := cmd.CombinedOutput()
		if err != nil && !errors.Is(err, exec.ErrWaitDelay) {
			out = bytes.TrimSpace(out)
			return fmt.Errorf("%s: %w: %s", line, cmp.Or(context.Cause(ctx), err), out[max(0, len(out)-maxOutput):])
		}
		return nil
	}
}
