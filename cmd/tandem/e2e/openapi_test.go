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

// TestOpenAPI uses third-party tools to validate a node's OpenAPI document and to generate a client from it. The client
// must work against that node. "make e2e" installs the tools.
func TestOpenAPI(t *testing.T) {
	l := newLab(t, "10", "")
	l.carrier("carrier", "carrier", carrierPort, nil)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	check := exec.CommandContext(ctx, "node", "testdata/openapi/check.js", "http://"+l.nodes[0].http()+client.Prefix, t.TempDir())
	check.Env = append(os.Environ(), "TANDEM_TOKEN="+l.token)
	out, err := check.CombinedOutput()
	if t.Logf("%s", out); err != nil {
		t.Fatal(err)
	}
}
