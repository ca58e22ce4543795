package cdr

import (
	"fmt"

	bolt "go.etcd.io/bbolt"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/ledger"
)

// Dir returns the directory of the store. Data derived from the rows should be kept there, so that it is deleted when
// the rows are replaced.
func (s *Store) Dir() string { return s.dir }

// OnDisk returns, in order, the ranges of sequence numbers that can be read without waiting for a write.
func (s *Store) OnDisk() (cdrs, transfers []Span) {
	s.days.mu.Lock()
	defer s.days.mu.Unlock()
	return s.days.cdrs, s.days.transfers
}

// EachCDR calls visit, in no particular order, for the stored CDRs in span that involve account, or for all of them if
// account is "". The function visit must not retain the CDR or use the store.
func (s *Store) EachCDR(span Span, account string, visit func(*calls.CDR)) error {
	var r calls.CDR
	return s.scan(s.days.with(span, Span{}), bucketCDR, bucketAccount, account, span, func(row []byte) (_ bool, err error) {
		if r, err = fsm.DecodeCDR(row); err == nil {
			visit(&r)
		}
		return true, err
	})
}

// EachTransfer is like [Store.EachCDR] but visits the transfers of a ledger account.
func (s *Store) EachTransfer(span Span, account string, visit func(*ledger.Transfer)) error {
	var t ledger.Transfer
	return s.scan(s.days.with(Span{}, span), bucketTransfer, bucketLedger, account, span, func(row []byte) (_ bool, err error) {
		if t, err = fsm.DecodeTransfer(row); err == nil {
			visit(&t)
		}
		return true, err
	})
}

// Superseded returns the CDR that an amendment replaces: either the call's original CDR or the previous amendment. If
// that CDR is not stored, the result has sequence number 0.
func (s *Store) Superseded(amendment *calls.CDR) (last calls.CDR, err error) {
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

// scan visits the rows in span that index lists under text, or all rows in span if text is "". It visits each day's
// rows newest first, and moves on to the next day when visit returns false.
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
