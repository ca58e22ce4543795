package cdr

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"time"

	bolt "go.etcd.io/bbolt"

	"tandem/cluster/wire"
	"tandem/fsm"
)

// bucketTraffic holds [Totals] by minute, dimension and name. They are written in the
// transaction that stores their CDRs, so each call counts once, whether its record came
// from the log, from a replay of the log or from a peer.
var bucketTraffic = []byte("traffic")

// Dimension is what traffic is broken down by.
type Dimension uint8

// The dimensions. Their numbers are stored.
const (
	Overall Dimension = iota
	ByAccount
	ByVendor
	ByIngress
	ByEgress // counts every attempt, also those after which hunting went on
)

// cell names the totals of one account or gateway in one minute.
type cell struct {
	minute uint32 // since 1970
	by     Dimension
	name   string
}

func minuteOf(t fsm.Time) uint32 { return uint32(t.Std().Unix() / 60) }

func (c cell) key() []byte {
	return append(append(binary.BigEndian.AppendUint32(nil, c.minute), byte(c.by)), c.name...)
}

func (c cell) compare(o cell) int {
	return cmp.Or(cmp.Compare(c.minute, o.minute), cmp.Compare(c.by, o.by), cmp.Compare(c.name, o.name))
}

// cells are the totals that one transaction adds.
type cells map[cell]*Totals

func (cs cells) at(c cell) *Totals {
	if cs[c] == nil {
		cs[c] = new(Totals)
	}
	return cs[c]
}

// count adds a call to the minute of its end. An amendment is left out: its call has
// been counted, and exact money is the ledger's business.
func (cs cells) count(r *fsm.CDR) {
	if r.Amends != 0 {
		return
	}
	minute := minuteOf(r.Filed())
	cs.at(cell{minute: minute}).addCall(r)
	for by, name := range [...]string{ByAccount: r.Account, ByVendor: r.Vendor, ByIngress: r.Ingress} {
		if name != "" {
			cs.at(cell{minute, Dimension(by), name}).addCall(r)
		}
	}
	if r.Answered != 0 && r.Egress != "" {
		cs.at(cell{minute, ByEgress, r.Egress}).addCall(r)
	}
	for i := range r.Attempts {
		a := &r.Attempts[i]
		if answered := r.Answered != 0 && a.Gateway == r.Egress; a.Skipped == "" && !answered {
			t := cs.at(cell{minute, ByEgress, a.Gateway})
			t.addFailures(a.Status, 1)
			t.addDelay(a.PDD)
		}
	}
}

// putTraffic adds new CDRs to the totals of their day.
func putTraffic(tx *bolt.Tx, cdrs []*fsm.CDR) error {
	cs := cells{}
	for _, r := range cdrs {
		cs.count(r)
	}
	bucket := tx.Bucket(bucketTraffic)
	for _, c := range slices.SortedFunc(maps.Keys(cs), cell.compare) {
		key, totals := c.key(), cs[c]
		if stored := bucket.Get(key); stored != nil {
			if err := totals.addStored(stored); err != nil {
				return err
			}
		}
		out := wire.Encoder(nil)
		totals.fields(out)
		if err := cmp.Or(out.Err(), bucket.Put(key, out.Buffer())); err != nil {
			return err
		}
	}
	return nil
}

// TrafficQuery selects totals.
type TrafficQuery struct {
	From  fsm.Time      // the start of a minute
	Step  time.Duration // whole minutes
	Steps int
	By    Dimension
	Name  string // of one account or gateway; empty: each of them
}

// Traffic returns the totals of each step, by name. It does not wait for rows on their
// way to the disk, so that watching causes no syncs: the last seconds are missing.
func (s *Store) Traffic(ctx context.Context, q TrafficQuery) (map[string][]Totals, error) {
	series := map[string][]Totals{}
	for _, day := range s.days.newestFirst(Query{From: q.From, To: q.From.Add(time.Duration(q.Steps) * q.Step)}) {
		if err := s.days.view(day, func(tx *bolt.Tx) error { return q.collect(ctx, tx, series) }); err != nil {
			return nil, fmt.Errorf("read traffic of day %s: %w", day, err)
		}
	}
	return series, nil
}

// collect adds what one day has to the series.
func (q *TrafficQuery) collect(ctx context.Context, tx *bolt.Tx, series map[string][]Totals) error {
	cursor, perStep := tx.Bucket(bucketTraffic).Cursor(), int(q.Step/time.Minute)
	for i := 0; i < q.Steps*perStep && ctx.Err() == nil; i++ {
		prefix := cell{minute: minuteOf(q.From) + uint32(i), by: q.By}.key()
		for k, v := cursor.Seek(append(prefix, q.Name...)); bytes.HasPrefix(k, prefix); k, v = cursor.Next() {
			name := string(k[len(prefix):])
			if q.Name != "" && name != q.Name {
				break
			}
			if series[name] == nil {
				series[name] = make([]Totals, q.Steps)
			}
			if err := series[name][i/perStep].addStored(v); err != nil {
				return err
			}
		}
	}
	return ctx.Err()
}
