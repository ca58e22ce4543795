//go:build e2e

package passport

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tandem/fsm/stir"
	"tandem/node/call/passport/passporttest"
)

// TestSecsipidx checks both directions against an independent implementation of STIR/SHAKEN.
func TestSecsipidx(t *testing.T) {
	const url = "https://cr.example/a&b/sp.pem"
	root, dir := passporttest.NewRoot("root"), t.TempDir()
	signer := root.Signer(time.Hour)
	for name, text := range map[string]string{"ca.pem": root.PEM(), "sp.pem": signer.PEM(), "sp.key": signer.KeyPEM()} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	run := func(args ...string) (string, error) {
		cmd := exec.CommandContext(t.Context(), "secsipidx", args...)
		cmd.Dir = dir
		out, err := cmd.CombinedOutput()
		return strings.TrimSpace(string(out)), err
	}
	for _, attest := range []stir.Attestation{stir.Full, stir.Partial, stir.Gateway} {
		ours := Passport{Type: Shaken, URL: url, Orig: "12025550100", Dest: []string{"12025550199"}, Issued: time.Now(), Attest: attest, OrigID: "id"}
		for holder, valid := range map[*passporttest.Holder]bool{signer: true, root: false} {
			value, err := ours.Sign(holder.Key)
			if err != nil {
				t.Fatal(err)
			}
			if out, err := run("-check", "-identity", value, "-p", "sp.pem", "-expire", "600", "-cert-verify", "5", "-ca-file", "ca.pem"); (err == nil) != valid {
				t.Errorf("our signature by the right key (%t): secsipidx says %q, %v", valid, out, err)
			}
		}
		value, err := run("-sign-full", "-orig-tn", ours.Orig, "-dest-tn", ours.Dest[0], "-attest", attest.String(), "-x5u", url, "-k", "sp.key")
		if err != nil {
			t.Fatalf("%s: %v", value, err)
		}
		theirs, err := Parse(value)
		if err != nil || !theirs.SignedBy(&signer.Key.PublicKey) || theirs.SignedBy(&root.Key.PublicKey) ||
			theirs.Attest != attest || theirs.Orig != ours.Orig || theirs.Dest[0] != ours.Dest[0] || theirs.URL != url {
			t.Errorf("%s is read as %+v, %v", value, theirs, err)
		}
	}
}
