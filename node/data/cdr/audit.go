package cdr

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"sync"

	bolt "go.etcd.io/bbolt"

	"tandem/fsm/access"
	"tandem/fsm/core"
)

// auditFile is the name of the file that holds the audit trail. Unlike the day files it never expires, because a user
// who can shorten the retention period must not be able to erase the evidence of having done so.
const auditFile = "audit.db"

var bucketAudit = []byte("change")

// auditTrail is the database file in which this node stores the audit trail.
type auditTrail struct {
	db *bolt.DB

	mu   sync.Mutex // guards the field below
	held spans
}

func openAuditTrail(path string) (*auditTrail, error) {
	db, err := openFile(path, 0, bucketAudit)
	if err != nil {
		return nil, fmt.Errorf("open audit trail: %w", err)
	}
	t := &auditTrail{db: db}
	return t, db.View(func(tx *bolt.Tx) error {
		t.held = keySpans(tx.Bucket(bucketAudit))
		return nil
	})
}

func (t *auditTrail) write(changes []access.Audited) error {
	if len(changes) == 0 {
		return nil
	}
	err := t.db.Update(func(tx *bolt.Tx) error {
		for i := range changes {
			if err := tx.Bucket(bucketAudit).Put(seqKey(changes[i].Seq), core.Encode(nil, &changes[i])); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("write audit trail: %w", err)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.held.addEach(len(changes), func(i int) uint64 { return changes[i].Seq })
	return nil
}

// FillChanges stores audit trail entries that were missing on this node.
func (s *Store) FillChanges(changes []access.Audited) error { return s.audit.write(changes) }

// MissingChanges returns the gaps in the audit trail up to the sequence number last, oldest first. Entries that are
// queued for writing do not count as missing.
func (s *Store) MissingChanges(last uint64) []Span {
	s.mu.Lock()
	waiting := []batch{s.writing, s.pending}
	s.mu.Unlock()
	s.audit.mu.Lock()
	held := s.audit.held
	s.audit.mu.Unlock()
	for _, b := range waiting {
		held.addEach(len(b.changes), func(i int) uint64 { return b.changes[i].Seq })
	}
	return held.gaps(1, last)
}

// Changes calls visit for each entry of the audit trail, going backwards from the given sequence number. It stops when
// visit returns false or at the first entry that is missing on this node. If ctx ends, it returns the error of ctx.
func (s *Store) Changes(ctx context.Context, newest uint64, visit func(*access.Audited) bool) error {
	s.audit.mu.Lock()
	written := s.audit.held.has(newest)
	s.audit.mu.Unlock()
	if !written {
		if err := s.SyncAll(ctx); err != nil {
			return err
		}
	}
	for more := true; more && ctx.Err() == nil; {
		// A read transaction blocks a writer that has to grow the file, so each transaction reads only one page.
		const page = 256
		err := s.audit.db.View(func(tx *bolt.Tx) error {
			c := tx.Bucket(bucketAudit).Cursor()
			key, value := c.Seek(seqKey(newest))
			for range page {
				if more = key != nil && binary.BigEndian.Uint64(key) == newest; !more {
					break
				}
				var a access.Audited
				if err := core.Decode(bytes.Clone(value), &a); err != nil {
					return fmt.Errorf("change %d of the audit trail: %w", newest, err)
				}
				if more = visit(&a); !more {
					break
				}
				key, value = c.Prev()
				newest--
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return ctx.Err()
}
