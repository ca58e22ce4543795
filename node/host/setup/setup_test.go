package setup_test

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/cluster/pki"
	"tandem/node/client"
	"tandem/node/host/config"
	"tandem/node/host/datadir"
	"tandem/node/host/setup"
)

func three(dir string) setup.Config {
	cfg := setup.Config{Dir: dir}
	for i, name := range []string{"n1", "n2", "n3"} {
		cfg.Nodes = append(cfg.Nodes, setup.Node{Name: name, IP: netip.AddrFrom4([4]byte{127, 0, 0, byte(11 + i)})})
	}
	return cfg
}

func credentials(t *testing.T, dir string) pki.Credentials {
	t.Helper()
	var pem [3][]byte
	for i, name := range []string{datadir.FileCert, datadir.FileKey, datadir.FileCA} {
		var err error
		if pem[i], err = os.ReadFile(filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	c, err := pki.Load(pem[0], pem[1], pem[2])
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestNewCluster(t *testing.T) {
	dir := t.TempDir()
	made, err := setup.Run(three(dir), time.Now())
	if err != nil {
		t.Fatal(err)
	}
	for i, n := range made.Nodes {
		file, err := config.Load(n.File)
		if err != nil {
			t.Fatal(err)
		}
		if file.Node.Name != n.Name || file.Cluster.Expect != 3 || len(file.Cluster.Join) != 2 || file.HTTP.Listen != n.API {
			t.Errorf("node %d: %+v", i+1, file)
		}
		if slices.Contains(file.Cluster.Join, file.Advertise()) {
			t.Errorf("%s joins itself", n.Name)
		}
		if c := credentials(t, file.Node.DataDir); c.Node != n.Name || c.ClusterID != made.ClusterID {
			t.Errorf("certificate of %s in %s", c.Node, c.ClusterID)
		}
	}
	credential, err := client.ParseCredential(made.Token)
	if err != nil {
		t.Fatal(err)
	}
	var id datadir.Identity
	text, err := os.ReadFile(filepath.Join(dir, "n2", datadir.FileCluster))
	if err == nil {
		err = json.Unmarshal(text, &id)
	}
	if sum := sha256.Sum256([]byte(credential.Secret)); err != nil || id.AdminToken.SHA256 != hex.EncodeToString(sum[:]) {
		t.Errorf("identity %s, %v", text, err)
	}
}

// Only the owner can read the created files. The nodes' directories contain neither the CA's key nor the token.
func TestSecretsStayPut(t *testing.T) {
	dir := t.TempDir()
	made, err := setup.Run(three(dir), time.Now())
	if err != nil {
		t.Fatal(err)
	}
	credential, err := client.ParseCredential(made.Token)
	if err != nil {
		t.Fatal(err)
	}
	err = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		info, err := d.Info()
		if err != nil {
			return err
		}
		if info.Mode().Perm() != 0o600 {
			t.Errorf("%s has mode %v", path, info.Mode())
		}
		if strings.HasSuffix(path, "ca.key") && !strings.Contains(path, "/cluster/") {
			t.Errorf("the key of the CA is at %s", path)
		}
		text, err := os.ReadFile(path)
		if strings.Contains(string(text), credential.Secret) {
			t.Errorf("%s contains the token", path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

// TestServiceAddresses checks that calls survive a node failure in every kind of network, and that a host's own address
// never moves.
func TestServiceAddresses(t *testing.T) {
	ip := netip.MustParseAddr
	for _, tt := range []struct {
		name string
		node setup.Node
		want config.Address
	}{
		{"loopback", setup.Node{IP: ip("127.0.0.11")}, config.Address{IP: "127.0.0.11", Public: "127.0.0.11", Move: "bind"}},
		{"own address", setup.Node{IP: ip("10.0.0.11")}, config.Address{IP: "10.0.0.11", Public: "10.0.0.11", Move: "reinvite"}},
		{"own address behind a nat", setup.Node{IP: ip("10.0.0.11"), Public: ip("203.0.113.1")}, config.Address{IP: "10.0.0.11", Public: "203.0.113.1", Move: "reinvite"}},
		{"service address", setup.Node{IP: ip("10.0.0.11"), Service: ip("10.0.0.21")}, config.Address{IP: "10.0.0.21", Public: "10.0.0.21", Move: "netlink"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			tt.node.Name = "n1"
			made, err := setup.Run(setup.Config{Dir: t.TempDir(), Nodes: []setup.Node{tt.node}}, time.Now())
			if err != nil {
				t.Fatal(err)
			}
			file, err := config.Load(made.Nodes[0].File)
			if err != nil {
				t.Fatal(err)
			}
			tt.want.HookTimeout = file.Address[0].HookTimeout
			if got := file.Address[0]; !reflect.DeepEqual(got, tt.want) || made.Nodes[0].Calls != got.Public || made.Nodes[0].Move != got.Move {
				t.Errorf("%+v, made %+v", got, made.Nodes[0])
			}
		})
	}
	for _, tt := range []struct {
		want  string
		nodes []setup.Node
	}{
		{"is already an address of node n1", []setup.Node{{Name: "n1", IP: ip("10.0.0.11"), Service: ip("10.0.0.11")}}},
		{"node n2 has none", []setup.Node{{Name: "n1", IP: ip("10.0.0.11"), Service: ip("10.0.0.21")}, {Name: "n2", IP: ip("10.0.0.12")}}},
		{"is already an address of node n2", []setup.Node{{Name: "n1", IP: ip("10.0.0.11"), Service: ip("10.0.0.12")}, {Name: "n2", IP: ip("10.0.0.12"), Service: ip("10.0.0.22")}}},
		{"is already an address of node n1", []setup.Node{{Name: "n1", IP: ip("10.0.0.11"), Service: ip("10.0.0.21")}, {Name: "n2", IP: ip("10.0.0.12"), Service: ip("10.0.0.21")}}},
		{"both have the address 10.0.0.11", []setup.Node{{Name: "n1", IP: ip("10.0.0.11")}, {Name: "n2", IP: ip("10.0.0.11")}}},
		{"both have the public", []setup.Node{{Name: "n1", IP: ip("10.0.0.11"), Public: ip("203.0.113.1")}, {Name: "n2", IP: ip("10.0.0.12"), Public: ip("203.0.113.1")}}},
		{"cannot reach", []setup.Node{{Name: "n1", IP: ip("127.0.0.1")}, {Name: "n2", IP: ip("10.0.0.12")}}},
		{"cannot reach", []setup.Node{{Name: "n1", IP: ip("fd00::1")}, {Name: "n2", IP: ip("10.0.0.12")}}},
		{"is a witness", []setup.Node{{Name: "n1", IP: ip("10.0.0.11")}, {Name: "w1", IP: ip("10.0.0.12"), Witness: true, Service: ip("10.0.0.22")}}},
	} {
		if _, err := setup.Run(setup.Config{Dir: t.TempDir(), Nodes: tt.nodes}, time.Now()); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%v: %v, want %s", tt.nodes, err, tt.want)
		}
	}
}

// A rejected setup leaves no files behind. Otherwise the next run would find a cluster whose token was never shown.
func TestRefusedLeavesNothing(t *testing.T) {
	ip := netip.MustParseAddr("127.0.0.11")
	for _, nodes := range [][]setup.Node{
		{{Name: "n1", IP: ip}, {Name: "n1", IP: ip}},
		{{Name: "cluster", IP: ip}},
		{{Name: "n1", IP: ip}, {Name: "n 2", IP: ip}},
		{{Name: "../n1", IP: ip}},
	} {
		dir := filepath.Join(t.TempDir(), "made")
		if _, err := setup.Run(setup.Config{Dir: dir, Nodes: nodes}, time.Now()); err == nil {
			t.Errorf("%v: no error", nodes)
		}
		if _, err := os.Lstat(dir); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%v: something was made (%v)", nodes, err)
		}
	}
}

// A witness has no service address, and cannot form a cluster alone.
func TestWitness(t *testing.T) {
	cfg := three(t.TempDir())
	cfg.Nodes[2].Witness, cfg.Nodes[2].Zone = true, "third site"
	made, err := setup.Run(cfg, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	for i, n := range made.Nodes {
		file, err := config.Load(n.File)
		if err != nil {
			t.Fatal(err)
		}
		if file.Witness() != (i == 2) || (len(file.Address) == 0) != (i == 2) || file.Cluster.Expect != 3 || file.Node.Zone != cfg.Nodes[i].Zone {
			t.Errorf("%s: %+v", n.Name, file)
		}
	}
	cfg.Dir = t.TempDir()
	for i := range cfg.Nodes {
		cfg.Nodes[i].Witness = true
	}
	if _, err := setup.Run(cfg, time.Now()); err == nil {
		t.Error("a cluster of witnesses was made")
	}
}

func TestAddNode(t *testing.T) {
	dir := t.TempDir()
	first, err := setup.Run(three(dir), time.Now())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := setup.Run(three(dir), time.Now()); !errors.Is(err, setup.ErrExists) {
		t.Errorf("made twice: %v", err)
	}
	made, err := setup.Run(setup.Config{
		Dir: dir, Nodes: []setup.Node{{Name: "n4", IP: netip.MustParseAddr("127.0.0.14")}}, DataDir: "/var/lib/tandem",
	}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	if made.ClusterID != first.ClusterID || made.Token != "" || !made.Nodes[0].Joined {
		t.Errorf("made %+v", made)
	}
	file, err := config.Load(made.Nodes[0].File)
	if err != nil {
		t.Fatal(err)
	}
	if file.Cluster.Expect != 0 || len(file.Cluster.Join) != 3 || file.Node.DataDir != "/var/lib/tandem" {
		t.Errorf("configuration %+v", file)
	}
	if c := credentials(t, filepath.Join(dir, "n4")); c.ClusterID != first.ClusterID {
		t.Errorf("certificate of %s", c.ClusterID)
	}
}

// A setup that fails partway leaves no files behind. Otherwise the next run would find a cluster whose token was never
// shown.
func TestNothingIsHalfMade(t *testing.T) {
	const longest = 4060 // a path length that fits the cluster's files but not the node's
	dir := t.TempDir()
	for len(dir) < longest-200 {
		dir = filepath.Join(dir, strings.Repeat("d", 100))
	}
	dir = filepath.Join(dir, strings.Repeat("d", longest-len(dir)-1))
	cfg := setup.Config{Dir: dir, Nodes: []setup.Node{{Name: strings.Repeat("n", 64), IP: netip.MustParseAddr("127.0.0.11")}}}
	if _, err := setup.Run(cfg, time.Now()); err == nil {
		t.Fatal("no error")
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
	cfg.Nodes[0].Name = "n1"
	if made, err := setup.Run(cfg, time.Now()); err != nil || made.Token == "" {
		t.Errorf("the second attempt: token %q, %v", made.Token, err)
	}
}

// TestAddNodeAfterRestore checks that a node added after a restore belongs to the restored generation.
func TestAddNodeAfterRestore(t *testing.T) {
	dir := t.TempDir()
	if _, err := setup.Run(three(dir), time.Now()); err != nil {
		t.Fatal(err)
	}
	restored := filepath.Join(dir, "n2", datadir.FileCluster)
	text, err := os.ReadFile(restored)
	if err == nil {
		err = os.WriteFile(restored, []byte(strings.Replace(string(text), `"generation": 1`, `"generation": 2`, 1)), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	if _, err := setup.Run(setup.Config{Dir: dir, Nodes: []setup.Node{{Name: "n4", IP: netip.MustParseAddr("127.0.0.14")}}}, time.Now()); err != nil {
		t.Fatal(err)
	}
	var id datadir.Identity
	if text, err = os.ReadFile(filepath.Join(dir, "n4", datadir.FileCluster)); err == nil {
		err = json.Unmarshal(text, &id)
	}
	if err != nil || id.Generation != 2 {
		t.Errorf("generation %d, %v", id.Generation, err)
	}
}

// An added node is validated against the existing nodes.
func TestAddedNodeMustFit(t *testing.T) {
	ip, dir := netip.MustParseAddr, t.TempDir()
	add := func(n setup.Node) error {
		_, err := setup.Run(setup.Config{Dir: dir, Nodes: []setup.Node{n}}, time.Now())
		return err
	}
	if err := add(setup.Node{Name: "n1", IP: ip("10.0.0.11"), Service: ip("10.0.0.21")}); err != nil {
		t.Fatal(err)
	}
	for want, n := range map[string]setup.Node{
		"node n2 has none":                 {Name: "n2", IP: ip("10.0.0.12")},
		"is already an address of node n1": {Name: "n2", IP: ip("10.0.0.12"), Service: ip("10.0.0.21")},
		"is already an address of node n2": {Name: "n2", IP: ip("10.0.0.21"), Service: ip("10.0.0.22")},
	} {
		if err := add(n); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: %v, want %s", n, err, want)
		}
	}
}

func TestRotationsInOneSecond(t *testing.T) {
	dir, now := t.TempDir(), time.Now()
	if _, err := setup.Run(three(dir), now); err != nil {
		t.Fatal(err)
	}
	var last string
	for range 3 {
		r, err := setup.Rotate(dir, now)
		if err != nil {
			t.Fatal(err)
		}
		retired, err := r.Finish(now)
		if err != nil || retired <= last {
			t.Fatalf("keys retired to %q after %q: %v", retired, last, err)
		}
		last = retired
	}
}

func TestReplaceNode(t *testing.T) {
	dir, ip := t.TempDir(), netip.MustParseAddr
	run := func(replace string, nodes ...setup.Node) (setup.Made, error) {
		return setup.Run(setup.Config{Dir: dir, Nodes: nodes, Replace: replace}, time.Now())
	}
	n1, n2 := setup.Node{Name: "n1", IP: ip("10.0.0.11"), Service: ip("10.0.0.21")}, setup.Node{Name: "n2", IP: ip("10.0.0.12"), Service: ip("10.0.0.22")}
	if _, err := run("", n1, n2); err != nil {
		t.Fatal(err)
	}
	n4 := setup.Node{Name: "n4", IP: ip("10.0.0.14")}
	if _, err := run("n9", n4); err == nil {
		t.Error("an unknown node was replaced")
	}
	if made, err := run("n2", n4); err != nil || made.Nodes[0].Calls != "10.0.0.22" {
		t.Fatalf("replacement: %+v, %v", made, err)
	}
	if _, err := run("", setup.Node{Name: "n5", IP: n2.IP, Service: ip("10.0.0.25")}); err != nil {
		t.Errorf("the replaced node still counts: %v", err)
	}

	// Without service addresses, the dead host's own address must not be advertised by its replacement.
	dir, n1.Service, n2.Service = t.TempDir(), netip.Addr{}, netip.Addr{}
	if _, err := run("", n1, n2); err != nil {
		t.Fatal(err)
	}
	if made, err := run("n2", n4); err != nil || made.Nodes[0].Calls != "10.0.0.14" {
		t.Errorf("replacement without service addresses: %+v, %v", made, err)
	}
}
