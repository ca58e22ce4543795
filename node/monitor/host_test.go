package monitor

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"tandem/cluster/wire"
	"tandem/node/notify/alarm"
)

func TestHostGauges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var n uint64
		h := Host{
			Proc: t.TempDir(), DiskSpace: func() (uint64, uint64, error) { return 1, 10, nil },
			Unsettled: func() int { return 7 }, RefusedSignIns: func() uint64 { return n },
		}
		if err := os.Mkdir(filepath.Join(h.Proc, "net"), 0o700); err != nil {
			t.Fatal(err)
		}
		var got Gauges
		for n = 1; n <= 2; n++ {
			link := func(name string, k uint64) string {
				return fmt.Sprintf("%s: %d %d 0 0 0 0 0 0 %d %d 0 0 0 0 0 0\n", name, k*n*1e7, k*n*100, k*n*2e7, k*n*200)
			}
			for file, text := range map[string]string{
				"stat": fmt.Sprintf("cpu %d 0 %d %d 0 0 0 0 0 0\n", 200*n, 100*n, 100*n), "meminfo": "MemTotal: 100 kB\nMemAvailable: 40 kB\n",
				"net/dev": "head\nhead\n" + link("lo", 9) + link("eth0", 1) + link("bond0", 1),
			} {
				if err := os.WriteFile(filepath.Join(h.Proc, file), []byte(text), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			got = h.Gauges()
			time.Sleep(10 * time.Second)
		}
		want := Gauges{"cpu": 75, "memory": 60, "disk-usage": 90, "pending-cdrs": 7, "sign-ins": 6, "rx-packets": 10, "tx-packets": 20, "rx-bandwidth": 8, "tx-bandwidth": 16}
		if !maps.Equal(got, want) {
			t.Errorf("got %v", got)
		}
	})
}

func TestPeerSpeaksOnlyForItself(t *testing.T) {
	said, out := []alarm.Alarm{{Kind: "external"}, {Kind: alarm.Disk, Nodes: make([]string, 999)}}, wire.Encoder(nil)
	wire.Slice(out, &said, maxFindings, finding)
	got, err := findingsOf("n2", out.Buffer())
	if err != nil || len(got) != 1 || fmt.Sprint(got[0].Nodes, got[0].Severity) != "[n2] warning" {
		t.Errorf("got %+v, %v", got, err)
	}
}
