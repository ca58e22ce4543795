package cdr

import (
	"fmt"

	bolt "go.etcd.io/bbolt"

	"tandem/fsm"
)

// Dir returns the directory of the store. What is derived from the rows belongs there, so
// that it goes when they are replaced.
func (s *Store) Dir() string { return s.dir }

// OnDisk returns the sequences that can be read without waiting for a write, in order.
func (s *Store) OnDisk() (cdrs, transfers []Span) {
	s.days.mu.Lock()
	defer s.days.mu.Unlock()
	return s.days.cdrs, s.days.transfers
}

// EachCDR visits, in no particular order, the stored CDRs of a span that involve an account,
// or with "" all of them. The visitor must neither keep the record nor use the store.
func (s *Store) EachCDR(span Span, account string, visit func(*fsm.CDR)) error {
	var r fsm.CDR
	return s.scan(s.days.with(span, Span{}), bucketCDR, bucketAccount, account, span, func(row []byte) (_ bool, err error) {
		if r, err = fsm.DecodeCDR(row); err == nil {
			visit(&r)
		}
		return true, err
	})
}

// EachTransfer is [Store.EachCDR] for the transfers of a ledger account.
func (s *Store) EachTransfer(span Span, account string, visit func(*fsm.Transfer)) error {
	var t fsm.Transfer
	return s.scan(s.days.with(Span{}, span), bucketTransfer, bucketLedger, account, span, func(row []byte) (_ bool, err error) {
		if t, err = fsm.DecodeTransfer(row); err == nil {
			visit(&t)
		}
		return true, err
	})
}

// Superseded returns the record that an amendment replaces: the call's first one, or the
// amendment before. Its sequence is 0 if it is not stored.
func (s *Store) Superseded(amendment *fsm.CDR) (last fsm.CDR, err error) {
	span := Span{amendment.Amends, amendment.Seq - 1}
	err = s.scan(s.days.with(span, Span{}), bucketCDR, bucketNumber, amendment.Callee, span, func(row []byte) (bool, error) {
		r, err := fsm.DecodeCDR(row)
		if (r.Seq == amendment.Amends || r.Amends == amendment.Amends) && r.Seq > last.Seq {
			last = r
		}
		return r.Seq > last.Seq, err
	})
	return last, err
}

// scan visits the rows of a span that an index has under a text, or with "" all of them.
// Within a day the newest come first, until visit says stop.
func (s *Store) scan(days []string, bucket, index []byte, text string, span Span, visit func([]byte) (bool, error)) error {
	if text == "" {
		index = bucket
	}
	for _, day := range days {
		err := s.days.view(day, func(tx *bolt.Tx) error {
			rows, walk := tx.Bucket(bucket).Cursor(), indexWalk(tx.Bucket(index), text, span.Last+1)
			var last uint64
			for seq, ok := walk(); ok && seq >= span.First; seq, ok = walk() {
				var row []byte
				if seq+1 == last {
					_, row = rows.Prev()
				} else {
					_, row = rows.Seek(seqKey(seq))
				}
				if more, err := visit(row); err != nil || !more {
					return err
				}
				last = seq
			}
			return nil
		})
		if err != nil {
			return fmt.Errorf("read cdr day %s: %w", day, err)
		}
	}
	return nil
}
