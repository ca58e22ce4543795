package open

import (
	"fmt"
	"testing"

	"tandem/cluster"
)

func TestHostsFollowTheMembers(t *testing.T) {
	o := &Resources{peers: []string{"192.0.2.2:7946"}} // n2 had this address at startup
	o.file.Cluster.Bind, o.file.Cluster.Join = "192.0.2.1", []string{"n2.example:7946", "192.0.2.3:7946"}
	got := fmt.Sprint(o.Hosts(cluster.Status{
		Peers:   []cluster.Peer{{Addr: "192.0.2.1:7946"}, {Addr: "192.0.2.22:7946"}},
		Members: []cluster.Member{{Addr: "192.0.2.4:7946", Alive: true}, {Addr: "192.0.2.5:7946"}},
	}))
	if got != "[192.0.2.3/32 192.0.2.1/32 192.0.2.22/32 192.0.2.4/32]" {
		t.Error(got)
	}
}
