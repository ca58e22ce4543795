package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"tandem/billing"
	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/ledger"
	"tandem/node/data/cdr"
	"tandem/node/data/replica"
	"tandem/node/host/datadir"
)

// LostPayment is a payment or adjustment that was made after the backup and is therefore missing from the restored
// cluster. An operator has to enter it again.
type LostPayment struct {
	Seq      uint64         `json:"seq"` // sequence number of the transfer in the old generation
	At       time.Time      `json:"at"`
	Kind     string         `json:"kind"`
	Debit    string         `json:"debit"`
	Credit   string         `json:"credit"`
	Amount   billing.Amount `json:"amount"`
	Currency string         `json:"currency"`
	Memo     string         `json:"memo,omitempty"`
	Actor    string         `json:"actor,omitempty"`
}

// maxLost limits the search for payments that were lost in a restore. At most this many ledger transfers made after the
// backup are examined in each old data directory.
const maxLost = 1 << 20

// ErrNoSurvivor is returned for a directory that holds no node data.
var ErrNoSurvivor = errors.New("contains no node data")

// lost searches the remaining data directories of the old generation for payments and adjustments that the new
// generation lacks, and adds them to r.out.Lost. The argument last is the sequence number of the new generation's
// newest transfer. A payment that is in none of the directories cannot be detected.
func (r *recovery) lost(survivors []string, last uint64) error {
	found := map[uint64]LostPayment{}
	for _, dir := range survivors {
		_, moved, err := r.transfersOf(dir, last)
		if err != nil {
			return fmt.Errorf("%s: %w", dir, err)
		}
		for _, t := range moved {
			if t.Kind == ledger.TransferPayment || t.Kind == ledger.TransferAdjustment {
				found[t.Seq] = LostPayment{
					Seq: t.Seq, At: t.At.Std(), Kind: t.Kind.String(), Debit: t.Debit, Credit: t.Credit,
					Amount: t.Amount, Currency: t.Currency, Memo: t.Memo, Actor: t.Actor,
				}
			}
		}
	}
	for _, p := range found {
		r.out.Lost = append(r.out.Lost, p)
	}
	slices.SortFunc(r.out.Lost, func(a, b LostPayment) int { return cmp.Compare(a.Seq, b.Seq) })
	return nil
}

// transfersOf reads ledger transfers from the data directory of a stopped node. It returns the node's last transfer
// sequence number, and the transfers after the given sequence number. Records that exist only in the Raft log are first
// written to the CDR store, as the node would do at its next start. Nothing else in the directory changes.
func (r *recovery) transfersOf(dir string, behind uint64) (last uint64, moved []ledger.Transfer, err error) {
	err = withLog(dir, func(remains cluster.Remains, _, _ uint64) error {
		return r.withRows(dir, func(ctx context.Context, rows *cdr.Store) (err error) {
			old := replica.New(fsm.Config{HashKey: datadir.HashKey(r.secret)}, rows, r.log)
			remains.ClusterID, remains.Skip = r.id.ClusterID, r.skip
			if err := cluster.Replay(remains, old); err != nil {
				return err
			}
			old.View(r.later.learn)
			if old.View(func(s *fsm.State) { last = s.Counts().Transfers }); last > behind {
				_, moved, err = rows.Range(ctx, cdr.Span{}, cdr.Span{First: behind + 1, Last: last}, maxLost)
			}
			return err
		})
	})
	return last, moved, err
}

// withRows opens the CDR store in the data directory of a stopped node.
func (r *recovery) withRows(dir string, use func(context.Context, *cdr.Store) error) error {
	rows, err := cdr.Open(filepath.Join(dir, datadir.DirCDRs), r.log)
	if err != nil {
		return err
	}
	ctx, stop := context.WithCancel(context.Background())
	written := make(chan error, 1)
	go func() { written <- rows.Run(ctx) }()
	err = use(ctx, rows)
	stop()
	return errors.Join(err, <-written)
}
