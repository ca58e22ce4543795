package cdr

import (
	"fmt"

	bolt "go.etcd.io/bbolt"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/ledger"
)

// Dir returns the directory of the CDR store. Keep data that is derived from the CDRs in this directory, so that it is
// deleted when the store's contents are replaced.
func (s *Store) Dir() string { return s.dir }

// OnDisk returns the sequence number ranges of the CDRs and ledger transfers that have already been written to disk, in
// order.
func (s *Store) OnDisk() (cdrs, transfers []Span) {
	s.days.mu.Lock()
	defer s.days.mu.Unlock()
	return s.days.cdrs, s.days.transfers
}

// EachCDR calls visit for each stored CDR in span, in no particular order. If account is not empty, only the CDRs of
// that account are visited. The function visit must not retain the CDR or use the store.
func (s *Store) EachCDR(span Span, account string, visit func(*calls.CDR)) error {
	var r calls.CDR
	return s.scan(s.days.with(span, Span{}), bucketCDR, bucketAccount, account, span, func(row []byte) (_ bool, err error) {
		if r, err = fsm.DecodeCDR(row); err == nil {
			visit(&r)
		}
		return true, err
	})
}

// EachTransfer calls visit for each stored transfer of a ledger account in span, in no particular order. The function
// visit must not retain the transfer or use the store.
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

// scan passes each stored row in a range of sequence numbers to the callback. If a search text is given, scan uses the
// given index to find only the matching rows. Each day's rows come newest first. If the callback returns false, scan
// skips to the next day.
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
