//go:build e2e

package e2e_test

import (
	"context"
	"os"
	"os/exec"
	"testing"
	"time"

	"tandem/node/client"
)

// TestOpenAPI has tools that we did not write validate a node's document and generate a client
// from it, which then works against that node. "make e2e" installs them.
func TestOpenAPI(t *testing.T) {
	l := newLab(t, "10", "")
	l.carrier("vendor", "vendor", vendorPort, nil)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	check := exec.CommandContext(ctx, "node", "testdata/openapi/check.js", "http://"+l.nodes[0].http()+client.Prefix, t.TempDir())
	check.Env = append(os.Environ(), "TANDEM_TOKEN="+l.token)
	out, err := check.CombinedOutput()
	if t.Logf("%s", out); err != nil {
		t.Fatal(err)
	}
}
