package store

import (
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"tandem/cluster/outbox"
)

// Queue is the file in which the outbox stores its records.
type Queue struct{ db *bbolt.DB }

var _ outbox.Store = (*Queue)(nil)

// batchDelay is how long a write to the queue waits for other writes, so that they can share one fsync. Batching
// matters when many calls end at once while the cluster has no leader.
const batchDelay = time.Millisecond

func bucketQueue() []byte { return []byte("queue") }

// OpenQueue opens or creates the file and checks every value in it.
func OpenQueue(path string) (*Queue, error) {
	db, err := open(path)
	if err != nil {
		return nil, err
	}
	db.MaxBatchDelay = batchDelay
	q := &Queue{db}
	if _, err := q.Load(); err != nil {
		return nil, errors.Join(fmt.Errorf("check %s: %w", path, err), db.Close())
	}
	return q, nil
}

// Close closes the file. It is safe to call it again.
func (q *Queue) Close() error { return q.db.Close() }

// Append stores a record durably and returns its number.
func (q *Queue) Append(value []byte) (id uint64, err error) {
	err = q.db.Batch(func(tx *bbolt.Tx) error {
		b := tx.Bucket(bucketQueue())
		if id, err = b.NextSequence(); err != nil {
			return err
		}
		k := index(id)
		return b.Put(k, seal(k, value))
	})
	return id, err
}

// Remove deletes records in one transaction.
func (q *Queue) Remove(ids ...uint64) error {
	return q.db.Update(func(tx *bbolt.Tx) error {
		for _, id := range ids {
			if err := tx.Bucket(bucketQueue()).Delete(index(id)); err != nil {
				return err
			}
		}
		return nil
	})
}

// Load returns all records, oldest first.
func (q *Queue) Load() (all []outbox.Record, err error) {
	err = q.db.View(func(tx *bbolt.Tx) error {
		return tx.Bucket(bucketQueue()).ForEach(func(k, v []byte) error {
			b, err := unseal(k, v)
			if err != nil {
				return fmt.Errorf("record %d: %w", binary.BigEndian.Uint64(k), err)
			}
			all = append(all, outbox.Record{ID: binary.BigEndian.Uint64(k), Value: append([]byte(nil), b...)})
			return nil
		})
	})
	return all, err
}

// initialMap is the initial size of bbolt's memory map. It is generous, because growing the map blocks all readers.
const initialMap = 16 << 20

// open opens a bbolt file with the queue's bucket.
func open(path string) (*bbolt.DB, error) {
	db, err := bbolt.Open(path, fileMode, &bbolt.Options{
		Timeout: openTimeout, InitialMmapSize: initialMap,
		// Do not write bbolt's list of free pages on every commit. bbolt rebuilds the list when it opens the file.
		NoFreelistSync: true, FreelistType: bbolt.FreelistMapType,
	})
	if errors.Is(err, bolterrors.ErrTimeout) {
		err = ErrInUse
	}
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", path, err)
	}
	err = db.Update(func(tx *bbolt.Tx) error {
		_, err := tx.CreateBucketIfNotExists(bucketQueue())
		return err
	})
	if err != nil {
		return nil, errors.Join(fmt.Errorf("prepare %s: %w", path, err), db.Close())
	}
	return db, nil
}

// seal returns the value preceded by a checksum of the key and the value.
func seal(key, value []byte) []byte {
	b := binary.BigEndian.AppendUint32(make([]byte, 0, 4+len(value)), sum(key, value))
	return append(b, value...)
}

// unseal checks and removes the checksum. The result aliases sealed.
func unseal(key, sealed []byte) ([]byte, error) {
	if len(sealed) < 4 || binary.BigEndian.Uint32(sealed) != sum(key, sealed[4:]) {
		return nil, ErrCorrupt
	}
	return sealed[4:], nil
}

// index encodes a number as a key. It is big-endian, so that the keys sort in numeric order.
func index(i uint64) []byte { return binary.BigEndian.AppendUint64(nil, i) }
