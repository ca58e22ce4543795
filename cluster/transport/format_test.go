package transport

import (
	"errors"
	"strings"
	"testing"

	"tandem/cluster"
	"tandem/cluster/format"
)

func levels(oldest, newest uint16) func() format.Levels {
	return func() format.Levels { return format.Levels{Oldest: oldest, Newest: newest} }
}

func TestPeersNeedACommonLevel(t *testing.T) {
	ca := newCA(t, "c1")
	for name, c := range map[string]struct {
		a, b       func() format.Levels
		compatible bool
	}{
		"during an upgrade":           {levels(1, 1), levels(1, 2), true},
		"before learning of the rise": {levels(1, 2), levels(2, 2), true},
		"an empty node and the next":  {levels(1, 2), levels(2, 3), true},
		"left behind":                 {levels(1, 1), levels(2, 2), false},
	} {
		for _, ends := range [][2]func() format.Levels{{c.a, c.b}, {c.b, c.a}} {
			_, addr := openAt(t, issue(t, ca, "n1"), 1, ends[0])
			from, _ := openAt(t, issue(t, ca, "n2"), 1, ends[1])
			conn, err := from.dial(t.Context(), addr, from.alpn(cluster.ProtoRPC))
			if err == nil {
				conn.Close()
			}
			explained := errors.Is(err, format.ErrMismatch) && strings.Contains(err.Error(), `node n1 uses data format "`+format.Name(ends[0]().Oldest))
			if c.compatible && err != nil || !c.compatible && !explained {
				t.Errorf("%s: %v", name, err)
			}
		}
	}
}

// Version 0.1.0 looks only at the first format that a peer offers.
func TestLevelOneIsOfferedFirst(t *testing.T) {
	n := &Network{cfg: Config{Levels: levels(1, 2)}}
	if got := n.offerFormats(nil); got[0] != "tandem-format/cf3f5af17268" {
		t.Error(got)
	}
}
