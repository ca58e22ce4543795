package replica_test

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"tandem/fsm"
	"tandem/fsm/members"
	"tandem/fsm/rates"
	"tandem/node/data/replica/replicatest"
)

// lineLog collects log output.
type lineLog struct {
	mu   sync.Mutex // guards text
	text strings.Builder
}

func (l *lineLog) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

// Rate indexes are built once per complete version and outside the reconciliation loop, because that loop must stay
// free to react when a node dies.
func TestRatesOfManyChunks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log lineLog
		r, _ := replicatest.New(t, slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug})))
		replicatest.Apply(t, r, 1, &members.NodeUp{Node: "n1", Incarnation: 1, Level: fsm.Level})
		replicatest.Apply(t, r, 2, &fsm.Put{Record: &rates.RateTable{ID: "std", Currency: "USD"}})
		r.Changes.Take()
		for i := range uint32(30) {
			replicatest.Apply(t, r, uint64(3+i), &rates.ImportRates{Table: "std", Version: 1, Chunk: i, Rows: rates.PackRates([]rates.RateRow{{Prefix: fmt.Sprintf("86%02d", i), First: 1, Next: 1}})})
		}
		replicatest.Apply(t, r, 33, &rates.ActivateRates{Table: "std", Version: 1, Rows: 30})
		replicatest.Apply(t, r, 34, &rates.ImportRates{Table: "std", Version: 2, Rows: rates.PackRates([]rates.RateRow{{Prefix: "1"}})})
		events, _ := r.Changes.Take()
		for _, e := range events {
			r.WantRates(e.ID, e.Version)
		}
		if strings.Contains(log.text.String(), "built") {
			t.Error("the reconciliation makes indexes")
		}
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() { done <- r.RunIndexes(ctx) }()
		time.Sleep(time.Second)
		synctest.Wait()
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
		if got := strings.Count(log.text.String(), "rate table built"); got != 1 {
			t.Errorf("%d indexes were made for one complete version", got)
		}
	})
}
